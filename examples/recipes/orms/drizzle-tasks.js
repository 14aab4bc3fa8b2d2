// Before you copy this, read docs/tasks/postgres.md#orms
import { eq, sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import pg from "pg";
import { postgresTasks } from "vouch/postgres";
import { accounts } from "./schema.js";

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 5000 });
pool.on("error", console.error);

export default postgresTasks({
  topic: "deposits",
  concurrency: 10,
  pool,
  async execute({ payload }, tx) {
    await drizzle(tx)
      .update(accounts)
      .set({ cents: sql`${accounts.cents} + ${payload.cents}` })
      .where(eq(accounts.id, payload.account));
  },
});
