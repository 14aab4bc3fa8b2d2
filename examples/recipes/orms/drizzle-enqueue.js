// Before you copy this, read docs/tasks/postgres.md#orms
import { sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import pg from "pg";
import { enqueue } from "vouch/postgres";
import { orders } from "./schema.js";

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 5000 });
pool.on("error", console.error);
pool.on("connect", (client) => client.on("error", console.error));
// The SQL text has the parameters $1, $2, …, each once and in this order.
const outbox = (tx) => ({ query: (text, values) => tx.execute(sql(text.split(/\$\d+/), ...values)) });

export async function placeOrder(id, email) {
  // Do not pass the pool to drizzle: it would leak a connection if BEGIN fails, as when PostgreSQL restarts.
  const client = await pool.connect();
  try {
    await drizzle(client).transaction(async (tx) => {
      await tx.insert(orders).values({ id, email });
      await enqueue(outbox(tx), "mails", { order: id }, { key: email });
    });
  } finally {
    client.release();
  }
}
