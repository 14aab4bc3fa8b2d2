/** A bank on loopback, to try the example. It enforces no order and no limit: its report says what it has seen. */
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

Bun.serve({
  hostname: url.hostname,
  port: url.port,
  idleTimeout: 0,
  routes: {
    "/entries": { POST: receive, GET: lookUp },
    "/report": async (request) => {
      const after = Number(new URL(request.url).searchParams.get("after") ?? 0);
      while (booked.size < after) await Bun.sleep(20);
      return new Response(report());
    },
  },
});
console.log(`a bank listens on ${url.origin}`);

async function receive(request: Request): Promise<Response> {
  const entry = (await request.json()) as Entry;
  measureRate(entry.account);
  if (++seen.requests % busyEvery === 0) {
    seen.busy++;
    return new Response("busy: nothing was booked", { status: 429 });
  }
  most.atOnce = Math.max(most.atOnce, ++open);
  await Bun.sleep(10 + Math.random() * 60);
  open--;
  return book(entry);
}

function lookUp(request: Request): Response {
  const reference = new URL(request.url).searchParams.get("reference") ?? "";
  return Response.json(booked.has(reference) ? [{ reference }] : []);
}

function measureRate(account: string): void {
  const now = performance.now();
  lastSecond = [...lastSecond.filter(({ at }) => at > now - 1_000), { at: now, account }];
  most.inASecond = Math.max(most.inASecond, lastSecond.length);
  most.ofOneAccount = Math.max(most.ofOneAccount, lastSecond.filter((each) => each.account === account).length);
}

function book({ reference, account, number, cents }: Entry): Response {
  const before = accounts.get(account) ?? { cents: 0, lastNumber: 0 };
  if (number !== before.lastNumber + 1) seen.outOfOrder++;
  if (before.cents + cents < 0) {
    seen.overdrafts++;
    return new Response("the account does not have this money", { status: 422 });
  }
  if (booked.has(reference)) seen.twice++;
  booked.add(reference);
  accounts.set(account, { cents: before.cents + cents, lastNumber: number });
  return new Response("booked");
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
