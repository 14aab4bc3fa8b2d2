/**
 * A sink on loopback that refuses old tokens. It has no unique key, so only the tokens keep a move from being made
 * twice. The first request of every 500th move is stuck on its way, and arrives just after its task's check.
 */
import { EventEmitter, once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import { DatabaseSync } from "node:sqlite";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

type Answer = [status: number, body: string];
type Move = { reference: string; item: string; pieces: number };

const url = new URL(process.env["SINK_URL"] ?? "http://127.0.0.1:7630");
const stuckEvery = Number(process.env["STUCK_EVERY"] ?? 500);

const sink = new DatabaseSync(":memory:");
sink.exec("CREATE TABLE moves (task TEXT, item TEXT, pieces INTEGER)");
sink.exec("CREATE TABLE fences (task TEXT PRIMARY KEY, token TEXT NOT NULL)");

// One statement compares and writes, so no check can come in between. As texts, newer tokens sort after older ones.
const write = sink.prepare(`INSERT INTO moves SELECT $task, $item, $pieces
  WHERE NOT EXISTS (SELECT 1 FROM fences WHERE task = $task AND token > $token)`);
const fence = sink.prepare(`INSERT INTO fences VALUES ($task, $token)
  ON CONFLICT (task) DO UPDATE SET token = max(token, $token)`);
const find = sink.prepare("SELECT task AS reference FROM moves WHERE task = $task");
const sums = sink.prepare("SELECT count(DISTINCT task) moves, count(*) writes, total(pieces) pieces FROM moves");
const totals = () => sums.get() as { moves: number; writes: number; pieces: number };

const seen = new Set<string>();
const checks = new EventEmitter();
let refused = 0;

createServer((request, response) => {
  const answer = route(request).catch((error): Answer => [500, String(error)]);
  void answer.then(([status, body]) => response.writeHead(status).end(body));
}).listen(Number(url.port), url.hostname, () => console.log(`a sink listens on ${url.origin}`));

async function route(request: IncomingMessage): Promise<Answer> {
  const { pathname, searchParams } = new URL(request.url!, url);
  const token = String(request.headers["fencing-token"] ?? "");
  if (pathname === "/moves" && request.method === "POST") return move((await json(request)) as Move, token);
  if (pathname === "/moves") return check(searchParams.get("reference") ?? "", token);
  if (pathname !== "/report") return [404, "no such path"];
  while (totals().moves < Number(searchParams.get("after"))) await sleep(20);
  return [200, report()];
}

async function move({ reference: task, item, pieces }: Move, token: string): Promise<Answer> {
  const isStuck = !seen.has(task) && seen.add(task).size % stuckEvery === 0;
  await (isStuck ? once(checks, task) : sleep(50));
  if (write.run({ task, token, item, pieces }).changes === 1) return [200, "moved"];
  refused++;
  return [409, `the sink knows a newer token than ${token}`];
}

/** Stores the token before it looks. From then on the sink refuses earlier runs, so an empty list stays true. */
function check(task: string, token: string): Answer {
  fence.run({ task, token });
  checks.emit(task);
  return [200, JSON.stringify(find.all({ task }))];
}

function report(): string {
  const { moves, writes, pieces } = totals();
  const rows = Object.entries({
    moves,
    "moved twice": writes - moves,
    pieces,
    "writes refused: an old token": refused,
  });
  return rows.map(([name, value]) => `${name.padEnd(34)}${String(value).padStart(10)}\n`).join("");
}
