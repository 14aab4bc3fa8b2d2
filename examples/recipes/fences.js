// Before you copy this, read docs/tasks/http-handlers.md#behind-a-load-balancer
import pg from "pg";
import { defineTasks } from "vouch";
import { bank } from "./bank.js";

// CREATE TABLE task_fences (reference text PRIMARY KEY, token text COLLATE "C" NOT NULL)
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 5000 });
pool.on("error", console.error);
const FENCE = `INSERT INTO task_fences VALUES ($1, $2)
  ON CONFLICT (reference) DO UPDATE SET token = $2 WHERE task_fences.token <= $2`;

/** Throws if any instance is handling another request for the task, or has seen a newer one. */
async function alone(task, { token, signal }, work) {
  const db = await pool.connect();
  db.on("error", console.error);
  try {
    await db.query("BEGIN; SET LOCAL lock_timeout = '500ms'");
    const { rowCount } = await db.query(FENCE, [task.reference, String(token)]);
    if (rowCount === 0) throw new Error("a newer request for this task has come");
    signal.throwIfAborted();
    const result = await work();
    await db.query("COMMIT");
    return result;
  } finally {
    await db.query("ROLLBACK").catch(console.error); // changes nothing after a COMMIT
    db.off("error", console.error).release();
  }
}

export default defineTasks({
  topic: "payments",
  onUnknown: "park",
  // No signal goes to the bank: the lock must be held until the bank has answered.
  execute: (task, context) => alone(task, context, () => bank.pay(task.reference, task.payload)),
  check: (task, context) =>
    alone(task, context, async () => ((await bank.hasPaid(task.reference)) ? "executed" : "not-executed")),
});
