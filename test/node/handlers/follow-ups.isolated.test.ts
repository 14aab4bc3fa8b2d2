import { expect, test } from "bun:test";
import { defineTasks, NothingHappened, type TaskContext, type Task } from "../../../src/definitions.ts";
import { AttemptResult } from "../../../src/core/protocol/events.ts";
import type { RunnerOptions } from "../../../src/node/handlers/runner.ts";
import { TopicRefusedError, VouchError } from "../../../src/util/errors.ts";
import { OtelSdk } from "../../support/otel-sdk.ts";
import { Bench, headerTexts, PID, record } from "./support.ts";

type Handler = (task: Task<unknown>, context: TaskContext) => unknown;

const withHeaders = (headers: Record<string, string>, value = "1"): Partial<RunnerOptions> => ({
  record: (_, offset) =>
    record(offset, value, {
      headers: Object.fromEntries(Object.entries(headers).map(([name, text]) => [name, Buffer.from(text)])),
    }),
});
const ORDER = withHeaders({ "task-id": "order-1" });
const headersOf = ({ producer }: Bench) =>
  producer.sent.flatMap(({ records }) => records.map((each) => Object.fromEntries(headerTexts(each))));
const idsOf = (bench: Bench): string[] => headersOf(bench).map((headers) => headers["task-id"]!);
const refuse = (): Promise<void> => Promise.reject(new TopicRefusedError("topic mails does not exist"));

async function idsSentBy(execute: Handler, options = ORDER, offset = 0): Promise<string[]> {
  await using bench = new Bench({ execute }, options);
  expect(await bench.outcomes([offset])).toEqual([AttemptResult.success]);
  return idsOf(bench);
}

async function answerOf(bench: Bench): Promise<unknown> {
  bench.runner.check({ type: "check", partitionId: PID, offset: 0, epoch: 7, grantNumber: 1 } as never);
  await bench.runner.idle();
  return bench.checks.at(-1)?.answer;
}

const sendOne: Handler = (_, { send }) => send("mails", 1).then(() => undefined);

test("the id of a follow-up is the same in every release", async () => {
  const hash = new Bun.CryptoHasher("sha256").update('["vouch","payments","order-1",""]').digest("hex");
  expect(await idsSentBy(sendOne)).toEqual([`order-1~${hash.slice(0, 32)}`]);
});

test("named follow-ups keep their ids in another order, with other payloads, and from another record", async () => {
  const sendAll =
    (names: string[]): Handler =>
    async (_, { send }) => {
      await Promise.all(names.map((name) => send("mails", Math.random(), { name })));
    };
  const ids = await idsSentBy(sendAll(["anna", "ben"]));
  expect(new Set(ids).size).toBe(2);
  expect(await idsSentBy(sendAll(["ben", "anna"]), ORDER, 9)).toEqual(ids.toReversed());
});

test("other parents, also without an id or in another cell, have other follow-ups", async () => {
  const ids = await Promise.all([
    idsSentBy(sendOne),
    idsSentBy(sendOne, { ...ORDER, group: "other" }),
    idsSentBy(sendOne, withHeaders({}), 0),
    idsSentBy(sendOne, withHeaders({}), 1),
    idsSentBy(sendOne, withHeaders({}, "2"), 0),
  ]);
  expect(new Set(ids.flat()).size).toBe(5);
  expect(await idsSentBy(sendOne, withHeaders({}), 1)).toEqual(ids[3]);
});

test("a follow-up takes its parent's missing key, and a 64-bit integer as id, name or field", async () => {
  const execute: Handler = async ({ key, payload }, { send }) => {
    const { order } = payload as { order: bigint };
    await send("mails", { order }, { id: order, key });
    await send("mails", 1, { name: order });
    await send("bills", 1, { name: String(order) });
  };
  const ids = await idsSentBy(execute, withHeaders({}, '{"order":9007199254740993}'));
  expect(ids).toEqual(["9007199254740993", ids[2]!, ids[1]!]);
});

test("the ids of a chain differ and do not grow", async () => {
  const ids = ["order-1"];
  for (let step = 0; step < 20; step++)
    ids.push(...(await idsSentBy(sendOne, withHeaders({ "task-id": ids.at(-1)! }))));
  expect(new Set(ids).size).toBe(21);
  expect(ids.at(-1)).toMatch(/^order-1~[\da-f]{32}$/);
});

test("two sends to one topic without names put the run in doubt, and say what to do", async () => {
  const execute: Handler = (_, { send }) => Promise.all([send("mails", 1), send("bills", 1), send("mails", 2)]);
  await using bench = new Bench({ execute }, ORDER);
  expect(await bench.outcomes([0])).toEqual([AttemptResult.threw]);
  expect(bench.lines[0]!.fields["error"]).toContain(
    "a name of its own for each (the option name), got two without one",
  );
});

test.each<[string, Handler]>([
  ["a handler that is not async", (_, { send }) => void send("mails", 1)],
  ["an async handler", async (_, { send }) => void (await Bun.sleep(1), send("mails", 1))],
])("%s does not await its send: the run waits for it, through an outage, and fails with it", async (_, execute) => {
  await using bench = new Bench({ execute }, ORDER);
  let failures = 1;
  bench.producer.guard = async () =>
    failures-- > 0 ? Promise.reject(new VouchError("unavailable", "away")) : undefined;
  expect([await bench.outcomes([0]), idsOf(bench).length]).toEqual([[AttemptResult.success], 1]);
  bench.producer.guard = refuse;
  expect(await bench.outcomes([1])).toEqual([AttemptResult.threw]);
});

test.each<[string, AttemptResult, Handler]>([
  ["throws", AttemptResult.threw, sendOne],
  ["is caught", AttemptResult.threw, (_, { send }) => send("mails", 1).catch(() => undefined)],
  [
    "is replaced by another error",
    AttemptResult.threw,
    (_, { send }) => send("mails", 1).catch(() => Promise.reject(new Error("no receipt"))),
  ],
  [
    "is repeated with success",
    AttemptResult.success,
    (task, context) => context.send("mails", 1).catch(() => sendOne(task, context)),
  ],
  [
    "came before the effect",
    AttemptResult.failure,
    (_, { send }) => send("mails", 1).catch(() => Promise.reject(new NothingHappened())),
  ],
])("without a check, a failed send that %s ends the run with outcome %d", async (_, outcome, execute) => {
  await using bench = new Bench({ execute }, ORDER);
  bench.producer.guard = () => ((bench.producer.guard = async () => undefined), refuse());
  expect(await bench.outcomes([0])).toEqual([outcome]);
});

test("an abort ends a send that waits, and after an abort or the end nothing is sent", async () => {
  const errors: string[] = [];
  const note = (error: Error): void => void errors.push(error.message);
  let kept: TaskContext | undefined;
  const execute: Handler = async ({ offset }, context) => {
    kept = context;
    if (offset === 1) return;
    await context.send("mails", 1).catch(note);
    await context.send("bills", 1).catch(note);
  };
  await using bench = new Bench({ execute }, ORDER);
  bench.producer.guard = () => (bench.runner.abortAll("cut off"), new Promise(() => undefined));
  expect(await bench.outcomes([0])).toEqual([AttemptResult.unknown]);
  expect(await bench.outcomes([1])).toEqual([AttemptResult.success]);
  await kept!.send("late", 1).catch(note);
  expect(errors).toEqual(["cut off", "cut off", expect.stringContaining("after its run had ended")]);
  expect([idsOf(bench), bench.lines.at(-1)!.level]).toEqual([[], "error"]);
});

test("a check sends the handler's follow-up, and its answer counts only if that is stored", async () => {
  await using bench = new Bench(
    { check: (_, context: TaskContext) => (void context.send("mails", 1), "executed") },
    ORDER,
  );
  expect([await answerOf(bench), idsOf(bench)]).toEqual(["executed", await idsSentBy(sendOne)]);
  bench.producer.guard = refuse;
  expect(await answerOf(bench)).toBe("none");
});

test("without an SDK, a follow-up has the trace context of its parent", async () => {
  const traceparent = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;
  await using bench = new Bench({ execute: sendOne }, withHeaders({ traceparent, tracestate: "a=b" }));
  await bench.outcomes([0]);
  expect(headersOf(bench)).toMatchObject([{ traceparent, tracestate: "a=b" }]);
});

test("with an SDK, a follow-up has the trace context of the run that sent it", async () => {
  using sdk = new OtelSdk();
  await using bench = new Bench({ execute: sendOne }, ORDER);
  await bench.outcomes([0]);
  const { traceId, spanId } = sdk.spans[0]!.spanContext();
  expect(headersOf(bench)).toMatchObject([{ traceparent: `00-${traceId}-${spanId}-01` }]);
});

test("a follow-up to a topic with its own taskId has that id, and must have one", async () => {
  const ids: string[] = [];
  const payments = defineTasks({
    topic: "payments",
    onUnknown: "park",
    onError: "retry",
    execute: async ({ offset }, { send }) =>
      void ids.push((await send("receipts", 1, { key: offset ? undefined : "k" })).id),
  });
  await using bench = new Bench(
    [payments, { topic: "receipts", taskId: "key", onUnknown: "park", onError: "retry", execute() {} }],
    ORDER,
  );
  expect([await bench.outcomes([0, 1]), ids]).toEqual([[AttemptResult.success, AttemptResult.threw], ["k"]]);
});

test("a follow-up inherits its parent's headers without its id and time, and a new run-at is still refused", async () => {
  const parent = withHeaders({
    "Task-Id": "order-1",
    "run-at": "2020-01-01T00:00:00Z",
    "vouch-attempts": "2",
    tenant: "a",
  });
  const execute: Handler = ({ headers, key, offset }, { send }) =>
    send("mails", 1, { key, headers: offset === 0 ? headers : { ...headers, "run-at": "2099-01-01T00:00:00Z" } });
  await using bench = new Bench({ execute }, parent);
  expect(await bench.outcomes([0, 1])).toEqual([AttemptResult.success, AttemptResult.threw]);
  expect(headersOf(bench)).toEqual([{ "task-id": (await idsSentBy(sendOne))[0]!, tenant: "a" }]);
});

test("the parent's id may go to another topic, and to a record that the filter skips", async () => {
  const execute: Handler = ({ id, key, topic }, { send }) =>
    Promise.all([send("mails", 1, { id }), send(topic, 2, { key })]);
  await using bench = new Bench({ execute, taskId: "key", filter: ({ value }) => String(value) !== "2" });
  expect(await bench.outcomes([0])).toEqual([AttemptResult.success]);
});
