import { describe, expect, test } from "bun:test";
import { createServer } from "node:http";
import { inspect } from "node:util";
import { runInNewContext } from "node:vm";
import axios, { type AxiosError } from "axios";
import { createHandler } from "../../../src/sdk/http/index.ts";
import { httpTasks, type TaskDefinition, type TaskLogger } from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { createLogger } from "../../../src/util/log.ts";
import { listen, run } from "../../sdk/postgres/support.ts";
import { Bench } from "./support.ts";

const BUDGET = 16_000;
const base = { topic: "orders", onUnknown: "park", onError: "retry" } as const;

async function failedRequest(): Promise<AxiosError> {
  using bank = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("no", { status: 402 }) });
  const options = { headers: { Authorization: "Bearer SECRET" }, proxy: false } as const;
  return await axios.post(bank.url.href, { card: "SECRET" }, options).catch((thrown) => thrown);
}

const error = await failedRequest();
const FAILED = "Request failed with status code 402";
const pdf = Buffer.alloc(10_000_000);
const rows = Array.from({ length: 100_000 }, (_, id) => ({ id, name: `row ${id}` }));
const cyclic: Record<string, unknown> = { name: "anna" };
cyclic["self"] = cyclic;

/** The line that a node writes. */
async function lineOf(message: unknown, details?: unknown): Promise<string> {
  let line = "";
  const logger = createLogger({ level: "info", plain: false, write: (text) => (line = text), now: () => 0 });
  await using bench = new Bench(
    { execute: (_, { log }) => log.error(message as string, details) },
    { log: (...call) => logger.log(...call) },
  );
  await bench.outcomes([0]);
  return line;
}

describe("an axios error is logged without its request", () => {
  test.each<[string, () => Parameters<typeof lineOf>]>([
    ["as a field", () => ["failed", { error }]],
    ["as the message", () => [error]],
    ["inside the message", () => [{ error }]],
    ["as the details", () => ["failed", error]],
    ["deep in lists", () => ["failed", { results: [{ reason: new Map([[1, new Set([error])]]) }] }]],
    ["from a toJSON", () => ["failed", { result: { toJSON: () => error } }]],
    ["inside a cause", () => ["failed", new Error("outer", { cause: { errors: [error] } })]],
    ["if its response is a cause", () => ["failed", new Error(FAILED, { cause: error.response })]],
    ["after a field that is too large", () => ["failed", { rows, error }]],
  ])("%s", async (_, given) => {
    const line = await lineOf(...given());
    expect([line.includes(FAILED), line.includes("SECRET")]).toEqual([true, false]);
    expect(JSON.parse(line).stack).toContain("    at ");
  });
});

test.each<[string, () => unknown]>([
  ["its response", () => ({ response: error.response })],
  ["its fields", () => Object.assign({}, error)],
  ["the result of its toJSON", () => error.toJSON()],
])("an axios error is logged through %s: the line has the status, and nothing of the request", async (_, details) => {
  const line = await lineOf("failed", details());
  expect([line.includes('"status":402'), line.includes("SECRET")]).toEqual([true, false]);
});

test("values that fit are whole, and one that cannot be written costs only its own field", async () => {
  const row = { at: new Date(0), cents: 5n, tags: [null, true, 1.5] };
  const details = {
    pdf,
    cyclic,
    files: [pdf.buffer, new Blob(["abc"])],
    twice: [row, row],
    user: { password: "SECRET", toJSON: () => "anna" },
    foreign: runInNewContext("new Error('of another realm')"),
    get broken() {
      throw new Error("closed");
    },
  };
  expect(JSON.parse(await lineOf("made", details))).toMatchObject({
    pdf: "10000000 bytes",
    cyclic: { name: "anna", self: "[circular]" },
    files: ["10000000 bytes", "3 bytes"],
    twice: Array(2).fill({ at: "1970-01-01T00:00:00.000Z", cents: "5", tags: [null, true, 1.5] }),
    user: "anna",
    foreign: "of another realm",
    broken: "not readable: closed",
  });
});

const endless = (): object => ({ toJSON: () => ({ left: endless(), right: endless() }) });

test.each<[string, () => unknown]>([
  ["100,000 rows", () => rows],
  ["100,000 fields", () => Object.fromEntries(rows.entries())],
  ["a sparse array", () => Array(1e9)],
  ["a tree without end", endless],
  ["many errors", () => Array(100_000).fill(error)],
  ["texts that need escapes", () => Array(100).fill('\u0085"🙂'.repeat(100_000))],
  ["a long name", () => ({ ["\0".repeat(1e6)]: 1 })],
])("a line with %s keeps its budget, its small fields and its task", async (_, make) => {
  const value = make();
  const { task, taskId } = JSON.parse(await lineOf("short"));
  for (const message of ["read", value]) {
    const line = await lineOf(message, { value, again: value, order: 7, taskId: undefined });
    expect(Buffer.byteLength(line)).toBeLessThanOrEqual(BUDGET);
    expect(JSON.parse(line)).toMatchObject({ order: 7, task, taskId });
  }
});

test.each<[string, (list: unknown) => unknown]>([
  ["a field", (list) => ({ list })],
  ["the details", (list) => list],
  ["an error's cause", (cause) => new Error("failed", { cause })],
])("ten times the rows in %s take no more reads", async (_, wrap) => {
  const reads = [0, 0];
  for (const [index, length] of [10_000, 100_000].entries()) {
    const list = new Proxy(rows.slice(0, length), { get: (...get) => (reads[index]!++, Reflect.get(...get)) });
    await lineOf("read", wrap(list));
  }
  expect(reads[1]).toBe(reads[0]!);
});

test("the keys of a huge object are listed once, until it loses one that was remembered", async () => {
  let listings = 0;
  const byId = new Proxy(Object.fromEntries(rows.slice(0, 5_000).entries()), {
    ownKeys: (target) => (listings++, Reflect.ownKeys(target)),
  });
  for (let n = 0; n < 3; n++) await lineOf("read", { byId });
  expect(listings).toBe(1);
  delete byId[0];
  await lineOf("read", { byId });
  expect(listings).toBe(2);
});

test.each<[string, (tasks: TaskDefinition, logger: TaskLogger) => Promise<void>]>([
  [
    "createHandler",
    async (tasks, logger) => {
      const handler = createHandler(tasks, { secret: "s", logger });
      await using server = createServer((...call) => void handler(...call));
      const execute = `http://127.0.0.1:${await listen(server)}/`;
      await run(httpTasks({ ...base, execute, headers: { authorization: "Bearer s" } }));
    },
  ],
  [
    "startTestCell",
    async (tasks, logger) => {
      await using cell = await startTestCell(tasks, { logger, timeoutMs: 60_000 });
      await cell.run("orders", {});
    },
  ],
])("the logger of %s gets the same copy, and no request of a thrown error", async (_, runWith) => {
  const calls: unknown[][] = [];
  const write = (...call: unknown[]): void => void calls.push(call);
  const execute: TaskDefinition["execute"] = (_task, { log }) => {
    log.info("made", { pdf, error });
    log.info("file", "a.csv");
    throw error;
  };
  await runWith({ ...base, onError: "unknown", execute }, { info: write, warn: write, error: write });
  expect(inspect(calls, { depth: 6 }).includes("SECRET")).toBe(false);
  expect(calls).toContainEqual(["made", { pdf: "10000000 bytes", error: FAILED, stack: expect.any(String) }]);
  expect(calls).toContainEqual(["file", "a.csv"]);
});
