// Before you copy this, read docs/tasks/postgres.md#orms
import { Kysely, PostgresDialect } from "kysely";
import pg from "pg";
import { postgresTasks } from "vouch/postgres";

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 5000 });
pool.on("error", console.error);
const kysely = (tx) =>
  new Kysely({ dialect: new PostgresDialect({ pool: { connect: async () => tx, end: async () => {} } }) });

export default postgresTasks({
  topic: "deposits",
  concurrency: 10,
  pool,
  async execute({ payload }, tx) {
    await kysely(tx)
      .updateTable("accounts")
      .set((eb) => ({ cents: eb("cents", "+", payload.cents) }))
      .where("id", "=", payload.account)
      .execute();
  },
});
