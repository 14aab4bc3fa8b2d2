/** R28: limits per key when a partition changes its owner. */
import { expect, test } from "bun:test";
import { LATER_FROM } from "../../src/core/protocol/identity.ts";
import { ClaimVerdict } from "../../src/core/protocol/messages.ts";
import type { Limit } from "../../src/core/protocol/settings.ts";
import { describeWait } from "../../src/node/inspect/task-waits.ts";
import { WaitFinder } from "../../src/node/inspect/why-waits.ts";
import { metadataOf, OneMember } from "./one-member.ts";

const CO_PARTITION = LATER_FROM + 1;

function memberWith(perKey: Limit): OneMember {
  return new OneMember({ topic: { limits: { perKey }, laterPartitions: 3 } });
}

function deliver(member: OneMember, keys: readonly number[], partitionId = 0, begin = 0): void {
  const offsets = keys.map((_, i) => begin + i);
  member.fetched(begin, offsets, begin + keys.length, { keys, partitionId });
  member.claim();
}

function grantAll(member: OneMember): void {
  member.answerAll();
  member.commitAll();
}

function named(...mayRun: number[]): { committed: number; metadata: string } {
  return { committed: 0, metadata: metadataOf({ position: 0, mayRun }) };
}

test("R28: a task that the former owner may run counts against its key's limit, until the leader gives it to this node", () => {
  const member = memberWith({ concurrency: 1 }).own(named(0, 1));
  deliver(member, [7, 7, 8]);
  const { number, ownership } = member.claims.at(-1)!;
  const table = member.core.member.state.table.partition(0);
  table.lostEnd = 1;
  const results = Uint8Array.of(ClaimVerdict.doubtful, ClaimVerdict.granted, ClaimVerdict.granted);
  member.decide({ number, ownership, results, grantNumbers: Float64Array.of(1, 2) });
  member.commitAll();
  expect(member.started).toEqual([2]);
  expect(describeWait(new WaitFinder(member.core.member.state, member.now), member.partition, 1).waitsFor).toBe(
    "the limit of 1 at a time for its key: some may still run on the partition's former owner",
  );
  member.claim();
  member.answerDoubts(ClaimVerdict.executed);
  member.commitAll();
  expect(member.started).toEqual([2, 1]);
});

test("R28: nothing starts in a partition before the reserved tasks of its co-partition are read", () => {
  const member = memberWith({ concurrency: 1 }).own({ ...named(0, 1), partitionIds: [0, CO_PARTITION] });
  deliver(member, [7]);
  grantAll(member);
  expect(member.started).toEqual([]);
  deliver(member, [8], CO_PARTITION);
  grantAll(member);
  expect(member.started).toHaveLength(2);
});

test("R28: a handler counts after its partition has moved away, and after it began to hang", () => {
  const member = memberWith({ concurrency: 1 }).own();
  deliver(member, [7]);
  grantAll(member);
  member.step({ type: "handler-hangs", partitionId: 0, offset: 0, runMs: 61_000 });
  member.barrier();
  member.own({ partitionIds: [CO_PARTITION] });
  deliver(member, [7], CO_PARTITION);
  grantAll(member);
  expect(member.started).toHaveLength(1);
  member.end(0, "unknown");
  member.commitAll();
  expect(member.started).toHaveLength(2);
});

test("R28: a new owner begins a key's rate with an empty bucket", () => {
  const member = memberWith({ perSecond: 1 }).own(named());
  deliver(member, [7]);
  grantAll(member);
  expect(member.started).toEqual([]);
  member.tick(1_000);
  member.commitAll();
  expect(member.started).toEqual([0]);
});

test("R28: a rebalance ends the count of what a former owner may run", () => {
  const member = memberWith({ concurrency: 1 }).own(named(0, 1));
  deliver(member, [7]);
  member.core.member.state.table.partition(0).lostEnd = 1;
  member.answerClaim(ClaimVerdict.doubtful);
  member.barrier();
  member.tick(2);
  member.own();
  deliver(member, [7]);
  grantAll(member);
  expect(member.started).toEqual([0]);
});

test("R28: with a low rate, a new owner holds back only the keys whose tasks the former one has seen", () => {
  const member = memberWith({ perSecond: 1 / 60 }).own({
    committed: 0,
    metadata: metadataOf({ position: 0, readTo: 1 }),
  });
  deliver(member, [7, 8]);
  grantAll(member);
  expect(member.started).toEqual([1]);
});

function successorOf(former: OneMember, perKey: Limit): OneMember {
  former.barrier();
  const { position, metadata } = former.last("commit").commits[0]!;
  const member = memberWith(perKey);
  member.tick(former.now - member.now);
  member.acknowledge();
  return member.own({ committed: position, metadata });
}

test.each([1, 2])("R28: after %d clean moves, a key that never ran starts, and another keeps its time", (moves) => {
  const limit = { perSecond: 1 / 2 };
  let member = memberWith(limit).own();
  deliver(member, [7, 7]);
  grantAll(member);
  member.end(0, "success");
  member.commitAll();
  deliver(member, [8], 0, 2);
  member.tick(1_800);
  for (let i = 0; i < moves; i++) member = successorOf(member, limit);
  deliver(member, [7, 8], 0, 1);
  grantAll(member);
  expect(member.started).toEqual([2]);
  member.tick(1_300);
  member.commitAll();
  expect(member.started).toEqual([2, 1]);
});

test("R28: if the buckets do not fit into the commit, each key that was read waits", () => {
  const emptyTimes = new Map(Array.from({ length: 400 }, (_, offset) => [offset, 1_000]));
  const metadata = metadataOf({ position: 0, readTo: 400, hasUnlistedSideRecords: true, emptyTimes });
  const member = memberWith({ perSecond: 1 / 60 }).own({ committed: 0, metadata });
  deliver(member, [...emptyTimes.keys().map((offset) => offset + 1), 999]);
  grantAll(member);
  expect(member.started).toEqual([400]);
});

test.each([
  ["at the front of the queue", ["twice", "newer"]],
  ["behind other tasks", ["before", "twice", "newer"]],
])("R28: a pulled task gets the grant of its duplicate %s, and starts before the newer tasks", (_, ids) => {
  const member = memberWith({ concurrency: ids.length }).own({ partitionIds: [0, CO_PARTITION] });
  const waits = new Map([[0, { attempts: 0, ms: 0, isBacklog: true }]]);
  member.fetched(0, [0], 1, { partitionId: CO_PARTITION, keys: [7], ids: ["twice"], waits });
  member.claim();
  member.answerClaim(ClaimVerdict.doubtful);
  member.claim();
  member.answerDoubts(ClaimVerdict.wait);
  member.fetched(0, [...ids.keys()], ids.length, { keys: ids.map(() => 7), ids });
  member.claim();
  member.answerClaim();
  member.commitAll();
  expect(member.started).toEqual([]);
  const duplicate = ids.indexOf("twice");
  expect(member.ask(duplicate, member.partition.grantNumberOf(duplicate), false)).toBe("refused");
  member.tick(member.core.ctx.settings.doubtIntervalMs);
  member.claim();
  member.answerDoubts(ClaimVerdict.granted);
  member.commitAll();
  expect(member.all("execute")[0]).toMatchObject({ partitionId: CO_PARTITION });
});

test("R28: a task that waits only for its key's limit keeps its grant from a duplicate", () => {
  const member = memberWith({ concurrency: 1 }).own();
  member.fetched(0, [0, 1], 2, { keys: [7, 7], ids: ["first", "twice"] });
  member.claim();
  grantAll(member);
  expect([member.started, member.ask(1, member.partition.grantNumberOf(1), false)]).toEqual([[0], "pending"]);
});

test("R28: a clean move does not begin the wait after a crash anew", () => {
  const limit = { perSecond: 1 / 2 };
  const former = memberWith(limit).own({ committed: 0, metadata: metadataOf({ position: 0, readTo: 1 }) });
  deliver(former, [7]);
  former.tick(1_800);
  const member = successorOf(former, limit);
  deliver(member, [7]);
  grantAll(member);
  expect(member.started).toEqual([]);
  member.tick(1_300);
  member.commitAll();
  expect(member.started).toEqual([0]);
});

test.each([
  ["does not take its key's place from an adopted record with its task id", "twice", 1],
  ["keeps its key's place if another task is adopted", "other", 0],
])("R28: a suspect %s", (_, id, checks) => {
  const member = memberWith({ concurrency: 1 }).own(named(0, 2));
  member.core.member.state.table.partition(0).lostEnd = 2;
  member.fetched(0, [0, 1], 2, { keys: [7, 7], ids: [id, "twice"] });
  member.claim();
  member.answerClaim(ClaimVerdict.doubtful);
  member.claim();
  const { number, ownership } = member.reports.flatMap(({ doubts }) => doubts).at(-1)!;
  const results = Uint8Array.of(ClaimVerdict.adopted, ClaimVerdict.wait);
  member.decide({ number, ownership, results, grantNumbers: Float64Array.of(1) });
  member.commitAll();
  expect(member.all("check")).toHaveLength(checks);
});
