/** A user's module with zod and pg, for Bun and Node.js. It ignores its signal, so only a kill ends a run early. */
import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import { defineTasks } from "vouch";
import { z } from "zod";

const { TOPIC = "payments", DATABASE_URL } = process.env;
const runtime = process.versions["bun"] === undefined ? "Node.js" : "Bun";
const pool = new pg.Pool({ connectionString: DATABASE_URL, max: 2 });

async function has(event: string, id: string): Promise<boolean> {
  return (await pool.query("select from events where event = $1 and id = $2", [event, id])).rowCount !== 0;
}

async function add(event: string, id: string): Promise<void> {
  await pool.query("insert into events values ($1, $2, $3, $4)", [event, id, process.pid, runtime]);
}

export default defineTasks({
  topic: TOPIC,
  schema: z.object({ ms: z.number().int().default(0), gate: z.string().optional() }),
  onUnknown: "park",
  async execute({ id, payload: { ms, gate } }) {
    await add("started", id);
    if (id === "forgetful") void Promise.all([sleep(1), sleep(1).then(() => Promise.reject(new Error("no mail")))]);
    if (gate !== undefined) while (!(await has("opened", gate))) await sleep(200);
    await sleep(ms);
    await add("paid", id);
  },
  check: async ({ id }) => ((await has("paid", id)) ? "executed" : "not-executed"),
});
