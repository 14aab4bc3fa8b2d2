import { expect, test } from "bun:test";
import { describeError, formatStack, summarizeError, VouchError } from "../../src/util/errors.ts";

const shown = (message: string): string => describeError(new Error(message));

test.each([
  ["POST https://me:pw@hooks.example/T1/x7?key=k1: 500", "POST https://hooks.example/…: 500"],
  ["request to http://[::1]:80/x7 failed, reason: gone", "request to http://[::1]:80/… failed, reason: gone"],
  ['[POST] "https://a.example?key=k1": 500', '[POST] "https://a.example/…": 500'],
  ["(https://a.example/#k1), then 'wss://b.example/x7'.", "(https://a.example/…), then 'wss://b.example/…'."],
  ["postgres://app:p@ss@db:5432/shop is down", "postgres://db:5432/… is down"],
  ["amqp://app:pa/ss@broker is down", "amqp://… is down"],
  [String.raw`{"url":"https:\/\/a.example\/x7","n":1}`, '{"url":"https:\\/\\/a.example/…","n":1}'],
  ["Cannot GET /pay?api_key=k1&b=2.", "Cannot GET /pay?…."],
  ["Failed to parse URL from undefined/hooks/x7", "Failed to parse URL from …"],
  ['"undefined/hooks/x7" cannot be parsed as a URL.', '"…" cannot be parsed as a URL.'],
  [
    `bad target ${encodeURIComponent("https://me:pw@a.example:81/x7?k=1")}: 400`,
    "bad target https://a.example:81/…: 400",
  ],
  ["next=https%253a%252f%252fa.example%252fx7", "next=https://a.example/…"],
  ["to https%3A//a.example/x7 and https:%2F%2Fb.example%2Fx7", "to https://a.example/… and https://b.example/…"],
  ["no route %2Fpay%3Fkey%3Dk1", "no route %2Fpay?…"],
  ["404 <pre>Cannot POST /services/T01/B02/x7Kq</pre>", "404 <pre>Cannot POST /services/…</pre>"],
  ["Route POST:/api/webhooks/4711/x7Kq not found", "Route POST:/api/webhooks/4711/… not found"],
  ["Cannot POST /webhook/0b9c7e1e-52d3-4c1a-9d0e-3f6a8b7c5d4e", "Cannot POST /webhook/…"],
  ['{"status":404,"path":"/bot12:x7Kq/send"}', '{"status":404,"path":"/…"}'],
  ["The requested URL /hooks/x7Kq was not found", "The requested URL /hooks/… was not found"],
  ["Command failed: pay --password=k1 --order 4711", "Command failed: pay --password=… --order 4711"],
  [`pay --db-pass 'k1 k2' --api-key="k\\"3" order-17`, `pay --db-pass '…' --api-key="…" order-17`],
  [String.raw`pay '--password=k1'\''s k2' '--order=4711'`, "pay '--password=…' '--order=4711'"],
  ['spawn ["--token","k1","--order","4711"]', 'spawn ["--token","…","--order","4711"]'],
  ["PGPASSWORD=k1 SHOP_KEY=k2 ORDER=4711 psql", "PGPASSWORD=… SHOP_KEY=… ORDER=4711 psql"],
  ["curl -u me:k1 -H 'X-Api-Key: k2' -d order=4711", "curl -u me:… -H 'X-Api-Key: …' -d order=4711"],
  ["mysqldump -u app -pk1 shop-prod", "mysqldump -u app -p… shop-prod"],
  ["sshpass -p k1 ssh -p 22 host", "sshpass -p … ssh -p 22 host"],
  ["Server=db;Password=k1;Database=shop", "Server=db;Password=…;Database=shop"],
  ['{"clientSecret":"k1","idempotency_key":"pay-7"}', '{"clientSecret":"…","idempotency_key":"pay-7"}'],
  ['{"error":"bad token=k1","order":4711}', '{"error":"bad token=…","order":4711}'],
  ["refused Bearer k1k1k1k1 for order 4711", "refused Bearer … for order 4711"],
])("%s becomes %s, also when it is redacted again", (text, expected) => {
  expect(shown(text)).toBe(expected);
  expect(shown(expected)).toBe(expected);
});

test.each([
  "HTTP 500 from https://a.example:8443",
  "POST http://127.0.0.1:8000: 500, and http://[::1] too",
  "expected http:// or https://, got http://a.example/",
  "Cannot find module file:///app/tasks.ts",
  "is it paid? amount=3 in a/b, where id = ?",
  "Cannot GET /v1/payment_intents/pi_3Nk8x7Kq",
  "Cannot POST /orders/0b9c7e1e-52d3-4c1a-9d0e-3f6a8b7c5d4e/items/ORD-2027-0042/4711",
  "order 20270042 (ch_3Nk8x7KqLm2, 0b9c7e1e-52d3-4c1a-9d0e-3f6a8b7c5d4e) is 100% paid at 12%3A30",
  "Command failed: pay --password-file /run/pw --key order-17 --idempotency-key=pay-7 --no-password --order 4711",
  "invalid token: it has expired. Bearer authentication needs a password",
  "update failed: cannot set the price - order 4711",
  'insert into "payout" ("iban") values ($1) - column "iban" does not exist',
])("%s stays as it is", (text) => {
  expect(shown(text)).toBe(text);
});

test("a URL in a cause, in thrown data or in a thrown text is cut, and one in Vouch's own error is not", () => {
  const url = "https://a.example/x7";
  for (const cause of [new Error(url), url, new URL(url), { at: [new URL(url)] }, { message: url, n: 1n }]) {
    const text = describeError(new VouchError("unavailable", "http://proxy/vouch/ says", { cause }));
    expect(text).toMatch(/^http:\/\/proxy\/vouch\/ says: .*https:\/\/a\.example\/…/);
    expect(text).not.toContain("x7");
  }
});

test("the parameters of a query are cut also from a message that is too long to keep", () => {
  const error = new Error(`Failed query: insert ${"($1), ".repeat(20_000)}\nparams: ${"DE89,".repeat(20_000)}`);
  for (const text of [describeError(error), summarizeError(error), formatStack(error)]) {
    expect(text).toContain("Failed query: insert");
    expect(text).not.toContain("DE89");
  }
});

const IBAN = "DE89370400440532013000";

// The messages are those of Prisma 7, Knex 3, TypeORM 1, PostgreSQL 15 and MariaDB 10.
test.each([
  [
    "Prisma",
    `\nInvalid \`prisma.payout.create()\` invocation:\n\n{\n  data: {\n    iban: "${IBAN}",\n+   amount: Int\n  }\n}\n\nArgument \`amount\` is missing.`,
    "Invalid `prisma.payout.create()` invocation: Argument `amount` is missing.",
  ],
  [
    "Prisma, with the caller's source",
    `\nInvalid \`db.payout.create()\` invocation in\n/app/pay.ts:9:19\n\n  7 try {\n  8 \n→ 9   await db.payout.create({\n        data: {\n          iban: "${IBAN}",\n      +   amount: Int\n        }\n      })\n\nArgument \`amount\` is missing.`,
    "Invalid `db.payout.create()` invocation: Argument `amount` is missing.",
  ],
  [
    "Prisma, in colour",
    `\n\x1b[31mInvalid \x1b[1m\`prisma.payout.create()\`\x1b[22m invocation:\x1b[39m\n\n{\n  data: {\n    iban: "${IBAN}"\n  }\n}\n\nArgument \`\x1b[32mamount\x1b[39m\` is missing.`,
    "Invalid `prisma.payout.create()` invocation: Argument `amount` is missing.",
  ],
  [
    "Prisma, with 5,000 rows",
    `\nInvalid \`prisma.payout.createMany()\` invocation:\n\n{\n  data: [\n${`    {\n      iban: "${IBAN}"\n    },\n`.repeat(5_000)}  ]\n}\n\nArgument \`amount\` is missing.`,
    "Invalid `prisma.payout.createMany()` invocation: Argument `amount` is missing.",
  ],
  [
    "Prisma, shortened by the handler",
    `\nInvalid \`prisma.payout.create()\` invocation:\n\n{\n  data: {\n    iban: "${IBAN}`,
    "Invalid `prisma.payout.create()` invocation: …",
  ],
  [
    "Knex on MySQL",
    `insert into \`payout\` (\`iban\`, \`id\`) values ('a - ${IBAN}', 2) - Duplicate entry 'a - ${IBAN}' for key 'iban'`,
    "insert into `payout` (`iban`, `id`) values … - Duplicate entry '…' for key 'iban'",
  ],
  [
    "MySQL, for a wrong type",
    `Incorrect integer value: '${IBAN}' for column \`amount\` at row 1`,
    "Incorrect integer value: '…' for column `amount` at row 1",
  ],
  [
    "MySQL, for wrong syntax",
    `for the right syntax to use near 'b) values ('${IBAN}')' at line 1`,
    "for the right syntax to use near '…' at line 1",
  ],
  [
    "PostgreSQL, for a wrong type",
    `invalid input syntax for type uuid: "a" ${IBAN}"`,
    'invalid input syntax for type uuid: "…"',
  ],
  ["PostgreSQL's detail", `Key (iban)=(${IBAN}) already exists.`, "Key (iban)=(…) already exists."],
  [
    "Supabase, as JSON in a message",
    JSON.stringify({
      code: "23502",
      details: `Failing row contains (Shop (Ltd)., ${IBAN}, null).`,
      message: "null value",
    }),
    '{"code":"23502","details":"Failing row contains (…).","message":"null value"}',
  ],
  [
    "TypeORM",
    `Could not find any entity of type "Payout" matching: {\n    "where": {\n        "iban": "${IBAN}"\n    }\n}`,
    'Could not find any entity of type "Payout" matching: {…}',
  ],
])("an error of %s keeps its reason, and loses the row", (_, message, expected) => {
  expect(shown(message)).toBe(expected);
  expect(shown(expected)).toBe(expected);
  expect(formatStack(new Error("not booked", { cause: new Error(message) }))).not.toContain(IBAN);
});

test("thrown data keeps its message, its codes and its ids, also inside of other data", () => {
  const error = { code: "23502", details: `row ${IBAN}`, hint: null, message: "null value", orderId: 4711 };
  const kept = '{"code":"23502","message":"null value","orderId":4711}';
  expect(describeError(error)).toBe(`a non-error was thrown: ${kept}`);
  expect(describeError({ error, status: 400 })).toContain(`{"error":${kept},"status":400}`);
  expect(describeError(new Error("not booked", { cause: error }))).toEndWith(kept);
});

test("Supabase's error for a lost connection keeps its reason", () => {
  const error = { message: "TypeError: fetch failed", details: "Caused by: ECONNREFUSED", hint: "", code: "" };
  expect(describeError(error)).toContain("ECONNREFUSED");
});

test("a message that a library has appended to the stack is not shown", () => {
  const error = new Error("not booked");
  error.stack += `\nCaused by: ${IBAN}`;
  expect(formatStack(error)).toMatch(/^Error: not booked\n {4}at [^]*\d\)?$/);
});

/** Prints the text of each error that it reads. */
const PROGRAM = `
  import { readFileSync } from "node:fs";
  import { describeError } from ${JSON.stringify(import.meta.resolve("../../src/util/errors.ts"))};
  console.log(JSON.stringify(JSON.parse(readFileSync(0, "utf8")).map((text) => describeError(new Error(text)))));`;

async function shownBy(runtime: string, messages: readonly string[], variables = {}): Promise<string[]> {
  const env = { PATH: process.env["PATH"], ...variables };
  const child = Bun.spawn([runtime, "--input-type=module", "-e", PROGRAM], {
    env,
    stdin: new Blob([JSON.stringify(messages)]),
  });
  return (await new Response(child.stdout).json()) as string[];
}

const RUNTIMES = [process.execPath, "node"];

test("the value of a variable that is named like a secret is cut on both runtimes, and other values stay", async () => {
  const variables = {
    SHOP_KEY: "made up/k1",
    SECRET_KEY_BASE: 'made"up-k2',
    POST_AUTHORIZATION: "Basic bWFkZTp1cA",
    DATABASE_URL: "postgres://app:made-up-k3@db/shop",
    POSTGRES_PASSWORD: "postgres",
    PIN_SECRET: "471100",
    TOKEN_FILE: "/run/token",
    PARTITION_KEY: "customer",
    PWD: "/srv/shop",
  };
  const expected = new Map([
    ["Invalid API key: made up/k1, or made%20up%2Fk1", "Invalid API key: …, or …"],
    [String.raw`{"got":"made\"up-k2"} bWFkZTp1cA made-up-k3`, '{"got":"…"} … …'],
    ["postgres://app:other@db/shop is down", "…://db/… is down"],
    ["order 471100 of a customer: /run/token, /srv/shop", "order 471100 of a customer: /run/token, /srv/shop"],
  ]);
  for (const texts of await Promise.all(RUNTIMES.map((runtime) => shownBy(runtime, [...expected.keys()], variables))))
    expect(texts).toEqual([...expected.values()]);
});

test("after 100,000 characters that nearly match a pattern, both runtimes still cut a secret and a row", async () => {
  const parts = [
    "a",
    "a-",
    " ",
    "\n",
    "'",
    "\\",
    "?a",
    "a://",
    "%3A",
    "%3A%2F%2F",
    "POST /",
    "/a",
    "--token ",
    "--token=",
    "password:",
    " -u ",
    "mysql ",
    "Bearer ",
    "Key (",
    'value "',
    "invalid input syntax for ",
    "` invocation in\n",
    ": select ",
    '"',
  ];
  const end = `\nx\nKey (iban)=(${IBAN}) already exists. https://a.example/made-up --password=made-up`;
  const messages = parts.map((part) => part.repeat(99_000 / part.length) + end);
  const [onBun, onNode] = await Promise.all(RUNTIMES.map((runtime) => shownBy(runtime, messages)));
  expect(parts.filter((_, i) => onBun![i] !== onNode![i] || /made-up|DE89/.test(onBun![i]!))).toEqual([]);
});
