/** Each run adds a row, without a unique key. After SIGUSR2, the process is killed between a send and its DELETE. */
import { Pool } from "pg";
import { defineTasks } from "vouch";
import { outboxRelay } from "vouch/postgres";

const pool = new Pool({ connectionString: process.env["DATABASE_URL"] });
let dies = false;
process.on("SIGUSR2", () => (dies = true));
pool.on("connect", (client) => {
  const query = client.query.bind(client);
  client.query = ((text: string, ...rest: [unknown[]]) => {
    if (dies && /^DELETE.*\{\d/.test(text)) process.kill(process.pid, "SIGKILL");
    return query(text, ...rest);
  }) as typeof query;
});

const mails = defineTasks<number>({
  topic: process.env["MAILS_TOPIC"] ?? "mails",
  order: "key",
  retry: { attempts: 5, delaysMs: [200] },
  onUnknown: "park",
  concurrency: 8,
  execute: ({ payload }) => pool.query("INSERT INTO mails (order_id) VALUES ($1)", [payload]),
  async check({ payload }) {
    const { rowCount } = await pool.query("SELECT FROM mails WHERE order_id = $1", [payload]);
    return rowCount === 0 ? "not-executed" : "executed";
  },
});

export default [mails, outboxRelay({ pool })];
