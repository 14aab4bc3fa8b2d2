import { expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import type { CoreEvent, DeliveredBatch } from "../../../src/core/protocol/events.ts";
import { BatchHasher } from "../../../src/node/hashing/batch-hasher.ts";
import { Consumption } from "../../../src/node/consumer/consumption.ts";
import { PartitionNames } from "../../../src/node/topics/partition-names.ts";
import { hashedTopics } from "../../support/named-topics.ts";
import type { TopicIdentity } from "../../../src/node/topics/topic-identity.ts";
import type {
  Assignment,
  CommitOutcome,
  ConsumerHandlers,
  PartitionCommit,
  PartitionPosition,
  RecordBatch,
  TaskConsumer,
  TaskRecord,
} from "../../../src/backends/task-log/task-log.ts";
import { partialFake } from "../../support/typed.ts";

const hash = await loadKeyHash(1);

class FakeConsumer implements TaskConsumer {
  readonly calls: string[] = [];
  readonly commits: { generation: number; commits: readonly PartitionCommit[] }[] = [];
  handlers: ConsumerHandlers | null = null;
  outcome: CommitOutcome | Error = { outcome: "committed" };
  startError: Error | null = null;

  async start(handlers: ConsumerHandlers): Promise<void> {
    this.handlers = handlers;
    if (this.startError !== null) throw this.startError;
  }
  async commit(generation: number, commits: readonly PartitionCommit[]): Promise<CommitOutcome> {
    this.commits.push({ generation, commits });
    if (this.outcome instanceof Error) throw this.outcome;
    return this.outcome;
  }
  subscribe = (topics: readonly string[]) => void this.calls.push(`subscribe ${topics.join()}`);
  pause = (topic: string, partition: number) => void this.calls.push(`pause ${topic} ${partition}`);
  resume = (topic: string, partition: number) => void this.calls.push(`resume ${topic} ${partition}`);
  seek = (topic: string, partition: number, at: number) => void this.calls.push(`seek ${topic} ${partition} ${at}`);
  async stop(): Promise<void> {
    await this.handlers?.onRevoke();
    this.calls.push("stop");
  }
}

function record(offset: number): TaskRecord {
  return { offset, key: null, value: null, headers: {}, timestampMs: 0 };
}

function batch(generation: number, from: number, to: number, changes: Partial<RecordBatch> = {}): RecordBatch {
  const records = Array.from({ length: to - from }, (_, index) => record(from + index));
  return {
    topic: "orders",
    partition: 2,
    generation,
    fetchedFrom: from,
    nextPosition: to,
    leaderEpoch: 5,
    logEnd: 1_000,
    records,
    bytes: 0,
    ...changes,
  };
}

function make(identity?: TopicIdentity) {
  const consumers: FakeConsumer[] = [];
  const events: CoreEvent[] = [];
  const fatal: Error[] = [];
  const lines: string[] = [];
  const consumption = new Consumption({
    consumer: () => consumers[consumers.push(new FakeConsumer()) - 1]!,
    names: new PartitionNames(hashedTopics("orders")),
    hasher: new BatchHasher(hash, 0, [{ name: "orders", generation: 1, taskId: () => null }]),
    later: {
      own: () => undefined,
      pause: () => undefined,
      restoreRecords: (_, records) => records,
      computeWaits: () => undefined,
      findUrgent: () => undefined,
      deleteFinished: () => undefined,
    },
    post: (event) => events.push(event),
    onFatal: (error) => fatal.push(error),
    ...(identity === undefined ? {} : { identity }),
    log: (_level, message) => lines.push(message),
    recordBytesMax: 1_000,
  });
  consumption.subscribe(["orders"]);
  const handlers = (): ConsumerHandlers => consumers.at(-1)!.handlers!;
  const assign = async (
    generation: number,
    ownership: number,
    position: number,
  ): Promise<readonly PartitionPosition[]> => {
    const partition = { topic: "orders", partition: 2, committed: position, metadata: "m", logStart: 0, logEnd: 9 };
    const answer = handlers().onAssign({ generation, memberId: "m", partitions: [partition] });
    consumption.positions({
      type: "positions",
      partitions: [{ partitionId: 2, ownership, position, paused: false, known: { readTo: position, logEpoch: -1 } }],
    });
    return answer;
  };
  const delivered = (): DeliveredBatch[] =>
    events.flatMap((event) => (event.type === "delivered" ? [event.batch] : []));
  return { consumers, consumption, events, fatal, lines, handlers, assign, delivered };
}

async function joined(generation = 1, ownership = 1, position = 0) {
  const made = make();
  made.consumption.join();
  await made.assign(generation, ownership, position);
  return made;
}

test("R14: a revocation and an assignment end only after the core has answered", async () => {
  const { consumption, events, handlers, assign } = make();
  consumption.join();
  let through = false;
  const barrier = handlers()
    .onRevoke()
    .then(() => (through = true));
  await Bun.sleep(1);
  expect(events).toEqual([{ type: "revoked" }]);
  expect(through).toBe(false);
  consumption.revokeDone();
  await barrier;
  expect(await assign(4, 1, 7)).toEqual([
    { topic: "orders", partition: 2, position: 7, paused: false, known: { readTo: 7, logEpoch: -1 } },
  ]);
  expect(events.at(-1)).toEqual({
    type: "assigned",
    generation: 4,
    partitions: [{ partitionId: 2, committed: 7, metadata: "m", logStart: 0, logEnd: 9 }],
  });
  expect(consumption.joined).toBe(true);
});

test("E18: an assignment tells the core which topics were replaced and which partitions were added", async () => {
  const identity = partialFake<TopicIdentity>({
    check: (assignment: Assignment) =>
      assignment.generation === 4 ? null : Promise.resolve(new Map([["orders", "new id"]])),
    addedSince: (_topic: string, partition: number) => partition === 2,
    startOffsetOf: () => undefined,
    idOf: () => "an id",
  });
  const { consumption, events, handlers, assign } = make(identity);
  consumption.join();
  await assign(4, 1, 7);
  expect(events.at(-1)).toMatchObject({
    type: "assigned",
    partitions: [{ partitionId: 2, added: true, idPrefix: "orders@an id:" }],
  });
  const partition = { topic: "orders", partition: 2, committed: null, metadata: "", logStart: 0, logEnd: 9 };
  void handlers().onAssign({ generation: 5, memberId: "m", partitions: [partition] });
  await Bun.sleep(1);
  expect(events.at(-1)).toMatchObject({
    type: "assigned",
    partitions: [{ partitionId: 2, replaced: expect.stringContaining("(new id)") }],
  });
  handlers().onProblem("orders", 2, "replaced", "at work");
  expect(events.at(-1)).toMatchObject({ problem: "replaced", detail: expect.stringContaining("(at work)") });
});

test("R14: an assignment that is revoked while its topics are compared does not reach the core", async () => {
  const comparing = Promise.withResolvers<ReadonlyMap<string, string>>();
  const identity = partialFake<TopicIdentity>({
    check: () => comparing.promise,
    addedSince: () => false,
    startOffsetOf: () => undefined,
    idOf: () => "",
  });
  const { consumption, events, handlers } = make(identity);
  consumption.join();
  const partition = { topic: "orders", partition: 2, committed: null, metadata: "", logStart: 0, logEnd: 9 };
  const assigning = handlers().onAssign({ generation: 5, memberId: "m", partitions: [partition] });
  const revoking = handlers().onRevoke();
  consumption.revokeDone();
  await revoking;
  comparing.resolve(new Map());
  expect(await assigning).toEqual([]);
  expect(events.map(({ type }) => type)).toEqual(["revoked"]);
});

test("R14: a batch has the ownership number of its assignment, and a batch of an older assignment is discarded", async () => {
  const { consumption, handlers, assign, delivered } = await joined(4, 1, 0);
  handlers().onBatch(batch(4, 0, 3));
  consumption.revokeDone();
  handlers().onBatch(batch(4, 3, 6));
  await assign(5, 2, 3);
  handlers().onBatch(batch(4, 3, 6));
  handlers().onBatch(batch(5, 3, 5));
  expect(delivered().map(({ ownership, fetchedFrom }) => [ownership, fetchedFrom])).toEqual([
    [1, 0],
    [2, 3],
  ]);
  expect(consumption.staleBatches).toBe(2);
  expect(consumption.record(2, 4)?.offset).toBe(4);
  expect(consumption.record(2, 1)).toBeNull();
});

test("a large batch is split into events of at most 4,096 records without a gap", async () => {
  const { consumption, handlers, delivered } = await joined(1, 1, 10);
  const whole = batch(1, 10, 10_010, { nextPosition: 10_050 });
  handlers().onBatch({ ...whole, records: whole.records.filter(({ offset }) => offset !== 5_000) });
  const parts = delivered();
  expect(parts.map(({ offsets }) => offsets.length)).toEqual([4_096, 4_096, 1_807]);
  expect(parts[0]!.fetchedFrom).toBe(10);
  expect(parts.at(-1)!.nextPosition).toBe(10_050);
  for (const [index, part] of parts.entries()) {
    if (index > 0) expect(part.fetchedFrom).toBe(parts[index - 1]!.nextPosition);
    for (const offset of part.offsets) {
      expect(offset >= part.fetchedFrom && offset < part.nextPosition).toBe(true);
      expect(consumption.record(2, offset)?.offset).toBe(offset);
    }
  }
  expect(parts.reduce((sum, { offsets }) => sum + offsets.length, 0)).toBe(9_999);
});

test("a batch without records moves the position over a gap", async () => {
  const { consumption, handlers, delivered } = await joined();
  handlers().onBatch(batch(1, 0, 0, { nextPosition: 40 }));
  handlers().onBatch(batch(1, 40, 42));
  expect(delivered().map(({ fetchedFrom, nextPosition }) => [fetchedFrom, nextPosition])).toEqual([
    [0, 40],
    [40, 42],
  ]);
  expect(consumption.record(2, 41)).not.toBeNull();
});

test("pause, resume and seek reach the consumer, and released records are forgotten", async () => {
  const { consumers, consumption, handlers } = await joined();
  handlers().onBatch(batch(1, 0, 6));
  handlers().onBatch(batch(1, 6, 12));
  consumption.budget.pause(2);
  consumption.budget.resume(2);
  consumption.seek({ type: "seek", partitionId: 2, position: 9 });
  consumption.release({ type: "release-records", partitionId: 2, below: 6 });
  expect(consumers[0]!.calls).toEqual(["pause orders 2", "resume orders 2", "seek orders 2 9"]);
  expect([5, 6, 8, 9].map((offset) => consumption.record(2, offset)?.offset)).toEqual([undefined, 6, 8, undefined]);
});

test("R14: each commit is tried once and has one result, even if the node is not in the group", async () => {
  const { consumers, consumption, events, assign } = make();
  const commits = [{ partitionId: 2, position: 5, metadata: "x" }];
  void consumption.commit({ type: "commit", number: 1, generation: 3, commits });
  await Bun.sleep(1);
  consumption.join();
  await assign(3, 1, 0);
  const consumer = consumers[0]!;
  const outcomes: (CommitOutcome | Error)[] = [
    { outcome: "committed" },
    { outcome: "refused", reason: "r" },
    { outcome: "unknown", reason: "u" },
    { outcome: "fatal", reason: "f" },
    new Error("broken"),
  ];
  for (const [index, outcome] of outcomes.entries()) {
    consumer.outcome = outcome;
    void consumption.commit({ type: "commit", number: index + 2, generation: 3, commits });
    await Bun.sleep(1);
  }
  const results = events.filter((event) => event.type === "commit-result");
  expect(results.map(({ number, outcome, reason }) => [number, outcome, reason])).toEqual([
    [1, "refused", "this node is not in the consumer group"],
    [2, "committed", ""],
    [3, "refused", "r"],
    [4, "unknown", "u"],
    [5, "fatal", "f"],
    [6, "unknown", "broken"],
  ]);
  expect(consumer.commits.length).toBe(5);
  expect(consumer.commits[0]).toEqual({
    generation: 3,
    commits: [{ topic: "orders", partition: 2, position: 5, metadata: "x" }],
  });
});

test("if a commit left out a topic, its result names the partitions of the topic", async () => {
  const { consumers, consumption, events } = await joined(3, 1, 0);
  consumers[0]!.outcome = { outcome: "committed", without: ["orders"] };
  void consumption.commit({
    type: "commit",
    number: 1,
    generation: 3,
    commits: [{ partitionId: 2, position: 5, metadata: "x" }],
  });
  await Bun.sleep(1);
  expect(events.at(-1)).toMatchObject({ type: "commit-result", outcome: "committed", except: [2] });
});

test("a partition that cannot be read is logged once, and listed as a problem until it can be read again", async () => {
  const { consumption, lines, handlers } = await joined();
  for (let times = 0; times < 3; times++) handlers().onReadError("orders", 2, "it has no leader");
  expect(lines).toEqual(["orders/2 cannot be read at the moment: it has no leader; it is tried again"]);
  expect(consumption.unreadableMessages).toEqual(["orders/2 cannot be read at the moment: it has no leader"]);
  handlers().onReadError("orders", 2, "");
  expect(lines.at(-1)).toBe("orders/2 can be read again");
  expect(consumption.unreadableMessages).toEqual([]);
});

test("large records are copied out of the broker's response at once, small ones later", async () => {
  const { handlers } = await joined();
  const left: string[] = [];
  handlers().onBatch(batch(1, 0, 10, { bytes: 2_000, copyOutOfResponse: () => void left.push("small") }));
  handlers().onBatch(batch(1, 10, 20, { bytes: 1_000_000, copyOutOfResponse: () => void left.push("large") }));
  expect(left).toEqual(["large"]);
});

test("a partition whose records take too much memory is paused until they are released", async () => {
  const { consumers, consumption, handlers } = await joined();
  handlers().onBatch(batch(1, 0, 10, { bytes: 2_000 }));
  expect(consumers[0]!.calls).toEqual(["pause orders 2"]);
  expect(consumption.budget.usage).toEqual({ bytes: 2_000, heldBack: 1 });
  consumption.release({ type: "release-records", partitionId: 2, below: 10 });
  expect(consumers[0]!.calls).toEqual(["pause orders 2", "resume orders 2"]);
});

test("leaving the group waits for the last revocation, and joining again creates a new consumer", async () => {
  const { consumers, consumption, events } = await joined();
  consumption.leave();
  consumption.leave();
  await Bun.sleep(1);
  expect(events.at(-1)).toEqual({ type: "revoked" });
  consumption.revokeDone();
  await Bun.sleep(1);
  expect(events.filter((event) => event.type === "group-left").length).toBe(1);
  expect(consumers[0]!.calls).toEqual(["stop"]);
  expect(consumption.joined).toBe(false);
  consumption.join();
  expect(consumers.length).toBe(2);
});

test("the death of a consumer is reported once, and then the node can join with a new consumer", async () => {
  const { consumers, consumption, events, fatal, handlers } = make();
  consumption.join();
  handlers().onFatal(new Error("dead"));
  handlers().onFatal(new Error("dead"));
  expect(fatal.map(({ message }) => message)).toEqual(["dead"]);
  expect(events).toEqual([{ type: "group-left" }]);
  consumption.join();
  const second = consumers[1]!;
  second.handlers!.onProblem("orders", 2, "out-of-range");
  expect(events.at(-1)).toEqual({ type: "partition-problem", partitionId: 2, problem: "out-of-range" });
});

test("close ends waiting revocations and assignments, and leaves the group", async () => {
  const { consumers, consumption, handlers } = make();
  consumption.join();
  const revoke = handlers().onRevoke();
  const assigned = handlers().onAssign({ generation: 1, memberId: "m", partitions: [] });
  await consumption.close();
  await revoke;
  expect(await assigned).toEqual([]);
  expect(consumers[0]!.calls).toEqual(["stop"]);
});

test("R14: after a seek, the core does not get a batch that was fetched before it", async () => {
  const { consumption, handlers, delivered } = await joined(4, 1, 0);
  handlers().onBatch(batch(4, 0, 3));
  consumption.seek({ type: "seek", partitionId: 2, position: 0 });
  handlers().onBatch(batch(4, 3, 6));
  handlers().onBatch(batch(4, 0, 3));
  expect(delivered().map(({ fetchedFrom }) => fetchedFrom)).toEqual([0, 0]);
  expect(consumption.record(2, 2)?.offset).toBe(2);
});
