/** The code of docs/tasks/payloads.md, on one node. Each recipe has its own topic. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import type { RunningNode } from "../../../src/node/lifecycle/node.ts";
import type { OutgoingRecord } from "../../../src/backends/task-log/task-log.ts";
import { loadTaskModules } from "../../../src/tasks/loading/load.ts";
import { EmbeddedCell } from "../../support/embedded-cell.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { until } from "../../support/until.ts";
import { RECIPES, ROOT, SWITCH_OF_IDS, writeRecipes } from "./recipes.ts";
import {
  binaryEvent,
  change,
  committed,
  envelope,
  errorsIn,
  outboxEvent,
  structuredEvent,
  wireFormat,
} from "./support.ts";
import { serve, type Served } from "../../support/serve.ts";
import { alsoInNodejs } from "../../support/nodejs/same-tests.ts";

const SHIPMENT = {
  type: "record",
  name: "Shipment",
  namespace: "shop",
  fields: [
    { name: "to", type: "string" },
    { name: "ts_ns", type: ["null", { type: "long", "connect.name": "io.debezium.time.NanoTimestamp" }] },
    { name: "parcels", type: "long", default: 1 },
  ],
};

/** Avro's zigzag varint. */
function avroLong(value: bigint): number[] {
  const bytes: number[] = [];
  for (let rest = value * 2n; ; rest >>= 7n) {
    if (rest < 128n) return [...bytes, Number(rest)];
    bytes.push(Number(rest & 127n) | 128);
  }
}

const registry = { state: "up" as "up" | "busy" | "unrouted", asked: 0 };

function serveRegistry(port: number): Promise<Served> {
  return serve(({ url }) => {
    registry.asked++;
    const headers = { "content-type": "application/vnd.schemaregistry.v1+json" };
    if (registry.state === "busy") return new Response("<html>Bad Gateway</html>", { status: 502 });
    if (registry.state === "unrouted") return new Response("404 page not found", { status: 404 });
    if (url.endsWith("/8"))
      return Response.json({ error_code: 40403, message: "Schema 8 not found" }, { status: 404, headers });
    if (/\/schemas\/ids\/[123]$/.test(url)) return Response.json({ schema: JSON.stringify(SHIPMENT) }, { headers });
    return Response.json({ error_code: 40403, message: "Schema not found" }, { status: 404, headers });
  }, port);
}

const stack = new AsyncDisposableStack();
let server = await serveRegistry(0);
let cell: EmbeddedCell;
let node: RunningNode;
let handled: [string, unknown][];

beforeAll(async () => {
  stack.defer(() => server.stop());
  const folder = await temporaryFolder("vouch-recipes");
  stack.defer(() => folder.remove());
  const { modules, shop } = await writeRecipes(folder.path, server.url);
  ({ handled } = await import(shop));
  const debezium = RECIPES.find((code) => code.includes("source.lsn"))!;
  const switched = debezium.replace("    return `", (rest) => SWITCH_OF_IDS + rest);
  for (const [topic, code] of Object.entries({ copied: debezium, switched })) {
    modules.push(`${folder.path}/${topic}.ts`);
    writeFileSync(modules.at(-1)!, code.replace("shop.public.customers", topic));
  }
  const types = await loadTaskModules(modules);
  cell = stack.use(await EmbeddedCell.open());
  for (const { topic } of types) await cell.produce(topic, []);
  node = await cell.start(types, { doubtIntervalMs: 50 });
});

afterAll(() => stack.disposeAsync());

/** What the handler got, by task id. */
function handledIn(topic: string): Record<string, unknown> {
  const runs = handled.filter(([reference]) => reference.startsWith(`${topic}/`));
  expect(new Set(runs.map(([reference]) => reference)).size).toBe(runs.length);
  return Object.fromEntries(runs.map(([reference, what]) => [reference.slice(topic.length + 1), what]));
}

async function run(topic: string, records: readonly OutgoingRecord[]) {
  await cell.produce(topic, records);
  await committed(cell, topic, records.length);
  expect(await errorsIn(cell, `${topic}.parked`)).toEqual([]);
  return { ran: handledIn(topic), dead: await errorsIn(cell, `${topic}.dead`) };
}

test("each recipe has a test", () => {
  const tests = readFileSync(import.meta.path, "utf8");
  for (const code of RECIPES) expect(tests).toContain(/topic: ("[^"]+")/.exec(code)![1]!);
});

test.concurrent("a schema transforms a valid payload, and names the field of an invalid one", async () => {
  const payment = (id: string, cents: unknown): OutgoingRecord => ({
    headers: { "task-id": id },
    value: JSON.stringify({ account: "ann", cents, due: "2027-01-31" }),
  });
  expect(await run("payments", [payment("a", 500), payment("b", "5")])).toEqual({
    ran: { a: "500 for ann in 2027" },
    dead: [expect.stringMatching(/^InvalidRecord: its payload does not fit the schema: payload\.cents: .*number/)],
  });
});

test.concurrent("of several event types, two run once, and the others need no id", async () => {
  const paid = { type: "paid", order: "o-1", cents: 5 };
  const events = [{ type: "created", order: "o-1" }, paid, { type: "ping" }, paid];
  const records = [...events, { type: "cancelled", order: "o-1", why: "late" }].map((each) => ({
    value: JSON.stringify(each),
  }));
  expect(await run("order-events", [...records, { key: "o-1", value: null }])).toEqual({
    ran: { "paid:o-1": 5, "cancelled:o-1": "late" },
    dead: [],
  });
});

test.concurrent("a tombstone can be a task", async () => {
  const { ran, dead } = await run("profiles", [
    { key: "ann", value: "{}" },
    { key: "ann", value: null },
  ]);
  expect([new Set(Object.values(ran)), dead]).toEqual([new Set(["update ann", "delete ann"]), []]);
});

test.concurrent("Debezium's changes run once, also of two rows whose keys are equal as numbers", async () => {
  const [first, second] = ["9007199254740992", "9007199254740993"];
  const records = [
    change("r", "1", 100),
    change("c", first, 200),
    change("c", second, 200),
    change("c", second, 200, 1_766_000_099_000),
    change("d", second, 300),
    { key: `{"id":${second}}`, value: null },
  ];
  expect(await run("shop.public.customers", records)).toEqual({
    ran: {
      [`200:c:{"id":${first}}`]: { op: "c", row: { id: BigInt(first), email: "ann@example.com" } },
      [`200:c:{"id":${second}}`]: { op: "c", row: { id: BigInt(second), email: "ann@example.com" } },
      [`300:d:{"id":${second}}`]: { op: "d", row: { id: BigInt(second), email: null } },
    },
    dead: [],
  });
});

/** The 60 rows of one COPY, with the key (tenant, id). */
function copyAt(lsn: number): OutgoingRecord[] {
  const keys = Array.from({ length: 60 }, (_, i) => ({ tenant: `t${Math.floor(i / 3)}`, id: i % 3 }));
  return keys.map((key) => ({ ...change("c", String(key.id), lsn), key: JSON.stringify(key) }));
}

test.concurrent("the 60 rows of a COPY run once, and a row without a key is dead instead of a duplicate", async () => {
  const { ran, dead } = await run("copied", [...copyAt(200), ...copyAt(200), { ...change("c", "1", 300), key: null }]);
  expect([Object.keys(ran).length, dead]).toEqual([60, [expect.stringContaining("needs a primary key")]]);
});

test.concurrent("after a switch of Debezium's ids, an earlier event keeps its id, and later ones all run", async () => {
  const { ran } = await run("switched", [change("c", "7", 24_023_127), ...copyAt(24_023_128)]);
  expect(Object.keys(ran)).toHaveLength(61);
  expect(Object.keys(ran)).toContain("24023127:c:7");
});

test.concurrent("Debezium's outbox events run once, as a text and as an object", async () => {
  const [a, b] = ["4d47e190-0402-4048-bc2c-89dd54340001", "4d47e190-0402-4048-bc2c-89dd54340002"];
  const asText = outboxEvent(a, JSON.stringify('{"order": 9007199254740993}'));
  expect(await run("outbox.event.order", [asText, outboxEvent(b, '{"order":8}'), asText])).toEqual({
    ran: { [a]: { order: 9007199254740993n }, [b]: { order: 8 } },
    dead: [],
  });
});

test.concurrent("CloudEvents run once for each source and id, in both modes", async () => {
  const records = [
    binaryEvent("/shop", "1", { n: 0 }, "com.example.order.created"),
    binaryEvent("/shop", "1", { n: 1 }),
    structuredEvent("/shop", "1", { n: 1 }),
    structuredEvent("/till", "1", { n: 2 }),
    structuredEvent("/till", undefined, { n: 3 }),
  ];
  expect(await run("events", records)).toEqual({
    ran: { "/shop 1": { n: 1 }, "/till 1": { n: 2 } },
    dead: ["InvalidRecord: taskId threw: the event has no id"],
  });
});

test.concurrent("Connect's envelope is unwrapped before the schema", async () => {
  const values = [
    '{"id":7,"cents":1}',
    '{"id":9007199254740993,"cents":2}',
    '{"id":7,"cents":1}',
    '{"id":8,"cents":null}',
  ];
  expect(await run("invoices", [...values.map((each) => ({ value: envelope(each) })), { value: null }])).toEqual({
    ran: { 7: { id: 7n, cents: 1 }, "9007199254740993": { id: 9007199254740993n, cents: 2 } },
    dead: [expect.stringContaining("does not fit the schema: payload.cents: ")],
  });
});

test.concurrent("a task waits while its schema registry is down, and is dead only if its record is wrong", async () => {
  const body = [6, ...Buffer.from("ann"), 2, ...avroLong(1_766_000_000_142_317_209n), ...avroLong(3n)];
  const shipment = (id: string, value: Uint8Array): OutgoingRecord => ({ headers: { "task-id": id }, value });
  const { port } = server;
  await server.stop();
  await cell.produce("shipments", [shipment("a", wireFormat(1, body))]);
  const failures = () => cell.logged.filter(({ message }) => message!.startsWith("a payload cannot be decoded yet"));
  await until(() => failures().length > 0);
  registry.state = "busy";
  server = await serveRegistry(port);
  await until(() => failures().some(({ error }) => error!.includes("502")));
  registry.state = "up";
  await cell.produce("shipments", [
    shipment("b", wireFormat(2, body)),
    shipment("unknown", wireFormat(9, body)),
    shipment("cut", wireFormat(1, body.slice(0, 3))),
    shipment("json", Buffer.from('{"to":"ann"}')),
  ]);
  await committed(cell, "shipments", 5);
  // A record that could not be decoded at once is committed before its task ends.
  await until(() => Object.keys(handledIn("shipments")).length >= 2);
  await until(async () => (await errorsIn(cell, "shipments.dead")).length >= 3, { everyMs: 25 });
  const payload = { to: "ann", ts_ns: 1_766_000_000_142_317_209n, parcels: 3n };
  expect(handledIn("shipments")).toEqual({ a: payload, b: payload });
  expect(await errorsIn(cell, "shipments.dead")).toEqual([
    expect.stringContaining("Schema not found"),
    expect.stringContaining("magic byte"),
    expect.stringContaining("truncated buffer"),
  ]);
});

test("100 tasks wait while a gateway answers 404 for 5 s, and only the registry's own 404 is final", async () => {
  const body = [6, ...Buffer.from("ann"), 2, ...avroLong(1n), ...avroLong(3n)];
  const shipment = (id: string, schema: number) => ({ headers: { "task-id": id }, value: wireFormat(schema, body) });
  const ran = () => Object.keys(handledIn("shipments")).filter((id) => id.startsWith("late-"));
  const deadBefore = await errorsIn(cell, "shipments.dead");
  const dead = async () => (await errorsIn(cell, "shipments.dead")).filter((error) => !deadBefore.includes(error));
  const askedBefore = registry.asked;
  registry.state = "unrouted";
  await cell.produce(
    "shipments",
    Array.from({ length: 100 }, (_, i) => shipment(`late-${i}`, 3)),
  );
  await Promise.all([Bun.sleep(5_000), until(() => registry.asked > askedBefore)]);
  expect([ran(), await dead()]).toEqual([[], []]);
  registry.state = "up";
  await cell.produce("shipments", [shipment("numbered", 8)]);
  await until(async () => ran().length === 100 && (await dead()).length > 0, { everyMs: 25 });
  expect(await dead()).toEqual([expect.stringContaining("Schema 8 not found")]);
});

test.skipIf(process.versions["bun"] === undefined)("the recipes have no type errors [long]", async () => {
  const folder = await temporaryFolder("vouch-recipe-types");
  stack.defer(() => folder.remove());
  const { modules } = await writeRecipes(folder.path, "");
  await Bun.write(
    `${folder.path}/tsconfig.json`,
    JSON.stringify({ extends: `${ROOT}/tsconfig.json`, include: ["*.ts"] }),
  );
  const check = Bun.spawn([process.execPath, "check", "--no-script", ...modules], { cwd: folder.path, stderr: "pipe" });
  const output = (await check.stdout.text()) + (await check.stderr.text());
  expect(await check.exited, output).toBe(0);
});

test("no recipe has caused a hint", () => {
  expect(node.status()!.core.tasksDropped.filtered).toBeGreaterThan(0);
  expect(cell.logged.filter(({ message }) => message!.includes("docs/tasks/payloads.md"))).toEqual([]);
});

alsoInNodejs(import.meta.path, "none");
