/** A bank on loopback, to try the example. It enforces no order and no limit: its report says what it has seen. */
import { createServer, type IncomingMessage } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

type Answer = [status: number, body: string];

const url = new URL(process.env["BANK_URL"] ?? "http://127.0.0.1:7650");
const busyEvery = 97;

interface Entry {
  readonly reference: string;
  readonly account: string;
  readonly number: number;
  readonly cents: number;
}

const booked = new Set<string>();
const accounts = new Map<string, { readonly cents: number; readonly lastNumber: number }>();
const seen = { requests: 0, twice: 0, outOfOrder: 0, overdrafts: 0, busy: 0 };
const most = { atOnce: 0, inASecond: 0, ofOneAccount: 0 };
let open = 0;
let lastSecond: { readonly at: number; readonly account: string }[] = [];

createServer((request, response) => {
  const answer = route(request).catch((error): Answer => [500, String(error)]);
  void answer.then(([status, body]) => response.writeHead(status).end(body));
}).listen(Number(url.port), url.hostname, () => console.log(`a bank listens on ${url.origin}`));

async function route(request: IncomingMessage): Promise<Answer> {
  const { pathname, searchParams } = new URL(request.url!, url);
  if (pathname === "/entries" && request.method === "POST") return receive(request);
  if (pathname === "/entries") return lookUp(searchParams.get("reference") ?? "");
  if (pathname !== "/report") return [404, "no such path"];
  while (booked.size < Number(searchParams.get("after"))) await sleep(20);
  return [200, report()];
}

async function receive(request: IncomingMessage): Promise<Answer> {
  const entry = (await json(request)) as Entry;
  measureRate(entry.account);
  if (++seen.requests % busyEvery === 0) {
    seen.busy++;
    return [429, "busy: nothing was booked"];
  }
  most.atOnce = Math.max(most.atOnce, ++open);
  await sleep(10 + Math.random() * 60);
  open--;
  return book(entry);
}

function lookUp(reference: string): Answer {
  return [200, JSON.stringify(booked.has(reference) ? [{ reference }] : [])];
}

function measureRate(account: string): void {
  const now = performance.now();
  lastSecond = [...lastSecond.filter(({ at }) => at > now - 1_000), { at: now, account }];
  most.inASecond = Math.max(most.inASecond, lastSecond.length);
  most.ofOneAccount = Math.max(most.ofOneAccount, lastSecond.filter((each) => each.account === account).length);
}

function book({ reference, account, number, cents }: Entry): Answer {
  const before = accounts.get(account) ?? { cents: 0, lastNumber: 0 };
  if (number !== before.lastNumber + 1) seen.outOfOrder++;
  if (before.cents + cents < 0) {
    seen.overdrafts++;
    return [422, "the account does not have this money"];
  }
  if (booked.has(reference)) seen.twice++;
  booked.add(reference);
  accounts.set(account, { cents: before.cents + cents, lastNumber: number });
  return [200, "booked"];
}

function report(): string {
  const rows: [string, number][] = [
    ["entries booked", booked.size],
    ["booked twice", seen.twice],
    ["out of order", seen.outOfOrder],
    ["refused as an overdraft", seen.overdrafts],
    ["refused for a moment", seen.busy],
    ["most at once", most.atOnce],
    ["most in a second", most.inASecond],
    ["most in a second for one account", most.ofOneAccount],
  ];
  return rows.map(([name, value]) => `${name.padEnd(34)}${String(value).padStart(10)}\n`).join("");
}
