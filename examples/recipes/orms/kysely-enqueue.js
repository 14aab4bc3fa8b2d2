// Before you copy this, read docs/tasks/postgres.md#orms
import { CompiledQuery, Kysely, PostgresDialect } from "kysely";
import pg from "pg";
import { enqueue } from "vouch/postgres";

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 5000 });
pool.on("error", console.error);
pool.on("connect", (client) => client.on("error", console.error));
const db = new Kysely({ dialect: new PostgresDialect({ pool }) });
const outbox = (trx) => ({ query: (text, values) => trx.executeQuery(CompiledQuery.raw(text, values)) });

export const placeOrder = (id, email) =>
  db.transaction().execute(async (trx) => {
    await trx.insertInto("orders").values({ id, email }).execute();
    await enqueue(outbox(trx), "mails", { order: id }, { key: email });
  });
