import { expect, test } from "bun:test";
import type { CoreEffect } from "../../src/core/protocol/effects.ts";
import type { AttemptResult } from "../../src/core/protocol/events.ts";
import { LocalTaskState } from "../../src/core/member/partition/task-life.ts";
import { DIRTY_FLAG, LastRunEnd, GrantPhase, ClaimVerdict } from "../../src/core/protocol/messages.ts";
import type { OnUnknown } from "../../src/core/protocol/settings.ts";
import { coreStatus } from "../../src/node/inspect/read-core-status.ts";
import type { Cell } from "../support/cell.ts";
import { putEntry } from "../support/entries.ts";
import { IN_TWO, OneLeader } from "./one-leader.ts";
import { granted, metadataOf, OneMember } from "./one-member.ts";
import {
  claimOf,
  doubtsOf,
  outcomeBatchOf,
  hashesOf,
  OneCore,
  partitionReportOf,
  reportOf,
  runningCell,
} from "./support.ts";

const ALL = ["a", "b", "c"];
const PAY_7 = { ids: ["pay-7"] };

function doubted(onUnknown: OnUnknown, verdict: ClaimVerdict, hasCheck = true): OneMember {
  const member = new OneMember({ topic: { onUnknown, hasCheck } }).own().deliver(0, 1);
  member.answerClaim(ClaimVerdict.doubtful);
  member.tick(5);
  member.answerDoubts(verdict);
  return member;
}

test("R20: without a check onUnknown decides", () => {
  const outcome = (onUnknown: OnUnknown, verdict: ClaimVerdict) => {
    const member = doubted(onUnknown, verdict, false);
    member.tick();
    const write = member.all("side-topic-write").at(-1);
    return write === undefined ? member.stateOf(0) : `${write.kind}: ${write.reason}`;
  };
  expect(outcome("execute", ClaimVerdict.adopted)).toBe(LocalTaskState.executing);
  expect(outcome("drop", ClaimVerdict.adopted)).toBe(LocalTaskState.unclear);
  expect(outcome("park", ClaimVerdict.adopted)).toBe("parked: unknown");
});

function twoRecordsGiven({ id }: { id: string }) {
  const leader = new OneLeader().activate("m/1", "n/1", "o/1").own("m/1");
  leader.claim("m/1", claimOf(1, [0], PAY_7));
  leader.moveTo("n/1", 2);
  const hashes = hashesOf([0], PAY_7.ids);
  const ask = (number: number, offset: number, asked = "pay-7") =>
    leader.doubt("n/1", doubtsOf(number, [offset], { ...IN_TWO, ids: [asked], hashes }));
  ask(2, 0);
  leader.answer("m/1", "refused", { taskId: "pay-7" });
  ask(3, 1, id);
  return { leader, ask };
}

test("J5: a record that was given back is new when a record with an equal hash runs; with an equal id it waits", () => {
  for (const id of ["pay-7", "another id with that hash"]) {
    const { leader, ask } = twoRecordsGiven({ id });
    expect(leader.entry(1)).toMatchObject({ holder: "n/1" });
    expect(leader.entry(0)).toMatchObject({ holder: "", dirty: false });
    expect(ask(4, 0)).toEqual([id === "pay-7" ? "wait" : "granted"]);
  }
});

test.each(["failure", "threw"] as const)("R15a: an attempt ends with %s: the next commit counts it", (outcome) => {
  const member = granted(1, { topic: { hasCheck: true, retryDelaysMs: [5_000] } });
  member.tick(500);
  member.commitAll();
  member.end(0, outcome);
  member.barrier();
  expect(member.lastCommit.attempts).toEqual([0, 1]);
});

test("R15a: the leader reports an attempt that threw on a former owner: the next commit counts it", () => {
  const metadata = metadataOf({ position: 0, mayRun: [0, 1] });
  const member = new OneMember({ topic: { hasCheck: true } }).own({ committed: 0, metadata }).deliver(0, 1);
  member.answerClaim(ClaimVerdict.doubtful);
  member.claim();
  member.answerDoubts(ClaimVerdict.adopted, 1);
  member.barrier();
  expect(member.lastCommit.attempts).toEqual([0, 1]);
});

test("R21: where a doubt parks or drops its task, few tasks are claimed ahead", () => {
  const claimed = (topic: { hasCheck: boolean; onUnknown: OnUnknown }): number =>
    new OneMember({ topic, settings: { concurrency: 8 } }).own().deliver(0, 500).claimed.length;
  const checked = claimed({ hasCheck: true, onUnknown: "park" });
  const unchecked = (["execute", "park", "drop"] as const).map((onUnknown) => claimed({ hasCheck: false, onUnknown }));
  expect([checked, ...unchecked]).toEqual([500, 500, 8, 8]);
});

test("R20: a check that does not know is asked again with growing pauses, up to checkAttemptsMax times", () => {
  const member = doubted("park", ClaimVerdict.adopted);
  for (const waitMs of [200, 400]) {
    member.answerCheck("unknown");
    const asked = member.all("check").length;
    member.tick(waitMs - 1);
    expect(member.all("check")).toHaveLength(asked);
    member.acknowledge();
    member.tick(waitMs);
    expect(member.all("check")).toHaveLength(asked + 1);
  }
  member.answerCheck("unknown");
  expect(member.all("side-topic-write")).toMatchObject([{ kind: "parked", reason: "unknown" }]);
  expect(member.all("check")).toHaveLength(3);
});

test("R20: a task that may have run starts only if its check says that it did not", () => {
  for (const [answer, state] of [
    ["executed", LocalTaskState.alreadyDone],
    ["not-executed", LocalTaskState.executing],
  ] as const) {
    const member = doubted("execute", ClaimVerdict.adopted);
    member.tick(50);
    expect(member.started).toEqual([]);
    member.answerCheck(answer);
    expect(member.stateOf(0)).toBe(state);
  }
});

test("R20: a task starts as soon as its check has answered; if it cannot start at that moment, it is checked again", () => {
  const used = doubted("park", ClaimVerdict.adopted);
  expect(used.answerCheck("not-executed").map(({ type }) => type)).toContain("execute");
  const late = doubted("park", ClaimVerdict.adopted);
  late.step({ type: "watchdog", healthyUntil: late.now });
  late.answerCheck("not-executed");
  late.tick(1);
  expect(late.all("check")).toHaveLength(1);
  late.step({ type: "watchdog", healthyUntil: Infinity });
  expect(late.all("check")).toHaveLength(2);
  expect(late.started).toEqual([]);
  late.answerCheck("not-executed");
  expect(late.started).toEqual([0]);
});

test("R21: a partition pauses at the end of its read-ahead, and goes on as soon as one of its tasks is committed", () => {
  const member = new OneMember({ settings: { uncommittedSpanMax: 10 } }).own().deliver(0, 10);
  expect(member.all("pause")).toHaveLength(1);
  expect(member.core.ctx.counters.limitHits).toEqual({ uncommittedSpanMax: 1 });
  member.answerClaim();
  member.end(0, "success");
  member.tick(200);
  member.commitDone();
  expect(member.all("resume")).toHaveLength(1);
});

test("R21: a task that has no room in the table is answered as full, and the limit is counted", () => {
  const leader = new OneLeader({ settings: { tableSlotsMax: 2 } }).activate("m/1").own("m/1");
  expect(leader.claim("m/1", claimOf(1, [0, 1, 2]))).toEqual(["granted", "granted", "full"]);
  expect(leader.doubt("m/1", doubtsOf(2, [2]))).toEqual(["full"]);
  expect(leader.core.ctx.counters.limitHits["tableSlotsMax"]).toBe(1);
  const farAhead = new OneLeader().activate("m/1").own("m/1");
  expect(farAhead.claim("m/1", claimOf(1, [65_535, 65_536]))).toEqual(["granted", "full"]);
});

test("R21: a task that already has an entry is granted again, even if the table is full", () => {
  const leader = new OneLeader({ settings: { tableSlotsMax: 2 } }).activate("m/1").own("m/1");
  leader.claim("m/1", claimOf(1, [0, 1]));
  expect(leader.claim("m/1", claimOf(2, [0, 1, 2]))).toEqual(["granted", "granted", "full"]);
});

test("R21: a partition that fills the table leaves the others their share", () => {
  const leader = new OneLeader({ settings: { tableSlotsMax: 8 } })
    .activate("m/1")
    .own("m/1")
    .own("m/1", { partitionId: 1 });
  const granted = leader.claim("m/1", claimOf(1, [0, 1, 2, 3, 4, 5, 6, 7, 8])).filter((word) => word === "granted");
  expect(granted).toHaveLength(6);
  expect(leader.claim("m/1", claimOf(2, [20, 21, 22], { partitionId: 1 }))).toEqual(["granted", "granted", "full"]);
});

test("R21: when the table was full, a node claims the tasks again a little later; they are not in doubt", () => {
  const member = new OneMember().own().deliver(0, 2);
  member.answerClaim(ClaimVerdict.full);
  expect(member.core.member.state.doubtCount).toBe(0);
  member.tick(100);
  expect(member.claimed).toEqual([0, 1]);
  member.tick(1_000);
  expect(member.claimed).toEqual([0, 1, 0, 1]);
});

test("R21: a member that lacks more deltas than the leader keeps gets the whole state", () => {
  const leader = new OneLeader({ settings: { deltaLogMax: 2 } }).activate("m/1", "n/1").own("m/1");
  const welcome = (lag: number) => {
    const appliedSeq = leader.leader.state.replication.seq - lag;
    leader.attach("n/1", { epoch: 5, appliedEpoch: 5, appliedSeq });
    return leader.messagesTo("n/1", "welcome").at(-1)!;
  };
  for (let i = 0; i < 4; i++) leader.report("m/1", { claims: [claimOf(1 + i, [i])] });
  expect(leader.messagesTo("n/1", "delta").length).toBeGreaterThan(3);
  expect(welcome(2)).toMatchObject({ member: true });
  expect(leader.messagesTo("n/1", "delta")).toHaveLength(2);
  expect(welcome(3)).toMatchObject({ member: false, resumeSeq: -1 });
  expect(leader.messagesTo("n/1", "state-chunk").length).toBeGreaterThan(0);
});

/** Tasks 0 to 19 wait for a check. Tasks 20 to 39 are new. */
function doubtsAndNewTasks(concurrency: number): OneMember {
  const member = new OneMember({ settings: { concurrency } });
  // The commit has `hasUnlistedSideRecords`, so all 40 may start on it (J6).
  const metadata = metadataOf({ position: 0, mayRun: [0, 40], hasUnlistedSideRecords: true });
  member.own({ committed: 0, metadata, logEnd: 40 });
  member.step({ type: "watchdog", healthyUntil: member.now });
  member.deliver(0, 20);
  member.answerClaim(ClaimVerdict.doubtful);
  member.tick(5);
  member.answerDoubts(ClaimVerdict.adopted);
  member.deliver(20, 20);
  member.answerClaim();
  member.step({ type: "watchdog", healthyUntil: Infinity });
  member.commitAll();
  return member;
}

test("R21: handlers and checks share the slots: checks come first in a tenth of them, and take no more than half", () => {
  const member = doubtsAndNewTasks(10);
  expect(member.all("check").map(({ offset }) => offset)).toEqual([0]);
  expect(member.started).toEqual([20, 21, 22, 23, 24, 25, 26, 27, 28]);
  member.end(20, "success");
  member.commitAll();
  expect(member.started.at(-1)).toBe(29);
  member.answerCheck("executed");
  member.commitAll();
  expect(member.all("check").map(({ offset }) => offset)).toEqual([0, 1]);
  for (let offset = 21; offset < 40; offset++) {
    member.end(offset, "success");
    member.commitAll();
  }
  expect(member.started).toHaveLength(20);
  expect(member.core.member.state.slots.checking).toBe(5);
});

test("R21: checks and new tasks take turns in a single slot", () => {
  const member = doubtsAndNewTasks(1);
  for (const turn of [0, 1, 2]) {
    expect([member.all("check").length, member.started.length]).toEqual([turn + 1, turn]);
    member.answerCheck("executed");
    member.commitAll();
    expect([member.all("check").length, member.started.length]).toEqual([turn + 1, turn + 1]);
    member.end(20 + turn, "success");
    member.commitAll();
  }
});

test("R21: at most checkConcurrency checks run; a check whose task is given back counts until it ends", () => {
  const member = new OneMember({ settings: { checkConcurrency: 1 } }).own().deliver(0, 3);
  member.answerClaim(ClaimVerdict.doubtful);
  member.tick(5);
  const grantNumber = member.answerDoubts(ClaimVerdict.adopted);
  member.commitAll();
  expect(member.all("check").map(({ offset }) => offset)).toEqual([0]);
  expect(member.ask(0, grantNumber, true)).toBe("refused");
  expect(member.all("check")).toHaveLength(1);
  member.answerCheck("not-executed");
  expect(member.all("check").map(({ offset }) => offset)).toEqual([0, 1]);
  expect(member.started).toEqual([]);
});

test("R21: a check that goes on after its time limit keeps its slot until it ends", () => {
  const member = doubtsAndNewTasks(1);
  member.step({ type: "overdue-checks", partitionId: 0, change: 1 });
  member.answerCheck("none");
  expect([member.all("check").length, member.started]).toEqual([1, []]);
  expect(member.core.member.state.slots.free).toBe(0);
  member.step({ type: "overdue-checks", partitionId: 0, change: -1 });
  member.commitAll();
  expect(member.started).toEqual([20]);
});

test("R21: checks that go on after their time limit count among the checks, and the others still come first", () => {
  const member = doubtsAndNewTasks(10);
  for (let overdue = 1; overdue <= 5; overdue++) {
    expect(member.all("check")).toHaveLength(overdue);
    member.step({ type: "overdue-checks", partitionId: 0, change: 1 });
    member.answerCheck("none");
    member.end(19 + overdue, "success");
    member.commitAll();
  }
  expect(member.all("check")).toHaveLength(5);
});

const DRAINED = { draining: true, runsNothing: true };

test("R22: a node that drains starts nothing, commits what it finishes, leaves the group, and says that it is done", () => {
  const member = granted(2, { settings: { concurrency: 1 } });
  member.step({ type: "drain" });
  expect(member.all("pause")).toMatchObject([{ partitionId: 0 }]);
  member.tick(500);
  member.commitDone();
  expect(member.report.runsNothing).toBe(false);
  expect(member.all("leave-group")).toEqual([]);
  member.end(0, "success");
  member.tick(200);
  member.commitDone();
  member.tick(1);
  expect(member.started).toEqual([0]);
  expect(member.all("leave-group")).toHaveLength(1);
  member.barrier();
  member.step({ type: "group-left" });
  member.tick(500);
  member.acknowledge();
  member.tick(500);
  expect(member.report).toMatchObject(DRAINED);
});

/** The only handler of a draining node has failed for good, and the dead letter is being written. */
function drainsWithDeadLetter(): OneMember {
  const member = granted(1);
  member.step({ type: "drain" });
  member.end(0, "failedForGood");
  member.tick(500);
  member.commitAll();
  member.tick(1);
  return member;
}

test("R22: a node that drains stays in the group until its dead letter is written, so that it commits the task", () => {
  const member = drainsWithDeadLetter();
  expect(member.all("leave-group")).toEqual([]);
  member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: true });
  member.tick(1);
  member.commitAll();
  member.tick(1);
  expect(member.all("leave-group")).toHaveLength(1);
  member.barrier();
  expect(member.last("commit").commits[0]!.position).toBe(1);
});

test("R22: a draining node waits for no write that has failed, and only for a while for one without a response", () => {
  const [refused, unanswered] = [drainsWithDeadLetter(), drainsWithDeadLetter()];
  refused.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: false });
  unanswered.tick(5_000);
  for (const member of [refused, unanswered]) {
    member.commitAll();
    member.tick(1);
    expect(member.all("leave-group")).toHaveLength(1);
  }
});

test("R22: a node that drains repeats its last commit when it gets no answer, so that nothing is in doubt afterwards", () => {
  for (const nodes of [["a"], ALL]) {
    const settings = { concurrency: 50, minInSync: Math.min(2, nodes.length) };
    const cell = runningCell({ nodes, partitions: 3, hasCheck: false, settings });
    cell.handler = () => ({ ms: 20, outcome: "success" });
    for (const partition of [0, 1, 2]) cell.produceMany(partition, 1_000);
    cell.advance(300);
    const lost = new Set<string>();
    cell.commitOutcome = (name) => {
      if (!cell.node(name).core.member.state.draining || lost.has(name)) return "committed";
      lost.add(name);
      return "lost";
    };
    for (const name of nodes) cell.drainNode(name);
    cell.until("all stopped", () => [...cell.nodes.values()].every(({ alive }) => !alive), 60_000);
    expect(lost.size).toBe(nodes.length);
    for (const name of nodes) cell.start(name);
    cell.drain();
    expect(cell.sideTopicWrites).toEqual([]);
  }
});

/** A node runs offset 0 until the test ends that run, and has drained for 10 s. */
function drainsWithLongHandler(isLeader: boolean): { readonly cell: Cell; readonly name: string } {
  const cell = runningCell({ nodes: ALL, hasCheck: false });
  const name = ALL.find((each) => (each === cell.leaderName()) === isLeader)!;
  cell.move(0, name);
  cell.handler = () => ({ ms: 0, outcome: "hang" });
  cell.produce(0);
  cell.until("it runs", () => cell.runs.length === 1);
  cell.drainNode(name);
  cell.advance(10_000);
  return { cell, name };
}

test("R22: a node whose handler runs on leaves the group, and joins again if no other node commits the task", () => {
  const { cell, name } = drainsWithLongHandler(false);
  expect(cell.node(name).inGroup).toBe(false);
  for (const other of ALL) if (other !== name) cell.drainNode(other);
  cell.advance(100);
  cell.end(cell.runs[0]!, "success");
  cell.advance(4_000);
  expect(cell.committed).toEqual([0]);
  cell.until("it has stopped", () => !cell.node(name).alive, 2_000);
  expect(cell.committed).toEqual([1]);
});

test("R22: a last commit reserves a task that failed here during a rebalance only if a run may have had an effect", () => {
  const named = (outcome: keyof typeof AttemptResult, phaseByte: number) => {
    const member = granted(1);
    putEntry(member.core.replica.table.partition(0), 0, { holder: member.incarnation, phaseByte, hi: 0, lo: 0 });
    member.barrier();
    member.end(0, outcome);
    member.own({ committed: 0, metadata: metadataOf({ position: 0, mayRun: [0, 1] }) });
    member.fetched(0, [0], 1, { waits: new Map([[0, { attempts: 1, ms: 10_000 }]]) });
    member.step({ type: "drain" });
    member.commitAll();
    member.barrier();
    return member.lastCommit.mayRun;
  };
  expect(named("failure", GrantPhase.granted)).toEqual([]);
  expect(named("failure", DIRTY_FLAG)).toEqual([0, 1]);
  expect(named("threw", GrantPhase.granted)).toEqual([0, 1]);
});

test("R22: a draining owner commits a task that its former owner has finished meanwhile", () => {
  const { cell, name } = drainsWithLongHandler(false);
  const owner = cell.assignment[0]!;
  cell.drainNode(ALL.find((each) => each !== name && each !== owner)!);
  cell.produce(0);
  cell.advance(3_000);
  cell.drainNode(owner);
  cell.end(cell.runs[0]!, "success");
  cell.advance(100);
  cell.end(cell.runs[1]!, "success");
  cell.advance(500);
  expect(cell.committed).toEqual([2]);
});

test("R22: a draining node that still has work joins the in-sync set", () => {
  const { cell, name } = drainsWithLongHandler(true);
  expect(cell.leaderName()).not.toBe(name);
  expect(cell.inSync.incarnations).toContain(cell.node(name).incarnation);
});

test("R22: a drained member stays in the set until another node takes its place", () => {
  const leader = new OneLeader().activate("m/1").own("m/1");
  leader.acknowledge("m/1", DRAINED);
  leader.tick(500);
  expect(leader.all("write-in-sync")).toHaveLength(1);
  expect(leader.messagesTo("m/1", "refused")).toEqual([]);
  leader.attach("p/1");
  leader.acknowledge("p/1");
  leader.tick();
  expect(leader.last("write-in-sync").incarnations).toEqual(["L/1", "m/1", "p/1"]);
  leader.setWritten();
  leader.acknowledge("m/1", DRAINED);
  expect(leader.last("write-in-sync").incarnations).toEqual(["L/1", "p/1"]);
  expect(leader.messagesTo("m/1", "refused")).toEqual([]);
  leader.setWritten();
  expect(leader.messagesTo("m/1", "refused").at(-1)!.reason).toBe("drained");
});

test("R22: the leader revokes the grants of a drained member, and then removes it from the set", () => {
  const leader = new OneLeader().activate("m/1", "n/1").own("m/1");
  leader.claim("m/1", claimOf(1, [0]));
  leader.acknowledge("m/1", DRAINED);
  expect(leader.all("write-in-sync")).toHaveLength(1);
  expect(leader.question("m/1")).toMatchObject([{ offset: 0, revoke: true }]);
  leader.answer("m/1", "refused");
  leader.acknowledge("n/1");
  leader.acknowledge("m/1", DRAINED);
  leader.tick();
  leader.tick();
  expect(leader.last("write-in-sync").incarnations).toEqual(["L/1", "n/1"]);
});

test("R22: a leader that drains resigns, unless all other nodes drain too", () => {
  const leader = new OneLeader().activate("m/1", "n/1");
  leader.step({ type: "drain" });
  leader.tick(500);
  expect(leader.core.leader).toBeNull();
  expect(leader.last("resign").epoch).toBe(5);
  const last = new OneLeader().activate("m/1");
  last.report("m/1", { draining: true });
  last.step({ type: "drain" });
  last.tick(500);
  expect(last.core.leader).not.toBeNull();
});

function allDrain(): OneLeader {
  const leader = new OneLeader().activate("m/1").own("m/1");
  leader.claim("m/1", claimOf(1, [0]));
  leader.step({ type: "group-left" });
  leader.acknowledge("m/1", DRAINED);
  leader.step({ type: "drain" });
  return leader;
}

function drainOn(leader: OneLeader): void {
  for (let i = 0; i < 4; i++) {
    leader.tick(500);
    leader.acknowledge("m/1", DRAINED);
  }
}

test("R22: when all nodes drain, the watermarks are written once more; then all stop, whatever the outcome", () => {
  for (const outcome of ["written", "unknown"] as const) {
    const leader = allDrain();
    leader.report("m/1", { ...DRAINED, finished: [outcomeBatchOf(GrantPhase.executed, [0])] });
    const writes = leader.all("write-watermarks").length;
    drainOn(leader);
    expect(leader.all("write-watermarks")).toHaveLength(writes + 1);
    expect(leader.all("stopped")).toEqual([]);
    leader.watermarksWritten(outcome);
    expect(leader.messagesTo("m/1", "refused").at(-1)!.reason).toBe("drained");
    leader.tick();
    expect(leader.last("stopped")).toMatchObject({ clean: true });
    expect(leader.all("write-watermarks")).toHaveLength(writes + 1);
  }
});

test("R22: when all nodes drain, they stop only after they have given back what they hold", () => {
  const leader = allDrain();
  const writes = leader.all("write-watermarks").length;
  drainOn(leader);
  expect(leader.all("write-watermarks")).toHaveLength(writes);
  leader.answer("m/1", "refused");
  drainOn(leader);
  expect(leader.all("write-watermarks")).toHaveLength(writes + 1);
});

test("R22: a node that drains waits for its handlers, and then for drainTimeoutMs at most", () => {
  const member = granted(1);
  member.step({ type: "drain" });
  member.tick(60_000);
  expect(member.all("stopped")).toEqual([]);
  member.end(0, "success");
  member.tick(29_999);
  expect(member.all("stopped")).toEqual([]);
  member.tick(1);
  expect(member.all("stopped")).toMatchObject([{ clean: false }]);
});

test("R22: a node that drains before a leader has let it in stops at once", () => {
  const node = new OneCore("a");
  node.step({ type: "session", state: "connected" });
  node.step({ type: "members", members: ["a/1", "b/1"] });
  node.step({ type: "leader", leader: { incarnation: "b/1", epoch: 3 } });
  expect(node.all("dial")).toHaveLength(1);
  node.step({ type: "drain" });
  expect(node.all("stopped")).toMatchObject([{ clean: true }]);
});

test("R23a: a failed attempt is repeated under the same grant, after its delay; after the last one the task is dead", () => {
  const member = new OneMember({ settings: { hasExactDelays: true } }).own().deliver(0, 1);
  const grantNumber = member.answerClaim();
  for (const [attempt, waitMs] of [
    [1, 100],
    [2, 200],
  ] as const) {
    expect(member.last("execute")).toMatchObject({
      attempts: Uint8Array.of(attempt),
      grantNumbers: Float64Array.of(grantNumber),
    });
    member.end(0, "failure");
    member.tick(waitMs - 1);
    member.commitDone();
    expect(member.started).toHaveLength(attempt);
    member.tick(1);
    member.commitDone();
    expect(member.started).toHaveLength(attempt + 1);
  }
  member.end(0, "failure");
  expect(member.all("side-topic-write")).toMatchObject([{ kind: "dead", reason: "attempts", attempts: 3 }]);
});

test("R23a: a task that failed for good, or is not valid, is dead when the write to the dead topic is acknowledged", () => {
  for (const [outcome, expected] of [
    ["failedForGood", { kind: "dead", reason: "failed-for-good", attempts: 1 }],
    ["invalid", { kind: "dead", reason: "invalid", attempts: 0 }],
  ] as const satisfies [keyof typeof AttemptResult, object][]) {
    const member = new OneMember().own().deliver(0, 1);
    const grantNumber = member.answerClaim();
    member.end(0, outcome);
    expect(member.last("side-topic-write")).toMatchObject(expected);
    expect(member.stateOf(0)).toBe(LocalTaskState.writing);
    expect(member.ask(0, grantNumber, true)).toBe("running");
    member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: true });
    expect(member.stateOf(0)).toBe(LocalTaskState.dead);
    member.tick(60_000);
    expect(member.started).toEqual([0]);
  }
});

test("R23a: a refused write to the dead topic is repeated; only then the task is dead, and is reported to the leader", () => {
  const member = granted(1, { topic: { attemptsMax: 1 } });
  member.end(0, "failure");
  member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: false });
  expect(member.stateOf(0)).toBe(LocalTaskState.writing);
  member.acknowledge();
  member.tick(1_000);
  expect(member.all("side-topic-write")).toHaveLength(2);
  member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: true });
  member.tick(5);
  expect(member.finished.at(-1)!.phase).toBe(GrantPhase.dead);
});

test("R23a: a failed task is given back with its number of attempts, also if it failed after a rebalance", () => {
  for (const outcome of ["failure", "failedForGood"] as const) {
    const member = new OneMember().own().deliver(0, 1);
    const grantNumber = member.answerClaim();
    if (outcome === "failedForGood") member.lose();
    member.end(0, outcome);
    expect(member.ask(0, grantNumber, true)).toBe("refused");
    expect(member.sent("answer").at(-1)!.items[0]!.attempts).toBe(1);
    expect(member.all("side-topic-write")).toEqual([]);
  }
});

test("R23a: the next holder of a task goes on counting its attempts, and needs no check", () => {
  const leader = new OneLeader().activate("m/1", "n/1").own("m/1");
  leader.claim("m/1", claimOf(1, [0]));
  leader.moveTo("n/1", 2);
  leader.doubt("n/1", doubtsOf(2, [0], IN_TWO));
  leader.answer("m/1", "refused", { attempts: 2 });
  expect(leader.doubt("n/1", doubtsOf(3, [0], IN_TWO))).toEqual(["granted"]);
  expect([...leader.verdicts("n/1", 3)!.attempts]).toEqual([2]);
  const next = new OneMember().own().deliver(0, 1);
  next.answerClaim(ClaimVerdict.granted, 2);
  expect(next.started).toEqual([]); // its back-off goes on here
  next.tick(300);
  next.commitAll();
  expect([...next.last("execute").attempts]).toEqual([3]);
});

test("R23b: a run that ended unknown does not count as failed: the node asks about the task again", () => {
  const member = granted(1);
  member.end(0, "unknown");
  member.tick(5);
  expect(member.stateOf(0)).toBe(LocalTaskState.doubtful);
  expect([...member.report.doubts.at(-1)!.openRuns]).toEqual([LastRunEnd.unknown]);
  expect(member.core.ctx.totals).toMatchObject({ unknownEnds: 1, failedAttempts: 0 });
});

function threwOnce(attemptsMax: number): OneMember {
  const member = granted(1, {
    topic: { hasCheck: true, attemptsMax, retryDelaysMs: [1_000] },
    settings: { hasExactDelays: true },
  });
  member.end(0, "threw");
  member.tick(5);
  expect([...member.report.doubts.at(-1)!.openRuns]).toEqual([LastRunEnd.threw]);
  expect(member.core.ctx.totals).toMatchObject({ unknownEnds: 0, failedAttempts: 1 });
  member.answerDoubts(ClaimVerdict.adopted);
  return member;
}

test("R23b: after an attempt that threw, the check is asked at the end of the delay, before the next attempt", () => {
  const member = threwOnce(5);
  member.tick(400);
  expect(member.all("check")).toHaveLength(0);
  member.acknowledge();
  member.tick(700);
  member.answerCheck("not-executed");
  expect(member.started).toEqual([0, 0]);
  expect([...member.last("execute").attempts]).toEqual([2]);
});

test("R23b: when the last attempt threw, the task is dead only if the check says that it did not run", () => {
  const dead = threwOnce(1);
  dead.tick();
  dead.answerCheck("not-executed");
  expect(dead.last("side-topic-write")).toMatchObject({ kind: "dead", reason: "attempts", attempts: 1 });
  const done = threwOnce(1);
  done.tick();
  done.answerCheck("executed");
  expect(done.stateOf(0)).toBe(LocalTaskState.alreadyDone);
});

test("a record whose check finds no usable id or time is dead at once", () => {
  const member = threwOnce(5);
  member.tick(1_500);
  member.answerCheck("invalid");
  expect(member.last("side-topic-write")).toMatchObject({ kind: "dead", reason: "invalid" });
});

test("if a record cannot be decoded yet, the node tries again after a growing pause and counts no attempt", () => {
  const member = granted(1, { topic: { attemptsMax: 1 } });
  for (const [times, pauseMs] of [
    [1, 200],
    [2, 400],
  ] as const) {
    member.end(0, "notYet");
    member.tick(pauseMs - 20);
    member.commitAll();
    expect(member.started).toHaveLength(times);
    member.tick(20);
    member.commitAll();
    member.acknowledge();
    expect(member.started).toHaveLength(times + 1);
  }
  expect([...member.last("execute").attempts]).toEqual([1]);
});

test("R23a: if the server of `decode` stays down, the task moves to the later topic and has used no attempt", () => {
  const member = granted(1, { settings: { retryInPlaceMs: 1_000 } });
  for (let times = 0; times < 10 && member.stateOf(0) === LocalTaskState.executing; times++) {
    member.end(0, "notYet");
    member.tick(500);
    member.commitAll();
    member.acknowledge();
  }
  expect(member.started).toHaveLength(3);
  expect(member.all("side-topic-write")).toMatchObject([{ kind: "later", reason: "later", attempts: 0 }]);
});

test("R23g: a task is poison after unknownMax runs that ended unknown; runs that threw do not count", () => {
  const verdictsAfter = (openRun: LastRunEnd, runs: number): (string | undefined)[] => {
    const leader = new OneLeader().activate("m/1").own("m/1");
    leader.claim("m/1", claimOf(1, [0]));
    let number = 2;
    const ask = () => leader.doubt("m/1", doubtsOf(number++, [0], { openRuns: Uint8Array.of(openRun) }))[0];
    return Array.from({ length: runs }, () => {
      expect(ask()).toBe("wait");
      leader.now += 2_000;
      return ask();
    });
  };
  expect(verdictsAfter(LastRunEnd.threw, 5)).toEqual(Array.from({ length: 5 }, () => "adopted"));
  expect(verdictsAfter(LastRunEnd.unknown, 3)).toEqual(["adopted", "adopted", "poison"]);
});

test("R23g: in a cell the third run that ends unknown parks the task, and the partition goes on", () => {
  const cell = runningCell();
  cell.handler = (run) => ({ ms: 20, outcome: run.offset === 3 ? "unknown" : "success" });
  cell.check = () => "not-executed";
  cell.produceMany(0, 10);
  cell.drain();
  expect(cell.runsOf(0, 3)).toHaveLength(3);
  expect(cell.sideTopicWrites).toEqual([{ kind: "parked", partition: 0, offset: 3, reason: "poison" }]);
});

test("R23g: when a node dies, a task counts as run only if the node had said that its check or handler begins", () => {
  const verdictAfterDeaths = (...told: GrantPhase[]): string => {
    const nodes = ["m/1", "n/1", "o/1", "p/1"];
    const leader = new OneLeader().activate(...nodes);
    let verdict = "";
    nodes.forEach((name, i) => {
      const generation = 1 + i;
      if (i === 0) {
        leader.own(name);
        leader.claim(name, claimOf(1, [0]));
      } else {
        leader.moveTo(name, generation, { mayRun: Float64Array.of(0, 1) });
        verdict = leader.doubt(name, doubtsOf(generation, [0], { generation, ownership: generation }))[0]!;
      }
      for (const phase of told) leader.acknowledge(name, { finished: [outcomeBatchOf(phase, [0])] });
      leader.detach(name);
      leader.step({ type: "death-proven", incarnation: name });
      leader.pass(4_000);
    });
    return verdict;
  };
  expect(verdictAfterDeaths()).toBe("adopted");
  expect(verdictAfterDeaths(GrantPhase.executing)).toBe("poison");
  expect(verdictAfterDeaths(GrantPhase.executing, GrantPhase.granted)).toBe("adopted");
});

test("R23g: a node reports to the leader before it begins a doubt's check or handler, and when a check decided nothing", () => {
  const told = (effects: readonly CoreEffect[]): GrantPhase[] =>
    effects.flatMap((effect) =>
      effect.type === "send" && effect.message.kind === "report"
        ? effect.message.finished.map(({ phase }) => phase).filter((phase) => phase <= GrantPhase.executing)
        : [],
    );
  const checked = doubted("park", ClaimVerdict.adopted);
  expect(told(checked.effects)).toEqual([GrantPhase.executing]);
  expect(told(checked.answerCheck("not-executed"))).toEqual([]);
  expect(checked.last("execute")).toMatchObject({ offsets: Float64Array.of(0), afterSends: false });
  expect(told(doubted("park", ClaimVerdict.adopted).answerCheck("unknown"))).toEqual([GrantPhase.granted]);
  const unchecked = doubted("execute", ClaimVerdict.adopted, false);
  expect(told(unchecked.effects)).toEqual([GrantPhase.executing]);
  expect(unchecked.last("execute").afterSends).toBe(true);
  const fresh = granted(1);
  expect(fresh.last("execute").afterSends).toBe(false);
  expect(told(fresh.effects)).toEqual([]);
});

test("J5: another record with the same task id is dropped if the first was done, checked if nobody knows, and else runs", () => {
  const other = (phase: GrantPhase) => {
    const leader = new OneLeader().activate("m/1").own("m/1");
    leader.claim("m/1", claimOf(1, [0], PAY_7));
    leader.report("m/1", { finished: [outcomeBatchOf(phase, [0])] });
    leader.doubt("m/1", doubtsOf(2, [1], PAY_7));
    if (leader.question("m/1").length > 0) leader.answer("m/1", "executed", { taskId: "pay-7" });
    return leader.doubt("m/1", doubtsOf(3, [1], PAY_7))[0];
  };
  expect([GrantPhase.executed, GrantPhase.alreadyDone].map(other)).toEqual(["duplicate", "duplicate"]);
  expect([GrantPhase.parked, GrantPhase.unclear].map(other)).toEqual(["adopted", "adopted"]);
  expect(other(GrantPhase.dead)).toBe("granted");
});

test("R23a: a node that has lost the partition does not repeat a refused write to the dead topic", () => {
  const member = new OneMember({ topic: { attemptsMax: 1 } }).own().deliver(0, 1);
  const grantNumber = member.answerClaim();
  member.end(0, "failure");
  member.lose();
  expect(member.ask(0, grantNumber, true)).toBe("running");
  member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: false });
  expect(member.ask(0, grantNumber, true)).toBe("refused");
  member.tick(5_000);
  expect(member.all("side-topic-write")).toHaveLength(1);
});

test("R23a: a start that the runner refused at the last moment does not count as an attempt", () => {
  const member = granted(1);
  member.end(0, "notStarted");
  expect(member.partition.attempts[0]).toBe(0);
  expect(member.stateOf(0)).toBe(LocalTaskState.asked);
});

test("R24: the leader refuses claims of a node that does not own the partition, or owned it only before the last rebalance", () => {
  const leader = new OneLeader().activate("m/1", "n/1").own("m/1");
  leader.moveTo("n/1", 2);
  expect(leader.claim("m/1", claimOf(1, [0]))).toEqual(["refused"]);
  expect(leader.doubt("m/1", doubtsOf(2, [0]))).toEqual(["refused"]);
  expect(leader.claim("m/1", claimOf(3, [0], { generation: 2 }))).toEqual(["refused"]);
  expect(leader.claim("n/1", claimOf(4, [0], IN_TWO))).toEqual(["granted"]);
  leader.own("m/1");
  expect(leader.claim("n/1", claimOf(5, [1], IN_TWO))).toEqual(["granted"]);
});

test("R24: when group generations restart at one, the new owner is accepted once the old one reports that too, or is gone", () => {
  for (const ends of ["counts again", "is gone"]) {
    const leader = new OneLeader().activate("m/1", "n/1", "o/1").own("m/1", { generation: 9 });
    leader.report("n/1", { partitions: [partitionReportOf({ ownership: 2, generation: 1 })] });
    leader.acknowledgeAll();
    expect(leader.messagesTo("n/1", "partitions")).toEqual([]);
    if (ends === "is gone") leader.detach("m/1");
    else leader.acknowledge("m/1", { generation: 1 });
    leader.tick();
    expect(leader.leader.state.owners.of(0)).toMatchObject({ incarnation: "n/1", generation: 1, rejected: null });
  }
});

test("R24: a report with a low group generation goes on waiting when the present owner repeats its own report", () => {
  const leader = new OneLeader().activate("m/1", "n/1", "o/1").own("m/1", { generation: 9 });
  leader.report("n/1", { partitions: [partitionReportOf({ ownership: 2, generation: 1 })] });
  leader.report("m/1", { generation: 9, partitions: [partitionReportOf({ generation: 9 })] });
  leader.detach("m/1");
  leader.tick();
  expect(leader.leader.state.owners.of(0)).toMatchObject({ incarnation: "n/1", generation: 1 });
});

test("R24: the leader's status shows how far each node has come", () => {
  const leader = new OneLeader().activate("m/1");
  const row = { generation: 1, delivered: 9, claimed: 8, executed: 7, committed: 6 };
  leader.receiveFrom("m/1", reportOf(leader.epoch, 50, { progress: [{ partitionId: 0, ...row }] }));
  const { peers } = coreStatus(leader.core, leader.now).leaderStatus!;
  expect(peers.find(({ incarnation }) => incarnation === "m/1")!.progress).toEqual([{ pid: 0, ...row }]);
});

test("R24: a node reports how far it has come", () => {
  const member = granted(5);
  member.end(0, "success");
  member.tick(500);
  const row = { partitionId: 0, generation: 1, delivered: 5, claimed: 5, executed: 1, committed: 0 };
  expect(member.reports.flatMap((report) => report.progress).at(-1)).toEqual(row);
});
