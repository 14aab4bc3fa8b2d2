/** Writes into a sink that refuses old tokens. So an older run of a task cannot write after a newer one. */
import { Database } from "bun:sqlite";
import { defineTasks, OutcomeUnknown } from "vouch";

interface Move {
  readonly item: string;
  readonly pieces: number;
}

const sink = new Database(process.env["SINK_FILE"] ?? "sink.sqlite", { create: true, strict: true });
sink.run("PRAGMA busy_timeout = 5000");
sink.run("PRAGMA journal_mode = WAL");
sink.run("PRAGMA synchronous = NORMAL"); // an fsync per write would block the event loop, and so the node
sink.run("CREATE TABLE IF NOT EXISTS moves (task TEXT PRIMARY KEY, token TEXT NOT NULL, item TEXT, pieces INTEGER)");
sink.run("CREATE TABLE IF NOT EXISTS refusals (task TEXT NOT NULL, token TEXT NOT NULL)");

// Each query compares and writes in one statement, so no other process can write in between. As texts, newer tokens
// sort after older ones.
const write = sink.query(`
  INSERT INTO moves (task, token, item, pieces) VALUES ($task, $token, $item, $pieces)
  ON CONFLICT (task) DO UPDATE SET token = $token, item = $item, pieces = $pieces
    WHERE moves.token <= $token AND moves.pieces IS NULL`);
const fence = sink.query<{ pieces: number | null }, { task: string; token: string }>(`
  INSERT INTO moves (task, token) VALUES ($task, $token)
  ON CONFLICT (task) DO UPDATE SET token = max(token, $token)
  RETURNING pieces`);
const refuse = sink.query("INSERT INTO refusals (task, token) VALUES ($task, $token)");

export default defineTasks<Move>({
  topic: "moves",
  startAt: "earliest", // also run the tasks that are in the topic before the first start

  async execute(task, { token }) {
    const { item, pieces } = task.payload;
    const mine = { task: task.id, token: token.toString() };
    await Bun.sleep(100); // stands for the work; the process may be suspended here for an hour
    if (write.run({ ...mine, item, pieces }).changes === 1) return;
    refuse.run(mine);
    throw new OutcomeUnknown(`the sink knows a newer token than ${mine.token}`); // a newer run has the task now
  },

  // The check writes its token. From then on the sink refuses earlier runs, so "not-executed" stays true. The next run
  // has the same token as the check, so the sink accepts it.
  check(task, { token }) {
    const row = fence.get({ task: task.id, token: token.toString() });
    return row !== null && row.pieces !== null ? "executed" : "not-executed";
  },

  onUnknown: "park",
  retry: { delaysMs: [200, 1_000, 10_000, 60_000] }, // five attempts
});
