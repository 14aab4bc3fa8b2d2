import { expect, test } from "bun:test";
import { z } from "zod";
import { createErrorFromCode } from "kafkajs/src/protocol/error";
import { VouchError } from "../../../src/util/errors.ts";
import type { SideTopicEffect } from "../../../src/node/handlers/runner.ts";
import { toWriteError } from "../../../src/backends/task-log/kafka/client/kafka-errors.ts";
import { Bench, headerTexts, PID, record } from "./support.ts";

function effect(offset: number, more: Partial<SideTopicEffect> = {}): SideTopicEffect {
  return {
    type: "side-topic-write",
    kind: "dead",
    partitionId: PID,
    offset,
    reason: "attempts-max",
    attempts: 5,
    conflict: null,
    ...more,
  };
}

const text = (bytes: Uint8Array | string | null | undefined): string | null =>
  bytes === null || bytes === undefined ? null : typeof bytes === "string" ? bytes : new TextDecoder().decode(bytes);

const bytes = (value: string): Uint8Array => new TextEncoder().encode(value);

const STACK = "__connect.errors.exception.stacktrace";

const connect = (offset: number): (readonly [string, string])[] => [
  ["__connect.errors.topic", "payments"],
  ["__connect.errors.partition", "3"],
  ["__connect.errors.offset", String(offset)],
];

test("a dead record is written as it was, and more headers say what happened", async () => {
  class CardRefused extends Error {}
  const own = [
    ["trace", bytes("1")],
    ["none", null],
    ["trace", bytes("2")],
  ] as const;
  const headers = { trace: bytes("2"), none: new Uint8Array() };
  await using bench = new Bench(
    {
      execute: () => {
        throw new CardRefused("no money");
      },
    },
    { record: (_pid, offset) => record(offset, "{}", { headers, headerList: () => own }) },
  );
  await bench.outcomes([6]);
  bench.runner.moveToSideTopic(effect(6));
  await bench.runner.idle();
  expect(bench.sideTopicResults).toEqual([{ offset: 6, acknowledged: true }]);
  const { topic, records } = bench.producer.sent[0]!;
  expect(topic).toBe("payments.dead");
  expect([text(records[0]!.key), text(records[0]!.value)]).toEqual(["k6", "{}"]);
  expect(records[0]).toMatchObject({ preferredPartition: 3, timestampMs: 1_700_000_000_006 });
  expect(headerTexts(records[0]!)).toEqual([
    ["trace", "1"],
    ["none", null],
    ["trace", "2"],
    ["vouch-task-id", "payments@one:3:6"],
    ["vouch-reason", "attempts-max"],
    ["vouch-attempts", "5"],
    ["vouch-origin", "payments:3:6"],
    ["vouch-error", "CardRefused: no money"],
    ["vouch-dedup-epoch", "0"],
    ["vouch-group", "vouch"],
    ["vouch-follow-ups", "by-task"],
    ...connect(6),
    ["__connect.errors.exception.class.name", "CardRefused"],
    ["__connect.errors.exception.message", "no money"],
    [STACK, expect.stringMatching(/^CardRefused: no money\n {4}at .*side-topic-writer\.test\.ts/)],
  ]);
});

test("a long message leaves room for the frames of a stack, and a dead letter that is too large goes without its stack", async () => {
  const execute = (): void => {
    throw new Error("x".repeat(100_000));
  };
  await using bench = new Bench({ execute });
  await bench.outcomes([1, 2]);
  const formatStack = (letter: Parameters<typeof headerTexts>[0]) => new Map(headerTexts(letter)).get(STACK);
  bench.producer.guard = async (_topic, records) => {
    if (records.some((letter) => text(letter.key) === "k2" && formatStack(letter) !== undefined))
      throw new VouchError("task-log", "too large");
  };
  for (const offset of [1, 2]) bench.runner.moveToSideTopic(effect(offset));
  await bench.runner.idle();
  expect(bench.sideTopicResults.map(({ acknowledged }) => acknowledged)).toEqual([true, true]);
  const [first, second] = bench.producer.sent.flatMap(({ records }) => records.map(formatStack));
  expect([first!.length <= 2_000, first!.includes("side-topic-writer.test.ts"), second]).toEqual([
    true,
    true,
    undefined,
  ]);
});

test("the dead letter of an invalid record has a stack only if the user's decode threw, and then that of decode", async () => {
  const stackFor = async (definition: ConstructorParameters<typeof Bench>[0], value: string) => {
    await using bench = new Bench(definition, { record: (_pid, offset) => record(offset, value) });
    await bench.outcomes([1]);
    bench.runner.moveToSideTopic(effect(1, { reason: "invalid" }));
    await bench.runner.idle();
    return new Map(headerTexts(bench.producer.sent[0]!.records[0]!)).get(STACK);
  };
  const decode = (): never => {
    throw new Error("no cents");
  };
  expect(await stackFor({ decode }, "{}")).toMatch(/^InvalidRecord: .*no cents\n {4}at .*side-topic-writer\.test\.ts/);
  expect(await stackFor({ schema: z.object({ cents: z.int() }) }, "{}")).toBeUndefined();
  expect(await stackFor({}, "{")).toBeUndefined();
});

test("the handler of a redriven dead letter does not see its stack", async () => {
  const headers = { "vouch-origin": bytes("payments:1:4"), [STACK]: bytes("old"), trace: bytes("1") };
  let seen: string[] = [];
  await using bench = new Bench(
    { execute: (task) => void (seen = Object.keys(task.headers)) },
    { record: (_pid, offset) => record(offset, "{}", { headers }) },
  );
  await bench.outcomes([1]);
  expect(seen).toEqual(["trace"]);
});

test("a redriven dead letter that fails again keeps its task id, and nothing else of its first failure", async () => {
  const headers = {
    "task-id": bytes("order-7"),
    "vouch-task-id": bytes("payments@one:1:4"),
    "vouch-origin": bytes("payments:1:4"),
    "Vouch-Error": bytes("old"),
    "vouch-timestamp": bytes("1"),
    "__connect.errors.exception.stacktrace": bytes("old"),
  };
  await using bench = new Bench({}, { record: (_pid, offset) => record(offset, null, { key: null, headers }) });
  bench.runner.moveToSideTopic(effect(1, { kind: "parked", reason: "poison" }));
  await bench.runner.idle();
  const { topic, records } = bench.producer.sent[0]!;
  expect(topic).toBe("payments.parked");
  expect(records[0]).toMatchObject({ key: null, value: null });
  expect(headerTexts(records[0]!)).toEqual([
    ["task-id", "order-7"],
    ["vouch-task-id", "payments@one:1:4"],
    ["vouch-reason", "poison"],
    ["vouch-attempts", "5"],
    ["vouch-origin", "payments:3:1"],
    ["vouch-dedup-epoch", "0"],
    ["vouch-group", "vouch"],
    ["vouch-follow-ups", "by-task"],
    ...connect(1),
  ]);
});

test("a record without a valid task id has none in its dead letter, so that a corrected definition can find it", async () => {
  await using bench = new Bench({ taskId: { header: "order" } });
  bench.runner.moveToSideTopic(effect(1, { reason: "invalid" }));
  await bench.runner.idle();
  expect(headerTexts(bench.producer.sent[0]!.records[0]!).map(([name]) => name)).not.toContain("vouch-task-id");
});

test("dead letters go to the topics that the definition names", async () => {
  await using bench = new Bench({ deadTopic: "company-dlq", parkedTopic: "company-review" });
  bench.runner.moveToSideTopic(effect(1));
  bench.runner.moveToSideTopic(effect(2, { kind: "parked" }));
  await bench.runner.idle();
  expect(bench.producer.sent.map(({ topic }) => topic)).toEqual(["company-dlq", "company-review"]);
  expect(bench.lines.map(({ message }) => message)).toEqual([
    "a task is dead: attempts-max; its record is in company-dlq",
    "a task is parked: attempts-max; its record is in company-review",
  ]);
});

test("a dead letter gets the present time if its topic deletes old records, or refuses the record's time", async () => {
  await using bench = new Bench({}, { topicsWithTimeRetention: new Set(["payments.dead"]) });
  bench.producer.guard = async (_topic, records) => {
    if (records.some(({ timestampMs }) => timestampMs === 1_700_000_000_002))
      throw new VouchError("task-log", "too old");
  };
  bench.runner.moveToSideTopic(effect(1));
  for (const offset of [2, 3]) bench.runner.moveToSideTopic(effect(offset, { kind: "parked" }));
  await bench.runner.idle();
  expect(bench.sideTopicResults.every(({ acknowledged }) => acknowledged)).toBe(true);
  const letters = bench.producer.sent.flatMap(({ topic, records }) => records.map((letter) => ({ topic, letter })));
  const times = letters.map(({ topic, letter }) => [
    topic,
    letter.timestampMs,
    headerTexts(letter).find(([name]) => name === "vouch-timestamp")?.[1],
  ]);
  expect(times).toContainEqual(["payments.dead", undefined, "1700000000001"]);
  expect(times).toContainEqual(["payments.parked", undefined, "1700000000002"]);
  expect(times).toContainEqual(["payments.parked", 1_700_000_000_003, undefined]);
});

test("records are written in batches of at most 200, one batch at a time", async () => {
  const gate = Promise.withResolvers<void>();
  await using bench = new Bench({});
  let writing = 0;
  let writingMost = 0;
  bench.producer.guard = async () => {
    writingMost = Math.max(writingMost, ++writing);
    await gate.promise;
    writing--;
  };
  for (let offset = 0; offset < 3; offset++) bench.runner.moveToSideTopic(effect(offset));
  await Bun.sleep(1);
  for (let offset = 3; offset < 504; offset++) bench.runner.moveToSideTopic(effect(offset));
  gate.resolve();
  await bench.runner.idle();
  expect(bench.producer.sent.map((sent) => sent.records.length)).toEqual([3, 200, 200, 101]);
  expect(writingMost).toBe(1);
  expect(bench.sideTopicResults.map((result) => result.offset)).toEqual(Array.from({ length: 504 }, (_, i) => i));
});

test("large records are written in smaller batches", async () => {
  const value = "v".repeat(300 * 1_024);
  await using bench = new Bench({}, { record: (_pid, offset) => record(offset, value) });
  for (let offset = 0; offset < 3; offset++) bench.runner.moveToSideTopic(effect(offset));
  await bench.runner.idle();
  expect(bench.producer.sent.map((sent) => sent.records.length)).toEqual([1, 1, 1]);
});

test("R23a: a failed write is not acknowledged, and can be tried again", async () => {
  await using bench = new Bench({});
  bench.producer.guard = async () => {
    throw new VouchError("unavailable", "no broker answers");
  };
  bench.runner.moveToSideTopic(effect(1));
  bench.runner.moveToSideTopic(effect(2));
  await bench.runner.idle();
  expect(bench.sideTopicResults).toEqual([
    { offset: 1, acknowledged: false },
    { offset: 2, acknowledged: false },
  ]);
  expect(bench.lines.map((line) => line.message)).toEqual(["could not write to payments.dead; it will be tried again"]);
  bench.producer.guard = async () => undefined;
  bench.runner.moveToSideTopic(effect(1));
  await bench.runner.idle();
  expect(bench.sideTopicResults.at(-1)).toEqual({ offset: 1, acknowledged: true });
});

test("a record that the log refuses does not delay the others", async () => {
  await using bench = new Bench({});
  bench.producer.guard = async (_topic, records) => {
    if (records.some((one) => text(one.key) === "k2")) throw new VouchError("task-log", "too large");
  };
  for (const offset of [1, 2, 3]) bench.runner.moveToSideTopic(effect(offset));
  await bench.runner.idle();
  expect(bench.sideTopicResults).toEqual([
    { offset: 1, acknowledged: true },
    { offset: 2, acknowledged: false },
    { offset: 3, acknowledged: true },
  ]);
});

test.each([
  ["UNKNOWN_TOPIC_OR_PARTITION", 3, [3]],
  ["TOPIC_AUTHORIZATION_FAILED", 29, [3]],
  ["MESSAGE_TOO_LARGE", 10, [3, 1, 1, 1, 1, 1, 1]],
  ["INVALID_TIMESTAMP", 32, [3, 1, 1, 1, 1, 1, 1]],
])("dead letters are written one by one only if the refusal can be about a record: %s", async (_, code, expected) => {
  await using bench = new Bench({});
  const sizes: number[] = [];
  bench.producer.guard = async (topic, records) => {
    sizes.push(records.length);
    throw toWriteError(topic, createErrorFromCode(code));
  };
  for (const offset of [1, 2, 3]) bench.runner.moveToSideTopic(effect(offset));
  await bench.runner.idle();
  expect(sizes).toEqual(expected);
  expect(bench.sideTopicResults.map(({ acknowledged }) => acknowledged)).toEqual([false, false, false]);
});

test("a task whose record is gone is not written and not acknowledged", async () => {
  await using bench = new Bench({}, { record: () => null });
  bench.runner.moveToSideTopic(effect(1));
  await bench.runner.idle();
  expect(bench.sideTopicResults).toEqual([{ offset: 1, acknowledged: false }]);
  expect(bench.producer.sent).toEqual([]);
});

test("a side topic that takes no records is reported, with the reason and for how long, until it takes records again", async () => {
  let now = 10_000;
  await using bench = new Bench({}, { now: () => now });
  const refuses = async (): Promise<void> => {
    throw new VouchError("task-log", "the record is too large; to do: raise max.message.bytes");
  };
  const write = async (): Promise<void> => {
    bench.runner.moveToSideTopic(effect(1));
    await bench.runner.idle();
  };
  const waits = "the partitions of these records cannot commit beyond them meanwhile";
  bench.producer.guard = refuses;
  await write();
  now += 2_000;
  await write();
  const trouble = bench.runner.writer.describeProblems();
  expect(trouble).toBe(
    `payments.dead takes no records, for 2 s; ${waits}: the record is too large; to do: raise max.message.bytes`,
  );
  now += 5_001; // after 5 s without a new try, the node has lost the partition
  expect(bench.runner.writer.describeProblems()).toBe("");
  await write();
  expect(bench.runner.writer.describeProblems()).toContain("for 7 s");
  expect(bench.lines.map(({ level, fields }) => [level, fields["alarm"]])).toEqual([
    ["error", "set-aside-refused"],
    ["warn", undefined],
    ["warn", undefined],
  ]);

  const answer = Promise.withResolvers<void>();
  bench.producer.guard = () => answer.promise;
  bench.runner.moveToSideTopic(effect(2, { kind: "parked" }));
  await Bun.sleep(0);
  now += 2_999;
  expect(bench.runner.writer.describeProblems()).not.toContain("parked");
  now += 1;
  expect(bench.runner.writer.describeProblems()).toContain(`payments.parked: no answer to a write for 3 s; ${waits}`);
  answer.resolve();
  await bench.runner.idle();
  await write();
  expect(bench.runner.writer.describeProblems()).toBe("");
  expect(bench.lines.map(({ message }) => message)).toContain("payments.dead takes records again");
});

test("a conflict is parked with both payload hashes and the record that was executed", async () => {
  const former = { "vouch-conflict-origin": new TextEncoder().encode("payments:1:1") };
  await using bench = new Bench({}, { record: (_pid, offset) => record(offset, "{}", { headers: former }) });
  const conflict = { partitionId: PID, offset: 7, payloadHi: 0xa, payloadLo: 0xb0000000, ownHi: 1, ownLo: 2 };
  bench.runner.moveToSideTopic(effect(1, { kind: "parked", reason: "conflict", conflict }));
  bench.runner.moveToSideTopic(effect(2, { kind: "parked", reason: "unknown" }));
  await bench.runner.idle();
  const [first, second] = bench.producer.sent[0]!.records;
  expect(Object.fromEntries(headerTexts(first!))).toMatchObject({
    "vouch-reason": "conflict",
    "vouch-payload-hash": "0000000100000002",
    "vouch-conflict-payload-hash": "0000000ab0000000",
    "vouch-conflict-origin": "payments:3:7",
  });
  expect(headerTexts(second!).filter(([name]) => name.includes("conflict"))).toEqual([]);
  expect(bench.lines.map(({ message }) => message)).toEqual([
    "a task is parked: its task id was executed with another payload (payments:3:7), or may have been; its record is in payments.parked",
    "a task is parked: nobody can say whether it ran; its record is in payments.parked",
  ]);
});
