/** A partition that stops until an operator acts must not delay the other partitions. */
import { expect, test } from "bun:test";
import { LocalTaskState } from "../../src/core/member/partition/task-life.ts";
import { ClaimVerdict } from "../../src/core/protocol/messages.ts";
import { coreStatus } from "../../src/node/inspect/read-core-status.ts";
import { granted, OneMember } from "./one-member.ts";
import { listOf, type Overrides, runningCell } from "./support.ts";

const STOP = { type: "partition-problem", partitionId: 0, problem: "truncated" } as const;
const OUT_OF_RANGE = { ...STOP, problem: "out-of-range" } as const;
const UNREADABLE = { ...STOP, problem: "unreadable" } as const;

function ownerOfTwo(overrides: Overrides, records: number): OneMember {
  return new OneMember(overrides).own({ partitionIds: [0, 1] }).deliver(0, records);
}

function deliverToSecond(member: OneMember): number {
  const offsets = Array.from({ length: 20 }, (_, i) => i);
  member.fetched(0, offsets, 20, { partitionId: 1 });
  member.claim();
  return member.claims.filter(({ partitionId }) => partitionId === 1).flatMap((claim) => listOf(claim.offsets)).length;
}

test("R21: grants in a stopped partition take no room from the claims of the others", () => {
  const member = ownerOfTwo({ settings: { concurrency: 10, claimBatchMax: 16 } }, 100);
  member.step(STOP);
  member.answerClaim();
  expect(member.started).toEqual([]);
  expect(deliverToSecond(member)).toBe(20);
});

test("R21: doubts in a stopped partition do not keep the node from reading the others", () => {
  const member = ownerOfTwo({ settings: { doubtfulMax: 8 } }, 10);
  member.answerClaim(ClaimVerdict.doubtful);
  expect(member.core.member.state.doubtCount).toBe(10);
  member.step(STOP);
  deliverToSecond(member);
  member.tick(1);
  expect(member.core.member.state.partitions.get(1)!.fetching.paused).toBe(false);
});

test("at the limit of doubts only a partition with many of them pauses, and the limit is counted", () => {
  const member = ownerOfTwo({ settings: { doubtfulMax: 8 } }, 10);
  member.answerClaim(ClaimVerdict.doubtful);
  deliverToSecond(member);
  member.deliver(10, 5, [], { claim: false });
  member.tick(1);
  const { partitions } = member.core.member.state;
  expect([partitions.get(0)!.fetching.paused, partitions.get(1)!.fetching.paused]).toEqual([true, false]);
  expect(member.core.ctx.counters.limitHits["doubtfulMax"]).toBeGreaterThan(0);
});

test("R11: a node gives back the unstarted tasks of a stopped partition when the leader asks about them", () => {
  const member = new OneMember({ settings: { concurrency: 1 } }).own().deliver(0, 2);
  const grantNumber = member.answerClaim();
  expect(member.started).toEqual([0]);
  expect(member.ask(1, grantNumber + 1, false)).toBe("pending");
  member.step(STOP);
  expect(member.ask(1, grantNumber + 1, false)).toBe("refused");
  expect(member.ask(0, grantNumber, false)).toBe("running");
});

test("R15: a partition stays stopped when the leader answers a report that was sent before the stop", () => {
  const member = new OneMember();
  member.assign({ logStart: 30, logEnd: 100 });
  member.tick();
  member.acknowledge();
  member.step({ ...STOP, problem: "replaced", detail: "another topic" });
  member.inform({ watermark: 20 });
  member.claim();
  expect(member.partition).toMatchObject({ stopped: "another topic", assignment: { replaced: true } });
  expect([...member.all("seek"), ...member.all("resume"), ...member.all("commit")]).toEqual([]);
});

test("a new topic that first looked like a cut log is named as the reason, once", () => {
  const member = new OneMember().own();
  member.step({ ...STOP, detail: "cut" });
  for (let i = 0; i < 2; i++) member.step({ ...STOP, problem: "replaced", detail: "another topic" });
  expect(member.partition.stopped).toBe("another topic");
  expect(member.all("alarm").map(({ message }) => message.split(": ").at(-1))).toEqual(["cut", "another topic"]);
});

test("R15: after an unclean start tasks with an id do not wait for a partition that is stopped", () => {
  for (const problem of ["truncated", "out-of-range"] as const) {
    const cell = runningCell({ partitions: 2 });
    cell.advance(3_000);
    cell.handler = () => ({ ms: 0, outcome: "hang" });
    for (let i = 0; i < 20; i++) cell.produce(0, `old-${i}`);
    cell.advance(1_000);
    for (const name of ["a", "b", "c"]) cell.crash(name);
    for (const name of ["a", "b", "c"]) cell.start(name);
    cell.handler = () => ({ ms: 5, outcome: "success" });
    const owner = () =>
      [...cell.nodes.values()].find(({ alive, core }) => alive && core.member.state.partitions.has(0));
    cell.until("owned", () => owner() !== undefined);
    cell.tell(owner()!.name, { type: "partition-problem", partitionId: 0, problem });
    for (const leader of ["first", "second"]) {
      cell.advance(40_000);
      cell.produce(1, `of the ${leader}`);
      cell.advance(60_000);
      expect(owner()!.core.member.state.partitions.get(0)!.stopped).not.toBe("");
      expect(cell.committed[1]).toBe(cell.log[1]!.length);
      cell.expireSession(cell.activeLeader()!.name);
    }
  }
});

test("R15e: tasks with an id wait for the suspects of a partition whose position is below the start of its log", () => {
  const member = new OneMember();
  member.assign({ committed: 3, logStart: 26, logEnd: 55 });
  member.step(OUT_OF_RANGE);
  expect(member.core.member.state.rewritten).toEqual([]);
  member.assign({ committed: 60, logStart: 26, logEnd: 55 });
  member.step(OUT_OF_RANGE);
  expect(member.core.member.state.rewritten).toEqual([0]);
});

test("R14: a node commits nothing more in a partition that was replaced, or whose commits are refused for good", () => {
  for (const problem of ["replaced", "refused"] as const) {
    const member = granted(100, { settings: { concurrency: 2 } });
    for (let i = 0; i < 30; i++) {
      for (const offset of member.started)
        if (member.stateOf(offset) === LocalTaskState.executing) member.end(offset, "success");
      member.tick(2);
      member.commitDone();
    }
    const { partition } = member;
    expect(partition.reservedOffsets.reserved).toBeGreaterThan(2);
    if (problem === "replaced") member.step({ ...STOP, problem, detail: "another topic" });
    else {
      member.tick(200);
      member.commitDone("fatal");
    }
    const { length } = member.all("commit");
    for (let i = 0; i < 10; i++) member.tick(300);
    expect(partition.stopped).not.toBe("");
    expect(member.all("commit")).toHaveLength(length);
  }
});

test("R15e: after a lost commit a task with an id does not wait for offsets without a record", () => {
  const cell = runningCell({ partitions: 2 });
  cell.advance(3_000);
  cell.handler = () => ({ ms: 0, outcome: "hang" });
  cell.produce(0, "a");
  cell.produce(0, "b");
  cell.produceGap(0, 1);
  cell.produce(0, "c");
  cell.advance(1_000);
  for (const name of ["a", "b", "c"]) cell.crash(name);
  cell.latencyMs = (_from, _to, { kind }) => (kind === "partitions" ? 100 : 1);
  cell.committed[0] = null;
  cell.metadata[0] = "";
  for (const name of ["a", "b", "c"]) cell.start(name);
  const before = cell.runs.length;
  cell.handler = () => ({ ms: cell.runs.length === before + 1 ? 600_000 : 5, outcome: "success" });
  cell.until("a suspect runs", () => cell.runs.length > before);
  cell.advance(30_000);
  cell.produce(1, "new");
  cell.advance(120_000);
  expect(cell.committed[1]).toBe(1);
});

function whyStopped(member: OneMember): string | undefined {
  return coreStatus(member.core, member.now).partitions[0]?.stopped;
}

test("records before an unreadable offset are executed and committed; that offset is read again every 10 s", () => {
  const member = new OneMember().own().deliver(0, 2);
  member.step(UNREADABLE);
  member.tick(1);
  expect(member.last("resume").partitionId).toBe(0);
  member.step(UNREADABLE);
  expect(member.last("alarm")).toMatchObject({ code: "unreadable" });
  expect(member.last("alarm").message).toContain("reads no further: the task log cannot be read from offset 2 on");
  expect(whyStopped(member)).toContain("cannot be read from offset 2 on");
  member.answerClaim();
  expect(member.started).toEqual([0, 1]);
  const before = member.all("resume").length;
  member.end(0, "success");
  member.end(1, "success");
  member.tick(1_000);
  expect(member.last("commit").commits[0]?.position).toBe(2);
  member.commitDone();
  for (const [times, ms, resumed] of [
    [20, 100, 0],
    [10, 1_000, 1],
  ] as const) {
    for (let i = 0; i < times; i++) {
      member.acknowledge();
      member.tick(ms);
    }
    expect(member.all("resume")).toHaveLength(before + resumed);
  }
  member.deliver(2, 2);
  expect(whyStopped(member)).toBe("");
});

test("a partition that reads on stops at the next unreadable offset", () => {
  const member = new OneMember().own().deliver(0, 2);
  member.step(UNREADABLE);
  member.tick(1);
  member.deliver(2, 2);
  member.step(UNREADABLE);
  expect(whyStopped(member)).toBe("");
  member.tick(1);
  member.step(UNREADABLE);
  expect(whyStopped(member)).toContain("from offset 4 on");
});

const DELETED = { ...OUT_OF_RANGE, logStart: 30, detail: "offsets 20 to 29 were deleted" } as const;

test("R7: the retention deletes records that a node has read: it runs their tasks, and then the partition stops", () => {
  const member = new OneMember({ settings: { concurrency: 2 } }).own().deliver(0, 20);
  member.step(DELETED);
  expect(member.last("alarm").message).toMatch(
    /reads no further: offsets 0 to 19 are deleted, .*offsets 20 to 29 were/,
  );
  expect(whyStopped(member)).toContain("are deleted, but this node has read them, and runs their tasks");
  expect(whyStopped(member)).toContain("keep all nodes running");
  member.answerClaim();
  for (let i = 0; i < 40 && member.partition.committed < 20; i++) {
    for (const offset of member.started)
      if (member.stateOf(offset) === LocalTaskState.executing) member.end(offset, "success");
    member.acknowledge();
    member.tick(100);
    member.commitDone();
  }
  member.tick(1);
  expect(member.started).toHaveLength(20);
  expect(member.all("resume")).toEqual([]);
  expect(member.last("alarm").message).toEndWith(`stopped: ${DELETED.detail}`);
  expect(whyStopped(member)).toBe(DELETED.detail);
});

test("R7: a node that holds no task stops the partition at once", () => {
  const member = new OneMember().own();
  member.step(DELETED);
  expect(member.all("alarm")).toHaveLength(1);
  expect(member.partition.stopped).toBe(DELETED.detail);
});
