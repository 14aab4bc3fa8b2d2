/** How one `<topic>.later` moves its records, on a log that is compacted as Kafka does it. */
import { expect, test } from "bun:test";
import { TopicRefusedError, VouchError } from "../../../src/util/errors.ts";
import {
  buildTombstone,
  computeWaitingState,
  DueRecord,
  toWaitingRecord,
  WAITING_PARTITION,
} from "../../../src/tasks/records/later.ts";
import { buildDeadLetter } from "../../../src/tasks/records/dead-letter.ts";
import { SideTopicWriter } from "../../../src/node/handlers/side-topic-writer.ts";
import { LaterTopic, type LaterTopicOptions, type Ownership } from "../../../src/node/delay/later-topic.ts";
import { DelayedTasks } from "../../../src/node/delay/delayed-tasks.ts";
import { toHeaderList, type OutgoingRecord, type TaskRecord } from "../../../src/backends/task-log/task-log.ts";
import { sizeOf } from "../../../src/node/operations/lists/node-share.ts";
import { until } from "../../support/until.ts";

const bytesOf = (value: OutgoingRecord["value"] | undefined): Uint8Array | null =>
  typeof value === "string" ? new TextEncoder().encode(value) : (value ?? null);

const BATCH_HEADER_BYTES = 61;

/** A compacted log in memory. Like Kafka, it returns whole batches, and at least one. */
class CompactedLog {
  records: TaskRecord[] = [];
  end = 0;
  emptyReads = 0;
  leaderEpoch = 0;
  reads = 0;
  recordsRead = 0;
  bytesRead = 0;
  /** A response is held back until this resolves. */
  answered: Promise<void> = Promise.resolve();
  readonly #batchOf: number[] = [];

  append(...batch: readonly OutgoingRecord[]): void {
    const base = this.end;
    for (const { key, value, headers } of batch) {
      const list = toHeaderList(headers).map(([name, bytes]) => [name, bytesOf(bytes)!] as const);
      this.#batchOf[this.end] = base;
      const record = { offset: this.end++, key: bytesOf(key), value: bytesOf(value), timestampMs: 0 };
      this.records.push({ ...record, headers: Object.fromEntries(list), headerList: () => list });
    }
  }

  compact(): void {
    const newest = new Map(this.records.map(({ key, offset }) => [String(key), offset]));
    this.records = this.records.filter(({ key, offset }) => newest.get(String(key)) === offset);
  }

  truncate(end: number): void {
    this.records = this.records.filter(({ offset }) => offset < end);
    this.end = end;
  }

  async read(position: number, maxWaitMs: number, bytesMax = maxWaitMs === 0 ? 65_536 : Infinity) {
    this.reads++;
    const isEmpty = position >= this.end || (maxWaitMs === 0 && this.emptyReads-- > 0);
    const rest = isEmpty ? [] : this.records.filter(({ offset }) => offset >= this.#batchOf[position]!);
    const fetched: TaskRecord[] = [];
    let bytes = 0;
    for (const batch of Map.groupBy(rest, ({ offset }) => this.#batchOf[offset]).values()) {
      const size = batch.reduce((sum, record) => sum + sizeOf(record), BATCH_HEADER_BYTES);
      const fits = bytes === 0 || bytes + size <= bytesMax;
      bytes = fits ? bytes + size : Math.max(bytes, bytesMax); // the broker cuts the last batch off
      if (!fits) break;
      fetched.push(...batch);
    }
    this.bytesRead += bytes;
    this.recordsRead += fetched.length;
    const records = fetched.filter(({ offset }) => offset >= position);
    const next = (records.at(-1)?.offset ?? position - 1) + 1;
    const part = { records, next, logStart: 0, logEnd: this.end, leaderEpoch: this.leaderEpoch };
    await this.answered;
    if (records.length === 0) await Bun.sleep(Math.min(2, maxWaitMs));
    return part;
  }

  /** Resolves when the reader has had time to act on all that the log has now. */
  async looked(): Promise<void> {
    const enough = this.reads + 5;
    await until(() => this.reads >= enough);
  }
}

const ABOUT = {
  topic: "orders",
  partition: 0,
  taskId: "t",
  reason: "later",
  dedupEpoch: 0,
  group: "vouch",
  parked: null,
  keepsTime: true,
  error: null,
  conflict: null,
} as const;

function requeuedRecord(record: TaskRecord, attempts: number, dueInMs: number): OutgoingRecord {
  const copy = buildDeadLetter({ ...ABOUT, record, attempts });
  return toWaitingRecord(record, copy, { dueAtMs: Date.now() + dueInMs });
}

const firstAt = (offset: number): TaskRecord => ({
  offset,
  key: null,
  value: bytesOf("{}"),
  headers: {},
  timestampMs: 1,
});
const first = firstAt(7);

function ownership(generation: number, more: Partial<Ownership> = {}): Ownership {
  return { generation, topicId: "one", committed: null, commit: async () => ({ outcome: "committed" }), ...more };
}

function start(
  waiting: CompactedLog,
  send: (records: readonly OutgoingRecord[]) => void,
  nowMs = Date.now,
  earlyMoves?: LaterTopicOptions["earlyMoves"],
): LaterTopic {
  const topic = new LaterTopic({
    name: "orders.later",
    duePartitions: 3,
    group: "vouch",
    nowMs,
    earlyMoves,
    topic: {
      ends: async () => ({ logStart: 0, logEnd: 0 }),
      read: (position, maxWaitMs, bytesMax) => waiting.read(position, maxWaitMs, bytesMax),
      append: async () => 0,
      close: async () => undefined,
    },
    producer: { send: async (_, records) => send(records), close: async () => undefined },
    log: () => undefined,
  });
  topic.own(ownership(1));
  return topic;
}

test("only a task that waits for its run-at moves early, and only while all nodes wait for its time", async () => {
  const [waiting, due] = [new CompactedLog(), new CompactedLog()];
  const dueAtMs = 1_700_000_000_000;
  const delayed = { ...first, headers: { "run-at": bytesOf(String(dueAtMs))! } };
  const requeue = (record: TaskRecord, reason: "later" | "later-unclear"): OutgoingRecord =>
    toWaitingRecord(record, buildDeadLetter({ ...ABOUT, record, reason, attempts: 0 }), { dueAtMs });
  waiting.append(requeue(firstAt(1), "later"), requeue({ ...delayed, offset: 2 }, "later-unclear"));
  waiting.append(requeue(delayed, "later"));
  let nowMs = dueAtMs - 800;
  const earlyMoves = { areAllowed: false, record: () => undefined };
  const send = (records: readonly OutgoingRecord[]): void =>
    (records[0]!.partition === WAITING_PARTITION ? waiting : due).append(...records);
  const topic = start(waiting, send, () => nowMs, earlyMoves);
  const moved = async (): Promise<number[]> => {
    await waiting.looked();
    return due.records.map((record) => DueRecord.of(record, "orders", "vouch")!.origin.offset);
  };
  expect(await moved()).toEqual([]);
  earlyMoves.areAllowed = true;
  waiting.append(requeue(firstAt(3), "later"));
  expect(await moved()).toEqual([7]);

  // If it moves back, the tombstone of its first waiting record must not delete the new one.
  const back = { waitMs: 800, reason: "later", attempts: 0 } as Parameters<typeof computeWaitingState>[1];
  expect(computeWaitingState(DueRecord.of(due.records[0]!, "orders", "vouch")!, back, nowMs).dueAtMs).toBe(dueAtMs + 1);
  nowMs = dueAtMs;
  expect(await moved()).toEqual([7, 1, 2, 3]);
  await topic.close();
});

test("the late tombstone of a task's earlier requeued record does not delete its newer one", async () => {
  const [waiting, due] = [new CompactedLog(), new CompactedLog()];
  waiting.append(requeuedRecord(first, 1, 0));
  let refused = false;
  const topic = start(waiting, (records) => {
    const isWaiting = records[0]!.partition === WAITING_PARTITION;
    if (isWaiting && !refused) {
      // Meanwhile the task has run, has failed, and waits again.
      refused = true;
      waiting.append(requeuedRecord(DueRecord.of(due.records[0]!, "orders", "vouch")!, 2, 2_000));
      throw new Error("no leader");
    }
    for (const record of records) (isWaiting ? waiting : due).append(record);
  });
  await until(() => waiting.records.length === 3);
  waiting.compact();
  await until(() => due.records.length === 2);
  await topic.close();
  expect(topic.count).toBe(0);
});

test("Kafka refuses one due record: its neighbours move once, and the error reports it", async () => {
  const [waiting, due] = [new CompactedLog(), new CompactedLog()];
  for (const value of ["before", "refused", "behind"])
    waiting.append(requeuedRecord({ ...first, key: null, value: bytesOf(value) }, 1, 0));
  const textOf = ({ value }: Pick<OutgoingRecord, "value">): string => Buffer.from(value ?? "").toString();
  const topic = start(waiting, (records) => {
    if (records.map(textOf).includes("refused")) throw new VouchError("task-log", "too large");
    for (const record of records) (record.partition === WAITING_PARTITION ? waiting : due).append(record);
  });
  await until(() => topic.lastError !== "");
  await topic.close();
  expect(due.records.map(textOf)).toEqual(["before", "behind"]);
  expect([topic.count, topic.lastError]).toEqual([1, "1 tasks that are due in orders.later must wait: too large"]);
});

test("Kafka refuses the whole topic: the due records are not tried one by one, and move when it works", async () => {
  const [waiting, due] = [new CompactedLog(), new CompactedLog()];
  for (const offset of [1, 2, 3]) waiting.append(requeuedRecord(firstAt(offset), 1, 0));
  const sizes: number[] = [];
  const topic = start(waiting, (records) => {
    if (sizes.push(records.length) === 1) throw new TopicRefusedError("no right to write");
    for (const record of records) (record.partition === WAITING_PARTITION ? waiting : due).append(record);
  });
  await until(() => topic.lastError !== "" || due.records.length === 3);
  expect(topic.lastError).toBe("tasks that are due in orders.later must wait: no right to write");
  await until(() => due.records.length === 3);
  await topic.close();
  expect(sizes.slice(0, 2)).toEqual([3, 3]);
});

test("a broker leaves out a record that exists: the record moves later", async () => {
  const [waiting, due] = [new CompactedLog(), new CompactedLog()];
  waiting.append(requeuedRecord(first, 1, 0));
  waiting.emptyReads = 1;
  const topic = start(waiting, (records) => {
    for (const record of records) (record.partition === WAITING_PARTITION ? waiting : due).append(record);
  });
  await until(() => due.records.length === 1);
  await topic.close();
  expect(topic.lastError).toBe("");
});

const HOUR_MS = 3_600_000;

/** An owner whose clock the test moves. */
class Owner implements AsyncDisposable {
  readonly log = new CompactedLog();
  /** The offsets that the moved tasks had in their own topic. */
  readonly moved: number[] = [];
  readonly topic: LaterTopic;
  nowMs = Date.now();

  constructor() {
    const send = (records: readonly OutgoingRecord[]): void => {
      if (records[0]!.partition === WAITING_PARTITION) return this.log.append(...records);
      const due = new CompactedLog();
      due.append(...records);
      this.moved.push(...due.records.map((record) => DueRecord.of(record, "orders", "vouch")!.origin.offset));
    };
    this.topic = start(this.log, send, () => this.nowMs);
  }

  add(offsets: readonly number[], dueInMs = HOUR_MS): void {
    for (const offset of offsets) this.log.append(requeuedRecord(firstAt(offset), 1, dueInMs));
  }

  async passes(ms: number): Promise<void> {
    this.nowMs += ms;
    await this.log.looked();
  }

  async pause(): Promise<void> {
    await this.log.looked();
    this.topic.pause();
    await Bun.sleep(10);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.topic.close();
  }
}

test("a rebalance that leaves the partition with its owner reads no record again, and moves none meanwhile", async () => {
  await using owner = new Owner();
  owner.add([1, 2, 3]);
  await owner.pause();
  owner.topic.own(ownership(2));
  await owner.pause();
  expect([owner.log.recordsRead, owner.topic.count]).toEqual([3, 3]);
  owner.nowMs += 2 * HOUR_MS;
  await Bun.sleep(20);
  expect(owner.moved).toEqual([]);
  owner.topic.own(ownership(3));
  await owner.log.looked();
  expect(owner.moved).toEqual([1, 2, 3]);
});

test("another node owned the partition in between: what it moved does not move again, what came meanwhile does", async () => {
  await using owner = new Owner();
  owner.add([1, 2, 3]);
  await owner.log.looked();
  // The owner freezes while a response is on its way, which says that the log has nothing new.
  const frozen = Promise.withResolvers<void>();
  owner.log.answered = frozen.promise;
  const { reads } = owner.log;
  await until(() => owner.log.reads > reads);
  owner.topic.pause();
  owner.log.append(buildTombstone(owner.log.records[1]!.key!, WAITING_PARTITION, 1));
  owner.add([4]);
  owner.nowMs += 2 * HOUR_MS;
  owner.topic.own(ownership(3));
  frozen.resolve();
  await until(() => owner.topic.count === 0);
  expect(owner.moved).toEqual([1, 3, 4]);
});

test("compaction removed a task and its tombstone while the owner was away: the task does not move again", async () => {
  await using owner = new Owner();
  owner.add([1, 2, 3]);
  await owner.pause();
  owner.log.records.shift();
  owner.topic.own(ownership(5));
  await owner.passes(2 * HOUR_MS);
  await until(() => owner.topic.count === 0);
  expect(owner.moved).toEqual([2, 3]);
});

test.each([
  ["the owner missed a generation", ownership(3), 0],
  ["the topic has another id", ownership(2, { topicId: "two" }), 0],
  ["the partition has a new leader", ownership(2), 1],
])("other tasks have the offsets that were read, and %s: each moves at its own time", async (_, next, leaderEpoch) => {
  await using owner = new Owner();
  owner.add([1, 2, 3], 3 * HOUR_MS);
  await owner.pause();
  owner.log.truncate(1);
  owner.log.leaderEpoch = leaderEpoch;
  owner.add([4]);
  owner.add([5, 6], 5 * HOUR_MS);
  owner.topic.own(next);
  await owner.log.looked();
  await owner.passes(2 * HOUR_MS);
  expect(owner.moved).toEqual([4]);
  await owner.passes(2 * HOUR_MS);
  expect([owner.moved, owner.topic.count]).toEqual([[4, 1], 2]);
});

test("another task has the offset of a due one, and the loss went unnoticed: it does not move early", async () => {
  await using owner = new Owner();
  owner.add([1]);
  await owner.log.looked();
  owner.log.truncate(0);
  owner.add([2], 3 * HOUR_MS);
  await owner.passes(2 * HOUR_MS);
  expect([owner.moved, owner.topic.count]).toEqual([[], 1]);
});

test("the end of the log is committed once, and again if the commit failed", async () => {
  await using owner = new Owner();
  const commits: number[] = [];
  const commit: Ownership["commit"] = async (position) =>
    commits.push(position) === 1 ? { outcome: "unknown", reason: "no answer" } : { outcome: "committed" };
  owner.add([1, 2, 3]);
  owner.topic.own(ownership(2, { commit }));
  await until(() => commits.length === 2);
  await owner.log.looked();
  expect(commits).toEqual([3, 3]);
});

test.each([
  ["one at a time", 200],
  ["ten at a time", 20],
  ["all at once", 1],
])("tasks that become due in scattered order, %s, cost reads of at most 10 times their size", async (_, times) => {
  const TASKS = 200;
  await using owner = new Owner();
  const { log } = owner;
  const producer = {
    send: async (_: string, records: readonly OutgoingRecord[]) => log.append(...records),
    close: async () => undefined,
  };
  const writer = new SideTopicWriter(
    { producer, log: () => undefined, now: () => 0, record: (_, offset) => firstAt(offset) },
    () => undefined,
  );
  for (let offset = 0; offset < TASKS; offset++) {
    const waiting = { dueAtMs: owner.nowMs + 1_000 * (((offset * 149) % times) + 0.5) };
    writer.add({
      ...ABOUT,
      record: firstAt(offset),
      attempts: 0,
      kind: "later",
      waiting,
      target: "orders.later",
      partitionId: 0,
    });
  }
  await until(() => owner.topic.count === TASKS);
  const size = log.records.reduce((sum, record) => sum + sizeOf(record), 0);
  log.bytesRead = 0;
  for (let time = 1; time <= times; time++) {
    owner.nowMs += 1_000;
    while (owner.moved.length < (time * TASKS) / times) await Bun.sleep(1);
  }
  await log.looked();
  expect([owner.moved.length, new Set(owner.moved).size]).toEqual([TASKS, TASKS]);
  expect(log.bytesRead / size).toBeLessThanOrEqual(10);
});

test("waiting tasks take at most 20 bytes each, also while tasks come and go, and then free them", () => {
  const TASKS = 70_000;
  const waiting = new DelayedTasks();
  let most = 0;
  for (let offset = 0; offset < 3 * TASKS; offset++) {
    waiting.delete(offset - TASKS);
    waiting.add(offset, offset);
    most = Math.max(most, waiting.bytes);
  }
  expect(waiting.count).toBe(TASKS);
  expect(most / TASKS).toBeLessThanOrEqual(20);
  for (let offset = 2 * TASKS; offset < 3 * TASKS - 2; offset++) waiting.delete(offset);
  expect(waiting.due(3 * TASKS, 9)).toEqual([3 * TASKS - 2, 3 * TASKS - 1]);
  expect(waiting.bytes).toBeLessThan(100_000);
});
