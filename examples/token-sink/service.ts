/**
 * A sink on loopback that refuses old tokens. It has no unique key, so only the tokens keep a move from being made
 * twice. The first request of every 500th move is stuck on its way, and arrives just after its task's check.
 */
import { Database } from "bun:sqlite";
import { EventEmitter, once } from "node:events";

const url = new URL(process.env["SINK_URL"] ?? "http://127.0.0.1:7630");
const stuckEvery = Number(process.env["STUCK_EVERY"] ?? 500);

const sink = new Database(":memory:", { strict: true });
sink.run("CREATE TABLE moves (task TEXT, item TEXT, pieces INTEGER)");
sink.run("CREATE TABLE fences (task TEXT PRIMARY KEY, token TEXT NOT NULL)");

// One statement compares and writes, so no check can come in between. As texts, newer tokens sort after older ones.
const write = sink.query(`INSERT INTO moves SELECT $task, $item, $pieces
  WHERE NOT EXISTS (SELECT 1 FROM fences WHERE task = $task AND token > $token)`);
const fence = sink.query(`INSERT INTO fences VALUES ($task, $token)
  ON CONFLICT (task) DO UPDATE SET token = max(token, $token)`);
const find = sink.query("SELECT task AS reference FROM moves WHERE task = $task");
const totals = sink.query<{ moves: number; writes: number; pieces: number }, []>(
  "SELECT count(DISTINCT task) AS moves, count(*) AS writes, total(pieces) AS pieces FROM moves",
);

const seen = new Set<string>();
const checks = new EventEmitter();
let refused = 0;

Bun.serve({
  hostname: url.hostname,
  port: url.port,
  idleTimeout: 0,
  routes: { "/moves": { POST: move, GET: check }, "/report": report },
});
console.log(`a sink listens on ${url.origin}`);

async function move(request: Request): Promise<Response> {
  const token = request.headers.get("fencing-token") ?? "";
  const {
    reference: task,
    item,
    pieces,
  } = (await request.json()) as { reference: string; item: string; pieces: number };
  const isStuck = !seen.has(task) && seen.add(task).size % stuckEvery === 0;
  await (isStuck ? once(checks, task) : Bun.sleep(50));
  if (write.run({ task, token, item, pieces }).changes === 1) return new Response("moved");
  refused++;
  return new Response(`the sink knows a newer token than ${token}`, { status: 409 });
}

/** Stores the token before it looks. From then on the sink refuses earlier runs, so an empty list stays true. */
function check(request: Request): Response {
  const task = new URL(request.url).searchParams.get("reference") ?? "";
  fence.run({ task, token: request.headers.get("fencing-token") ?? "" });
  checks.emit(task);
  return Response.json(find.all({ task }));
}

async function report(request: Request): Promise<Response> {
  const after = Number(new URL(request.url).searchParams.get("after") ?? 0);
  while (totals.get()!.moves < after) await Bun.sleep(20);
  const { moves, writes, pieces } = totals.get()!;
  const rows = Object.entries({
    moves,
    "moved twice": writes - moves,
    pieces,
    "writes refused: an old token": refused,
  });
  return new Response(rows.map(([name, value]) => `${name.padEnd(34)}${String(value).padStart(10)}\n`).join(""));
}
