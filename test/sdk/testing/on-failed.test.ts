/** What `onFailed` gets, and how its calls run, in a test cell. test/node/lifecycle/on-failed.test.ts has deploys and reruns. */
import { expect, test } from "bun:test";
import { createServer } from "node:http";
import { z } from "zod";
import { createHandler } from "../../../src/sdk/http/index.ts";
import {
  batched,
  defineTasks,
  FailedForGood,
  httpTasks,
  NothingHappened,
  OutcomeUnknown,
  type TaskFailure,
} from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { listen, SILENT } from "../postgres/support.ts";

const OPTIONS = { timeoutMs: 60_000 };
const DYING = {
  topic: "orders",
  onUnknown: "park",
  onError: "retry",
  execute: () => Promise.reject(new FailedForGood("sold out")),
} as const;

test("a dead, a refused, a parked and a conflicting task each get a call, and an executed one gets none", async () => {
  const seen: unknown[] = [];
  const orders = defineTasks({
    topic: "orders",
    onUnknown: "park",
    onError: "retry",
    schema: z.object({ count: z.coerce.number() }),
    execute({ payload }) {
      if (payload.count === 0) throw new RangeError("no items");
    },
    onFailed: ({ id, key, payload, outcome, error }) =>
      void seen.push([id, key?.toString(), payload?.count, outcome, String(error)]),
  });
  await using cell = await startTestCell(orders, OPTIONS);
  await cell.run("orders", { count: 1 }, { id: "good" });
  await cell.run("orders", { count: "0" }, { id: "dead", key: "anna" });
  await cell.run("orders", { count: "many" }, { id: "refused" });
  await cell.run("orders", { count: 2 }, { id: "lost", lose: "answer" });
  await cell.run("orders", { count: 3 }, { id: "good" });
  expect(seen).toEqual([
    ["dead", "anna", 0, "dead", "RangeError: no items"],
    ["refused", undefined, undefined, "dead", expect.stringMatching(/^InvalidRecord: .*schema: payload.count/)],
    ["lost", undefined, 2, "parked", expect.stringContaining("lost the answer")],
    ["good", undefined, 3, "parked", "Conflict: its task id was executed with another payload"],
  ]);
});

test('"close" closes a dead and an invalid task, and warns of one that may have had its effect', async () => {
  const warnings: string[] = [];
  const logger = {
    ...SILENT,
    warn: (text: string) => {
      if (text.includes('"close"')) warnings.push(text);
    },
  };
  const onFailed = async ({ id }: TaskFailure) => (id === "kept" ? new Response() : "close");
  const mails = { ...DYING, topic: "mails", onUnknown: "execute", onFailed } as const;
  await using cell = await startTestCell([{ ...DYING, onFailed }, mails], { ...OPTIONS, logger });
  const outcomes = [
    await cell.run("orders", {}),
    await cell.run("orders", Buffer.from("{")),
    await cell.run("orders", {}, { id: "kept" }),
    await cell.run("orders", {}, { lose: "request" }),
    await cell.run("mails", {}, { lose: "request" }),
  ];
  expect(outcomes.map(({ result, closed }) => [result, closed])).toEqual([
    ["dead", true],
    ["dead", true],
    ["dead", undefined],
    ["parked", undefined],
    ["dead", undefined],
  ]);
  expect(warnings[0]).toContain("stays open, because it may have had its effect");
});

test('"closed" closes nothing, and the warning names the right word', async () => {
  const warnings: string[] = [];
  const logger = { ...SILENT, warn: (text: string) => void warnings.push(text) };
  await using cell = await startTestCell([{ ...DYING, onFailed: () => "closed" }], { ...OPTIONS, logger });
  expect((await cell.run("orders", {})).closed).toBeUndefined();
  expect(warnings).toContainEqual(expect.stringContaining('expected "close", got "closed"'));
});

test('"close" works beside httpTasks and batched, and settle waits for it', async () => {
  const onFailed = () => "close";
  const schema = z.string();
  const pdfs = httpTasks({ topic: "pdfs", onUnknown: "park", execute: "http://127.0.0.1:1", schema, onFailed });
  const orders = defineTasks({ ...DYING, execute: batched(DYING.execute), onFailed });
  await using cell = await startTestCell([pdfs, orders], OPTIONS);
  await cell.send("pdfs", 7 as never);
  await cell.send("orders", {});
  const closed = (await cell.settle()).filter((outcome) => outcome.closed);
  expect(closed.map(({ topic }) => topic).sort()).toEqual(["orders", "pdfs"]);
});

test("the error has its innermost cause, as on a node", async () => {
  const seen: unknown[] = [];
  const cause = new Error("no stock", { cause: new RangeError("0 left") });
  const orders = defineTasks({
    ...DYING,
    execute: () => Promise.reject(new FailedForGood("sold out", { cause })),
    onFailed: ({ error }) => void seen.push(error.message, error.cause),
  });
  await using cell = await startTestCell(orders, OPTIONS);
  await cell.run("orders", {});
  expect(seen).toEqual(["sold out: no stock: 0 left", "RangeError: 0 left"]);
});

test("a call is retried for an hour although its task is not, and its own failure calls no handler", async () => {
  const attempts: number[] = [];
  const orders = defineTasks({
    ...DYING,
    retry: { attempts: 1, delaysMs: [] },
    onFailed(_, { attempt }) {
      attempts.push(attempt);
      throw new Error("a bug");
    },
  });
  await using cell = await startTestCell(orders, OPTIONS);
  await cell.send("orders", 1);
  const ends = await cell.settle();
  expect(ends).toMatchObject([
    { topic: "orders", result: "dead" },
    { topic: "orders.dead", result: "dead", error: { message: "a bug" } },
  ]);
  expect(attempts).toEqual([1, 2, 3, 4, 5]);
  expect(ends[1]!.elapsedMs).toBeWithin(3_600_000, 5_400_000);
});

test("topics with one dead-letter topic each get their own failures and app, and can send follow-ups [long]", async () => {
  const mails: unknown[] = [];
  const shared = { ...DYING, deadTopic: "failures", parkedTopic: "failures" };
  const reporting = (topic: string) =>
    defineTasks({
      ...shared,
      topic,
      setup: () => `app of ${topic}`,
      onFailed: ({ payload, outcome }, { app, send }) => send("mails", [app, payload, outcome]),
    });
  const mailing = defineTasks({
    topic: "mails",
    onUnknown: "park",
    onError: "retry",
    execute: ({ payload }) => void mails.push(payload),
  });
  await using cell = await startTestCell([shared, reporting("a"), reporting("b"), mailing], OPTIONS);
  await cell.run("orders", 0);
  await cell.run("a", 1);
  await cell.run("b", 2, { lose: "request" });
  await cell.settle();
  expect(mails).toEqual([
    ["app of a", 1, "dead"],
    ["app of b", 2, "parked"],
  ]);
});

test("a call waits for the server that decode needs, and comes without the payload if that stays down", async () => {
  const payloads: unknown[] = [];
  let refusals = 0;
  const orders = defineTasks<number>({
    ...DYING,
    decode({ headers }) {
      if (refusals-- > 0) throw new NothingHappened("the registry is down");
      return Number(headers["task-id"]);
    },
    execute({ payload }) {
      refusals = payload;
      return DYING.execute();
    },
    onFailed: ({ payload }) => void payloads.push(payload),
  });
  await using cell = await startTestCell(orders, OPTIONS);
  for (const id of ["2", "1000"]) await cell.run("orders", 0, { id });
  expect(payloads).toEqual([2, undefined]);
});

test("each failed task of a batch gets a call of its own [long]", async () => {
  const payloads: unknown[] = [];
  const orders = defineTasks<number>({
    ...DYING,
    execute: batched(
      (tasks) =>
        Promise.allSettled(tasks.map(async ({ payload }) => (payload % 2 === 0 ? DYING.execute() : undefined))),
      { size: 4, waitMs: 50 },
    ),
    onFailed: ({ payload }) => void payloads.push(payload),
  });
  await using cell = await startTestCell(orders, OPTIONS);
  await cell.sendMany(
    "orders",
    [1, 2, 3, 4].map((payload) => ({ payload })),
  );
  await cell.settle();
  expect(payloads.map(String).sort()).toEqual(["2", "4"]);
});

test("over HTTP, the node's onFailed is called [long]", async () => {
  const inNode: TaskFailure[] = [];
  const handler = createHandler(DYING, { secret: "s", logger: SILENT });
  await using server = createServer((request, response) => void handler(request, response));
  const orders = httpTasks({
    ...DYING,
    execute: `http://127.0.0.1:${await listen(server)}`,
    headers: { authorization: "Bearer s" },
    onFailed: (failure) => void inNode.push(failure),
  });
  await using cell = await startTestCell(orders, OPTIONS);
  await cell.run("orders", { item: "tea" });
  expect((await cell.run("orders", Buffer.from("<tea/>"))).attempts).toBe(1);
  expect(inNode.map(({ payload }) => payload)).toEqual([{ item: "tea" }, undefined]);
  expect(inNode[0]!.error.message).toContain("sold out");
});

test("a follow-up is one for each task and outcome, apart from the handler's own, and one for each refused record [long]", async () => {
  const mails: string[] = [];
  const orders = defineTasks<string>({
    ...DYING,
    async execute({ payload }, { send }) {
      await send("mails", "handler");
      throw payload === "dies" ? new FailedForGood("sold out") : new OutcomeUnknown("no answer");
    },
    onFailed: ({ reason }, { send }) => send("mails", reason),
  });
  const mailing = defineTasks<string>({ ...DYING, topic: "mails", execute: ({ payload }) => void mails.push(payload) });
  await using cell = await startTestCell([orders, mailing], OPTIONS);
  for (const payload of [Buffer.from("{"), Buffer.from("{"), "dies", "dies", "is parked", "other", "other"])
    await cell.run("orders", payload, { id: "a" });
  await cell.settle();
  expect(mails).toEqual(["invalid", "invalid", "handler", "failed-for-good", "unknown", "conflict", "conflict"]);
});

test("a failure has headers that can be passed on, a reason beside its error's name, and no zero byte", async () => {
  const [failures, tenants]: [TaskFailure[], unknown[]] = [[], []];
  class Conflict extends Error {
    override name = "Conflict";
  }
  const orders = defineTasks({
    ...DYING,
    retry: { attempts: 1, delaysMs: [] },
    execute: () => Promise.reject(new Conflict("seat\0taken", { cause: new Error("row\0") })),
    async onFailed(failure, { send }) {
      failures.push(failure);
      await send("mails", 1, { headers: failure.headers });
    },
  });
  const mailing = defineTasks({
    ...DYING,
    topic: "mails",
    execute: ({ header }) => void tenants.push(header("tenant")),
  });
  await using cell = await startTestCell([orders, mailing], OPTIONS);
  await cell.send("orders", 1, { id: "a", headers: { tenant: "acme" }, runAt: Date.now() + 60_000 });
  await cell.settle();
  expect(failures).toMatchObject([{ reason: "attempts", error: { name: "Conflict" } }]);
  const { message, stack, cause } = failures[0]!.error;
  expect([message, tenants]).toEqual(["seat\ufffdtaken: row\ufffd", ["acme"]]);
  expect(`${stack} ${String(cause)}`).not.toContain("\0");
});
