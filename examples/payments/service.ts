/**
 * A payment provider on loopback, to try the example. It books a repeated payment again, so its report shows
 * duplicates.
 *
 * SLOW_EVERY=n: every n-th payment is booked, but answered too late. FAIL_EVERY=n: every n-th request is refused.
 */
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

type Answer = [status: number, body: string];

const url = new URL(process.env["PROVIDER_URL"] ?? "http://127.0.0.1:7600");
const slowEvery = Number(process.env["SLOW_EVERY"] ?? 333);
const failEvery = Number(process.env["FAIL_EVERY"] ?? 50);
const errorEvery = 701;
const answerLateMs = 3_000;

const bookings = new Map<string, number>(); // reference -> how often it was booked
const accounts = new Map<string, number>();
const seen = { requests: 0, refused: 0, late: 0, unanswered: 0, found: 0, notFound: 0 };

createServer((request, response) => {
  const answer = route(request, response).catch((error): Answer => [500, String(error)]);
  void answer.then(([status, body]) => response.writeHead(status).end(body));
}).listen(Number(url.port), url.hostname, () => console.log(`a payment provider listens on ${url.origin}`));

async function route(request: IncomingMessage, response: ServerResponse): Promise<Answer> {
  const { pathname, searchParams } = new URL(request.url!, url);
  if (pathname === "/payments" && request.method === "POST") return pay(request, response);
  if (pathname === "/payments") return lookUp(searchParams.get("reference") ?? "");
  if (pathname !== "/report") return [404, "no such path"];
  while (bookings.size < Number(searchParams.get("after"))) await sleep(20);
  return [200, report()];
}

async function pay(request: IncomingMessage, response: ServerResponse): Promise<Answer> {
  const number = ++seen.requests;
  const { reference, account, cents } = (await json(request)) as { reference: string; account: string; cents: number };
  if (account === "closed") return [422, "this account is closed"];
  if (number % failEvery === 0) {
    seen.refused++;
    return [429, "busy: nothing was booked"];
  }
  if (number % errorEvery === 0) return [500, "internal error"]; // nothing was booked
  const late = number % slowEvery === 0;
  if (late) seen.late++;
  else response.on("close", () => response.writableEnded || seen.unanswered++);
  await sleep(30 + Math.random() * 90);
  bookings.set(reference, (bookings.get(reference) ?? 0) + 1);
  accounts.set(account, (accounts.get(account) ?? 0) + cents);
  await sleep(late ? answerLateMs : Math.random() * 50);
  return [200, "booked"];
}

function lookUp(reference: string): Answer {
  const booked = bookings.has(reference);
  seen[booked ? "found" : "notFound"]++;
  return [200, JSON.stringify(booked ? [{ reference }] : [])];
}

function report(): string {
  const twice = [...bookings.values()].filter((times) => times > 1).length;
  const cents = [...accounts.values()].reduce((sum, more) => sum + more, 0);
  const rows: [string, number][] = [
    ["payments", bookings.size],
    ["paid twice", twice],
    ["cents", cents],
    ["clients gone before their answer", seen.unanswered],
    ["booked, but answered too late", seen.late],
    ["refused for a moment", seen.refused],
    ["look-ups: paid", seen.found],
    ["look-ups: not paid", seen.notFound],
  ];
  return rows.map(([name, value]) => `${name.padEnd(34)}${String(value).padStart(10)}\n`).join("");
}
