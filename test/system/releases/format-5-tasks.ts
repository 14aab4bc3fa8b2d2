/** A fourth task module, for releases since 0.4.0: a topic whose tasks come through the outbox. */
import pg from "pg";
import { defineTasks } from "vouch";
import { OUTBOX_SQL, outboxRelay } from "vouch/postgres";
import payments from "./payments.ts";

const { TOPIC: topic = "", DATABASE_URL: connectionString } = process.env;

export default [
  defineTasks({ ...payments, topic: `${topic}-outbox` }),
  outboxRelay({
    async setup() {
      const pool = new pg.Pool({ connectionString });
      pool.on("error", console.error);
      await pool.query(OUTBOX_SQL);
      return pool;
    },
    close: (pool) => pool.end(),
    pool: (pool) => pool,
  }),
];
