/** Prints when each task starts, but of the backlog only the last. On SIGUSR2, prints how many queries the relay has made. */
import { Pool } from "pg";
import { defineTasks } from "vouch";
import { outboxRelay } from "vouch/postgres";
import { now } from "../harness/meter.ts";

const backlog = Number(process.env["BACKLOG"]);
const pool = new Pool({ connectionString: process.env["DATABASE_URL"], connectionTimeoutMillis: 5000 });
let [started, queries] = [0, 0];
pool.on("connect", (client) => client.on("drain", () => queries++));
process.on("SIGUSR2", () => console.log(`queries ${queries} ${now()}`));

const tasks = defineTasks<{ readonly phase: string; readonly n: number }>({
  topic: "outbox",
  onUnknown: "park",
  onError: "retry",
  execute({ payload: { phase, n } }) {
    if (phase !== "backlog" || ++started === backlog) console.log(`${phase} ${n} ${now()}`);
  },
});

export default [tasks, outboxRelay({ pool })];
