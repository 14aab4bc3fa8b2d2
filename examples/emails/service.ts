/**
 * A mail server on loopback, to try the example. It sends a repeated message again, and cannot say what it sent.
 *
 * SLOW_EVERY=n: every n-th message is sent, but answered too late. FAIL_EVERY=n: every n-th request is refused.
 */
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

type Answer = [status: number, body: string];

const url = new URL(process.env["MAIL_URL"] ?? "http://127.0.0.1:7610");
const slowEvery = Number(process.env["SLOW_EVERY"] ?? 333);
const failEvery = Number(process.env["FAIL_EVERY"] ?? 50);
const answerLateMs = 3_000;
const logEveryMs = Number(process.env["LOG_EVERY_MS"] ?? 5_000);

const sent = new Map<string, number>(); // mailbox -> number of messages
const seen = { requests: 0, refused: 0, late: 0, unanswered: 0 };
let log = "";

createServer((request, response) => {
  const answer = route(request, response).catch((error): Answer => [500, String(error)]);
  void answer.then(([status, body]) => response.writeHead(status).end(body));
}).listen(Number(url.port), url.hostname, () => console.log(`a mail server listens on ${url.origin}`));
setInterval(() => (log = [...sent.keys()].map((to) => `${to}\n`).join("")), logEveryMs);

async function route(request: IncomingMessage, response: ServerResponse): Promise<Answer> {
  const { pathname, searchParams } = new URL(request.url!, url);
  if (pathname === "/messages" && request.method === "POST") return take(request, response);
  if (pathname === "/log") return [200, log];
  if (pathname !== "/report") return [404, "no such path"];
  while (sent.size < Number(searchParams.get("after"))) await sleep(20);
  return [200, report()];
}

async function take(request: IncomingMessage, response: ServerResponse): Promise<Answer> {
  const number = ++seen.requests;
  const { to } = (await json(request)) as { to: string };
  if (number % failEvery === 0) {
    seen.refused++;
    return [429, "busy: not taken"];
  }
  const late = number % slowEvery === 0;
  if (late) seen.late++;
  else response.on("close", () => response.writableEnded || seen.unanswered++);
  await sleep(30 + Math.random() * 60);
  if (response.closed) return [200, "gone"];
  sent.set(to, (sent.get(to) ?? 0) + 1);
  await sleep(late ? answerLateMs : 10 + Math.random() * 60);
  return [200, "taken"];
}

function report(): string {
  const rows: [string, number][] = [
    ["mailboxes reached", sent.size],
    ["reached twice", [...sent.values()].filter((times) => times > 1).length],
    ["clients gone before their answer", seen.unanswered],
    ["sent, but answered too late", seen.late],
    ["refused for a moment", seen.refused],
  ];
  return rows.map(([name, value]) => `${name.padEnd(34)}${String(value).padStart(10)}\n`).join("");
}
