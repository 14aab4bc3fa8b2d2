/** A task with uncounted retries, whose failures used no attempt, travels through `<topic>.later` (R23d). */
import { expect, test } from "bun:test";
import { LATER_FROM, toPartitionId } from "../../../src/core/protocol/identity.ts";
import { rerunRecord } from "../../../src/tasks/records/decision.ts";
import { chooseDuePartition } from "../../../src/tasks/records/due-partitions.ts";
import { toDueRecord } from "../../../src/tasks/records/later.ts";
import type { SideTopicEffect } from "../../../src/node/handlers/runner.ts";
import { LaterTopics } from "../../../src/node/delay/later-topics.ts";
import { PartitionNames } from "../../../src/node/topics/partition-names.ts";
import { assignSticky, type GroupMember } from "../../../src/backends/task-log/sticky-assignment.ts";
import type { OutgoingRecord, TaskRecord } from "../../../src/backends/task-log/task-log.ts";
import { Bench, FakeProducer, headerTexts, PID, record } from "../handlers/support.ts";

const later = new LaterTopics({
  taskLog: { producer: () => new FakeProducer(), journal: () => expect.unreachable() },
  topics: [],
  names: new PartitionNames([{ topic: "payments", laterTopic: "payments.later" }]),
  clock: { nowMs: () => Date.now(), leadMs: () => 0 },
  group: "vouch",
  onFatal: () => undefined,
  log: () => undefined,
});

function stored(outgoing: OutgoingRecord, offset = 0): TaskRecord {
  const list = headerTexts(outgoing).map(([name, text]) => [name, Buffer.from(text ?? "")] as const);
  return record(offset, "{}", { headers: Object.fromEntries(list), headerList: () => list });
}

/** Returns what a node writes when it moves the record to a side topic, after a failure if `error` is given. */
async function writeToSideTopic(from: TaskRecord, more: Partial<SideTopicEffect>, error?: Error): Promise<TaskRecord> {
  await using bench = new Bench({ execute: () => Promise.reject(error) }, { record: () => from });
  if (error !== undefined) await bench.outcomes([from.offset]);
  const effect = { type: "side-topic-write", kind: "later", reason: "later", attempts: 0, conflict: null } as const;
  bench.runner.moveToSideTopic({ ...effect, partitionId: PID, offset: from.offset, ...more });
  await bench.runner.idle();
  return stored(bench.producer.sent[0]!.records[0]!);
}

const dueOf = (waiting: TaskRecord): TaskRecord =>
  later.restoreRecords(toPartitionId(0, LATER_FROM + 1), [stored(toDueRecord(waiting, 1), 40)])[0]!;
const waitOf = (due: TaskRecord) => later.computeWaits([due])?.get(due.offset);
const namesOf = (letter: TaskRecord): string[] => letter.headerList!().map(([name]) => name);
const UNCOUNTED = { uncountedRetries: { count: 3, agoMs: 60_000 } };

test("a due record brings back the count of its uncounted retries and the time of the first", async () => {
  const beganMs = Date.now();
  const waiting = await writeToSideTopic(record(7), { ...UNCOUNTED, attempts: 2, waitMs: 1_000 });
  await Bun.sleep(20);
  const wait = waitOf(dueOf(waiting))!;
  expect(wait).toMatchObject({ attempts: 2, ms: 0, uncountedRetries: { count: 3 } });
  expect(wait.uncountedRetries!.agoMs).toBeWithin(60_015, 60_001 + Date.now() - beganMs);
});

test("a record without uncounted retries brings back none", async () => {
  expect(waitOf(dueOf(await writeToSideTopic(record(7), { attempts: 1 })))).toStrictEqual({ attempts: 1, ms: 0 });
});

test("the headers of uncounted retries do not pile up over moves, and no dead letter has them", async () => {
  const first = await writeToSideTopic(record(7), UNCOUNTED);
  const second = await writeToSideTopic(dueOf(first), { uncountedRetries: { count: 4, agoMs: 0 } });
  expect(namesOf(second)).toEqual(namesOf(first));
  expect(waitOf(dueOf(second))?.uncountedRetries?.count).toBe(4);
  for (const kind of ["dead", "parked"] as const) {
    const letter = await writeToSideTopic(dueOf(second), { kind, ...UNCOUNTED });
    expect(namesOf(letter).filter((name) => /excuse|turn/.test(name))).toEqual([]);
  }
});

test("a producer's headers of these names do not count", async () => {
  const headers = { "Vouch-Excuses": "9", "vouch-excused-since": "2020-01-01T00:00:00Z", "vouch-turn": "1" };
  const produced = stored({ value: "", headers: { ...headers, "run-at": "2020-01-01T00:00:00Z" } }, 9);
  expect(waitOf(produced)).toStrictEqual({ attempts: 0, ms: 0 });
  expect(waitOf(dueOf(await writeToSideTopic(produced, {})))).toStrictEqual({ attempts: 0, ms: 0 });
  const plain = await writeToSideTopic(record(9), UNCOUNTED);
  expect(chooseDuePartition(await writeToSideTopic(produced, UNCOUNTED), 3)).toBe(chooseDuePartition(plain, 3));
});

test.each([
  ["vouch-excuses", "many", undefined],
  ["vouch-excuses", "-1", undefined],
  ["vouch-excused-since", "", undefined],
  ["vouch-excused-since", "2999-01-01T00:00:00Z", { count: 3, agoMs: 0 }],
])("a due record with %s: %p has the uncounted retries %p", async (name, text, uncountedRetries) => {
  const { headers } = await writeToSideTopic(record(7), UNCOUNTED);
  expect(waitOf(dueOf(stored({ value: "", headers: { ...headers, [name]: text } })))?.uncountedRetries).toEqual(
    uncountedRetries,
  );
});

test("a task keeps its last error on a node where it has not failed", async () => {
  const errorsOf = (letter: TaskRecord): string[] =>
    letter.headerList!().flatMap(([name, text]) => (/vouch-error|exception/.test(name) ? String(text) : []));
  const stack = (error: string): string => expect.stringContaining(`${error}\n    at `);
  const first = await writeToSideTopic(record(7), UNCOUNTED, new RangeError("bank: down"));
  const parked = await writeToSideTopic(dueOf(await writeToSideTopic(dueOf(first), UNCOUNTED)), { kind: "parked" });
  expect(errorsOf(parked)).toEqual([
    "RangeError: bank: down",
    "RangeError",
    "bank: down",
    stack("RangeError: bank: down"),
  ]);
  expect(errorsOf(await writeToSideTopic(dueOf(first), UNCOUNTED, new Error("new")))).toEqual([
    "Error: new",
    "Error",
    "new",
    stack("Error: new"),
  ]);
});

/** The due partitions of a task that moves again and again. Every waiting record has the same offset. */
async function partitionsOf(moves: number, duePartitions: number, first = record(7)): Promise<number[]> {
  const partitions: number[] = [];
  for (let from = first; partitions.length < moves;) {
    const waiting = await writeToSideTopic(from, { uncountedRetries: { count: 3 + 3 * partitions.length, agoMs: 0 } });
    partitions.push(chooseDuePartition(waiting, duePartitions));
    from = dueOf(waiting);
  }
  return partitions;
}

test.each([1, 2, 3, 4, 6, 11, 32])(
  "a task with uncounted retries takes each of %d due partitions in turn",
  async (count) => {
    // Beyond three, the topic has one more, which is kept for decisions.
    const partitions = await partitionsOf(count, count > 3 ? count + 1 : count);
    expect(partitions.sort((a, b) => a - b)).toEqual(Array.from({ length: count }, (_, index) => index + 1));
  },
);

test.each([1, 2, 3, 4, 6, 12])("waiting records at every %d offsets are spread over 12 due partitions", (step) => {
  const chosen = Array.from({ length: 240 }, (_, i) => chooseDuePartition({ headers: {}, offset: i * step }, 13));
  for (let partition = 1; partition <= 12; partition++)
    expect(chosen.filter((each) => each === partition).length).toBeWithin(16, 25);
});

test("tasks that move together go to different due partitions", async () => {
  const firsts = await Promise.all([0, 1, 2].map((offset) => partitionsOf(1, 3, record(offset))));
  expect(new Set(firsts.flat()).size).toBe(3);
});

test.each([3, 5, 11, 31, 63])("with %d due partitions, no node gets a task five times in a row", async (count) => {
  const partitions = await partitionsOf(count + 4, count);
  const topics = ["a", "a.later", "b", "b.later", "c", "c.later"];
  const counts = new Map(topics.map((topic) => [topic, topic.endsWith(".later") ? 1 + count : 2]));
  for (const sizes of [[2], [3], [5], [1, 2], [1, 2, 3], [1, 2, 3, 4, 5], [5, 3], [3, 2, 3]]) {
    let owned: ReturnType<typeof assignSticky> = new Map();
    for (const [generation, size] of sizes.entries()) {
      const members = Array.from({ length: size }, (_, index): GroupMember => {
        return { memberId: `n${index}`, topics, generation, owned: owned.get(`n${index}`) ?? new Map() };
      });
      owned = assignSticky(members, counts);
    }
    for (const topic of ["a.later", "b.later", "c.later"]) {
      const owners = partitions.map((each) => [...owned.values()].findIndex((own) => own.get(topic)?.includes(each)));
      expect(owners.join(""), `${topic} after groups of ${sizes.join()}`).not.toMatch(/(\d)\1{4}/);
    }
  }
});

test("the rerun of a task that was parked before its time waits for that time", async () => {
  const rerunWaitMs = async (runAtMs: number): Promise<number> => {
    const produced = stored({ value: "{}", headers: { "task-id": "a", "run-at": String(runAtMs) } }, 9);
    const letter = await writeToSideTopic(produced, { kind: "parked", reason: "unknown" });
    const target = { taskId: "a", reason: "unknown", origin: "payments:0:9", checkedTo: 0 };
    const sender = { topic: "payments", partition: 1, group: "vouch", dedupEpoch: 0, by: "ann", didNotHappen: true };
    const { record: rerun } = rerunRecord(target, letter, sender);
    const fetched = { ...stored(rerun, 40), key: Buffer.from(rerun.key!) };
    return waitOf(later.restoreRecords(toPartitionId(0, LATER_FROM + 1), [fetched])[0]!)!.ms;
  };
  expect(await rerunWaitMs(Date.now() + 3_600_000)).toBeWithin(3_000_000, 3_600_001);
  expect(await rerunWaitMs(Date.now() - 1_000)).toBe(0);
});
