/** A third task module, for releases since 0.3.0: topics for the state that format 4 has added. */
import { appendFileSync } from "node:fs";
import pg from "pg";
import { defineTasks, NothingHappened, Snooze } from "vouch";
import { postgresTasks, TABLE_SQL } from "vouch/postgres";
import payments, { type Payment } from "./payments.ts";

const { STAGE: stage, TOPIC: topic = "", LEDGER: ledger = "", DATABASE_URL: connectionString } = process.env;
const SNOOZE_MS = 180_000;

/** PostgreSQL commits, but the node never learns of it. Only the task's row says that it was executed. */
function loseAnswerToCommit(client: pg.PoolClient): void {
  const query = client.query.bind(client) as (text: string, values?: unknown[]) => Promise<unknown>;
  let isDoomed = false;
  Object.assign(client, {
    async query(text: string, values?: unknown[]) {
      isDoomed ||= values?.[0] === "deposit-committed";
      const result = await query(text, values);
      if (!isDoomed || text !== "COMMIT") return result;
      console.log("hangs: deposit-committed");
      return new Promise(() => {});
    },
  });
}

export default [
  defineTasks({ ...payments, topic: `${topic}-steady` }),
  defineTasks<Payment>({
    topic: `${topic}-waiting`,
    onUnknown: "park",
    onError: "retry",
    async execute({ id, payload: { name } }, context) {
      if (name === "snoozed" && stage === "release") throw new Snooze(SNOOZE_MS);
      if (name === "snoozed" && context.attempt !== 1) throw new Error("the snooze has used an attempt");
      if (name === "noted" && context.attempt === 1) throw new NothingHappened("the bank is closed");
      if (name === "noted") await context.send(`${topic}-steady`, { name: "follow-up" }, { id: "follow-up" });
      appendFileSync(ledger, `${JSON.stringify({ name, id })}\n`);
    },
  }),
  postgresTasks({
    topic: `${topic}-postgres`,
    async setup() {
      const pool = new pg.Pool({ connectionString });
      pool.on("error", console.error);
      if (stage === "release") pool.on("connect", loseAnswerToCommit);
      const client = await pool.connect();
      await client.query(TABLE_SQL);
      client.release();
      return { pool };
    },
    close: (app) => app.pool.end(),
    pool: (app) => app.pool,
    async execute({ payload }, tx) {
      const { name, fault } = payload as Payment;
      await tx.query("INSERT INTO deposits VALUES ($1)", [name]);
      if (stage !== "release" || fault !== "hangs-before") return;
      console.log(`hangs: ${name}`);
      await new Promise(() => {});
    },
  }),
];
