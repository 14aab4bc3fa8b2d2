/**
 * Two receivers of webhooks on loopback, to try the example. `/shop` can tell whether it has an event, `/old` cannot.
 * Every 40th delivery is refused. Every 333rd is accepted, but answered too late.
 */
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

type Answer = [status: number, body: string];

const url = new URL(process.env["RECEIVER_URL"] ?? "http://127.0.0.1:7620");
const failEvery = 40;
const slowEvery = 333;
const answerLateMs = 3_000;

const taken = { shop: new Map<string, number>(), old: new Map<string, number>() }; // event id -> how often it was taken
const seen = { deliveries: 0, refused: 0, late: 0, unanswered: 0, found: 0, notFound: 0 };

createServer((request, response) => {
  const answer = route(request, response).catch((error): Answer => [500, String(error)]);
  void answer.then(([status, body]) => response.writeHead(status).end(body));
}).listen(Number(url.port), url.hostname, () => console.log(`two receivers listen on ${url.origin}`));

async function route(request: IncomingMessage, response: ServerResponse): Promise<Answer> {
  const { pathname, searchParams } = new URL(request.url!, url);
  if (pathname === "/shop" && request.method === "POST") return take(request, response, taken.shop);
  if (pathname === "/shop/events") return lookUp(searchParams.get("id") ?? "");
  if (pathname === "/old" && request.method === "POST") return take(request, response, taken.old);
  if (pathname === "/old/inbox") return [200, [...taken.old.keys()].map((id) => `${id}\n`).join("")];
  if (pathname !== "/report") return [404, "nobody lives here"];
  while (taken.shop.size + taken.old.size < Number(searchParams.get("after"))) await sleep(20);
  return [200, report()];
}

async function take(request: IncomingMessage, response: ServerResponse, events: Map<string, number>): Promise<Answer> {
  const number = ++seen.deliveries;
  const id = String(request.headers["webhook-id"]);
  if (number % failEvery === 0) {
    seen.refused++;
    return [429, "not now"];
  }
  const late = number % slowEvery === 0;
  if (late) seen.late++;
  else response.on("close", () => response.writableEnded || seen.unanswered++);
  await sleep(30 + Math.random() * 60);
  events.set(id, (events.get(id) ?? 0) + 1);
  await sleep(late ? answerLateMs : 10 + Math.random() * 60);
  return [200, "taken"];
}

function lookUp(id: string): Answer {
  const found = taken.shop.has(id);
  seen[found ? "found" : "notFound"]++;
  return [200, JSON.stringify(found ? [{ id }] : [])];
}

function report(): string {
  const all = [...taken.shop.values(), ...taken.old.values()];
  const rows: [string, number][] = [
    ["events taken by the shop", taken.shop.size],
    ["events taken by the old one", taken.old.size],
    ["taken twice", all.filter((times) => times > 1).length],
    ["senders gone before the answer", seen.unanswered],
    ["taken, but answered too late", seen.late],
    ["refused for a moment", seen.refused],
    ["look-ups: taken", seen.found],
    ["look-ups: not taken", seen.notFound],
  ];
  return rows.map(([name, value]) => `${name.padEnd(34)}${String(value).padStart(10)}\n`).join("");
}
