import { expect, test } from "bun:test";
import { Lease } from "../../src/core/member/membership/lease.ts";
import type { PendingClaim } from "../../src/core/member/state/pending-claims.ts";
import { LocalTaskState } from "../../src/core/member/partition/task-life.ts";
import { GrantPhase, ClaimVerdict } from "../../src/core/protocol/messages.ts";
import { granted, metadataOf, OneMember, syncChunk } from "./one-member.ts";
import { hashesOf, offsetsOf, type Overrides, runningCell } from "./support.ts";

const ONE_SLOT = { settings: { concurrency: 1 } };

function asking(count: number, overrides?: Overrides): OneMember {
  return new OneMember(overrides).own().deliver(0, count);
}

function rejoin(member: OneMember, metadata = ""): void {
  member.barrier();
  member.own({ committed: 0, metadata }).deliver(0, 2);
}

test("R8: a record that is delivered again joins its task if the node runs it or has executed it", () => {
  const member = granted(2);
  member.end(1, "success");
  rejoin(member);
  expect([member.stateOf(0), member.stateOf(1)]).toEqual([LocalTaskState.executing, LocalTaskState.executed]);
  expect(member.claimed).toEqual([0, 1]);
  member.end(0, "success");
  expect(member.stateOf(0)).toBe(LocalTaskState.executed);
  expect(member.started).toEqual([0, 1]);
});

test("R21: a node does not ask about the doubts of a partition that is stopped", () => {
  const member = asking(2);
  member.step({ type: "partition-problem", partitionId: 0, problem: "out-of-range" });
  member.answerClaim(ClaimVerdict.doubtful);
  const said = member.reports.length;
  for (let i = 0; i < 20; i++) {
    member.acknowledge();
    member.tick(1);
  }
  expect(member.reports.length - said).toBeLessThanOrEqual(1);
});

test("R13: a task that the node has executed stays executed when the last commit calls it final", () => {
  const member = granted(2);
  member.end(1, "success");
  rejoin(member, metadataOf({ position: 0, mayRun: [0, 1], finals: Uint8Array.of(0b10) }));
  expect(member.stateOf(1)).toBe(LocalTaskState.executed);
});

test("R8: a rebalance makes unstarted grants void; their tasks are asked for again", () => {
  const member = granted(2, ONE_SLOT);
  expect(member.started).toEqual([0]);
  member.barrier();
  expect([...member.core.member.state.revoked.partitions.get(0)!.keys()]).toEqual([0]);
  member.own({ committed: 0 }).deliver(0, 2);
  expect(member.stateOf(1)).toBe(LocalTaskState.asked);
  member.end(0, "success");
  member.tick(1);
  expect(member.started).toEqual([0]);
});

test("R9: nothing starts when the lease is over, neither a first attempt nor a later one", () => {
  const first = asking(1);
  first.now += 3_000;
  first.answerClaim();
  expect(first.started).toEqual([]);
  const second = granted(1);
  second.end(0, "failure");
  second.now += 3_500;
  second.tick();
  expect(second.started).toEqual([0]);
});

test("R9: nothing starts without a recent answer of the watchdog", () => {
  const member = asking(1);
  member.step({ type: "watchdog", healthyUntil: member.now });
  member.answerClaim();
  expect(member.started).toEqual([]);
  member.step({ type: "watchdog", healthyUntil: member.now + 1_000 });
  expect(member.started).toEqual([0]);
  expect(member.last("execute").validUntil).toBe(member.now + 1_000);
});

test("R9: nothing starts while a rebalance is under way", () => {
  const member = granted(1).deliver(1, 1);
  member.end(0, "success");
  member.tick(200);
  member.step({ type: "revoked" });
  expect(member.partition.reservedOffsets.mayStart(1)).toBe(true);
  expect(member.all("revoke-done")).toEqual([]);
  member.answerClaim();
  expect(member.stateOf(1)).toBe(LocalTaskState.granted);
  expect(member.started).toEqual([0]);
});

test("R9: a node ignores a verdict for an earlier assignment of the partition", () => {
  const member = asking(1);
  const { number, ownership } = member.claims.at(-1)!;
  rejoin(member);
  const asked = member.core.member.state.pendingClaims.outstanding as Map<number, PendingClaim>;
  asked.set(number, { ...asked.values().next().value!, ownership });
  member.decide({ number, ownership, results: Uint8Array.of(ClaimVerdict.granted), grantNumbers: Float64Array.of(1) });
  expect(member.started).toEqual([]);
  expect(member.stateOf(0)).toBe(LocalTaskState.asked);
});

test("R9: a lease that was interrupted makes earlier grants void", () => {
  const member = granted(2, ONE_SLOT);
  expect(member.started).toEqual([0]);
  member.now += 3_500;
  member.tick();
  member.end(0, "success");
  member.tick(1);
  member.acknowledge();
  member.tick(1);
  expect(member.started).toEqual([0]);
  expect(member.stateOf(1)).toBe(LocalTaskState.asked);
});

test("R9: the lease number rises only when the former lease had ended", () => {
  const lease = new Lease(0);
  lease.sent(1, 100);
  expect(lease.acknowledged(1, 3_000, 150)).toBe("new");
  lease.sent(2, 1_000);
  expect(lease.acknowledged(2, 3_000, 3_099)).toBe("renewed");
  expect(lease.number).toBe(1);
  lease.sent(3, 3_900);
  expect(lease.acknowledged(3, 3_000, 4_000)).toBe("new");
  expect(lease.number).toBe(2);
});

test("R10: a higher epoch makes every unstarted grant void; running tasks go on", () => {
  const member = granted(2, ONE_SLOT);
  member.say({ kind: "nudge", epoch: 2, partitionIds: [] });
  expect([member.stateOf(0), member.stateOf(1)]).toEqual([LocalTaskState.executing, LocalTaskState.held]);
  member.end(0, "success");
  member.tick(1);
  expect(member.started).toEqual([0]);
  expect(member.stateOf(0)).toBe(LocalTaskState.executed);
});

test.each([
  [true, LocalTaskState.granted],
  [false, LocalTaskState.asked],
])("R10: a node keeps its unstarted grants on a new link only if it is still in sync: %p", (isMember, state) => {
  const member = granted(2, ONE_SLOT);
  member.say({ kind: "welcome", epoch: 1, active: true, resumeSeq: 0, member: isMember });
  expect([member.stateOf(0), member.stateOf(1)]).toEqual([LocalTaskState.executing, state]);
});

test("R10: a higher epoch makes the check of an unstarted task void", () => {
  const member = asking(1);
  member.answerClaim(ClaimVerdict.doubtful);
  member.tick(2);
  member.answerDoubts(ClaimVerdict.adopted);
  const { grantNumber } = member.last("check");
  member.say({ kind: "nudge", epoch: 2, partitionIds: [] });
  expect(member.stateOf(0)).toBe(LocalTaskState.doubtful);
  member.step({
    type: "check-result",
    partitionId: 0,
    offset: 0,
    epoch: member.epoch,
    grantNumber,
    answer: "not-executed",
  });
  expect(member.started).toEqual([]);
  expect(member.core.member.state.slots.checking).toBe(0);
});

test("R10: a task whose verdict got lost with its leader runs without a check", () => {
  const cell = runningCell();
  const leader = cell.activeLeader()!.name;
  const owner = leader === "a" ? "b" : "a";
  cell.groupSessionMs = 60_000; // so that the partition stays with its owner
  cell.move(0, owner);
  cell.advance(100);
  cell.dropMessage = (_from, _to, message) => message.kind === "verdicts";
  cell.produceMany(0, 30);
  cell.advance(100);
  cell.crash(leader);
  cell.dropMessage = () => false;
  cell.drain();
  cell.verifyOnce();
  expect(cell.node(owner).core.ctx.counters.verdictsLost).toBe(30);
  expect(cell.node(owner).core.ctx.settled.regranted).toBe(30);
  expect(cell.checks).toEqual([]);
});

test("R10: a node that still waits for a verdict asks again after an election, a new lease or a broken connection", () => {
  const newLease = (member: OneMember): void => {
    member.tick(3_500);
    member.core.member.state.lease.sent(99, member.now);
    member.say({ kind: "ack", epoch: 1, number: 99, leaseMs: 3_000 });
  };
  for (const happens of [
    (member: OneMember) => member.say({ kind: "nudge", epoch: 2, partitionIds: [] }),
    newLease,
    (member: OneMember) => member.step({ type: "disconnected", connection: 1 }),
  ]) {
    const member = asking(2);
    happens(member);
    expect([...member.partition.doubts.values()].map(({ verdictLost }) => verdictLost)).toEqual([true, true]);
    expect(member.core.ctx.counters.verdictsLost).toBe(2);
  }
});

test("R11: a node that is asked for a task gives it back if the task does not run, also if the node does not know the task", () => {
  const member = asking(3, ONE_SLOT);
  const first = member.answerClaim();
  expect(member.ask(0, first, true)).toBe("running");
  expect(member.ask(1, first + 1, false)).toBe("pending");
  expect(member.ask(1, first + 1, true)).toBe("refused");
  expect(member.stateOf(1)).toBe(LocalTaskState.asked);
  member.end(0, "success");
  expect(member.ask(0, first, true)).toBe("executed");
  member.tick(1);
  expect(member.started).not.toContain(1);
  expect(member.ask(500, 7, true)).toBe("refused");
});

test("R11: a node gives back a record that it must read again: perhaps it cannot read it before another one is done", () => {
  const member = asking(1);
  expect(member.ask(500, 7, false)).toBe("refused");
  expect(member.core.member.state.refusedThrough.get(0)).toBe(7);
});

test("R11: after a refusal a node ignores grants up to the refused grant number", () => {
  const member = asking(1);
  expect(member.ask(0, 5, true)).toBe("refused");
  member.answerClaim();
  expect(member.started).toEqual([]);
  member.tick(2);
  const { number, ownership } = member.claims.at(-1)!;
  member.decide({ number, ownership, results: Uint8Array.of(ClaimVerdict.granted), grantNumbers: Float64Array.of(6) });
  expect(member.started).toEqual([0]);
});

test("R11: refused grant numbers do not count in the next epoch", () => {
  const member = asking(1);
  member.ask(0, 5, true);
  member.say({ kind: "nudge", epoch: 2, partitionIds: [] });
  expect(member.core.member.state.refusedThrough.size).toBe(0);
});

test("R6: a node does not attest that a run ended unknown while it waits for the verdict on its own question", () => {
  const member = asking(1);
  const grantNumber = member.answerClaim();
  member.end(0, "unknown");
  expect(member.reports.flatMap((report) => report.doubts)).toHaveLength(1);
  expect(member.ask(0, grantNumber + 1, false)).toBe("absent");
  member.answerDoubts(ClaimVerdict.wait);
  expect(member.ask(0, grantNumber, false)).toBe("unknown");
});

test("R11: a node that is asked to give back a task whose run ended unknown says so, also after a rebalance", () => {
  const member = asking(1);
  const grantNumber = member.answerClaim();
  member.end(0, "unknown");
  expect(member.ask(0, grantNumber, true)).toBe("unknown");
  rejoin(member);
  expect(member.ask(0, grantNumber, true)).toBe("unknown");
});

test("R7, R11: the log lost a record, and another has its offset: a node does not attest the new record's id", () => {
  const member = new OneMember();
  member.say(syncChunk(1, true));
  member.own().deliver(0, 2, ["pay-7", "new"]);
  const idAt = (offset: number): string | null => {
    member.ask(offset, 0, false);
    const item = member.sent("answer").at(-1)!.items[0]!;
    return item.idKnown ? item.taskId : null;
  };
  const entries = {
    partitionId: 0,
    offsets: offsetsOf(0, 1),
    holder: "z/1",
    firstGrantNumber: 1,
    phases: Uint8Array.of(GrantPhase.executed, GrantPhase.executed),
    unknownRuns: new Uint8Array(0),
    attempts: new Uint8Array(0),
    hashes: hashesOf([0, 1], ["pay-7", "lost"]),
  };
  member.say({ kind: "delta", epoch: 1, delta: { epoch: 1, seq: 1, watermarks: [], entries: [entries] } });
  expect([idAt(0), idAt(1)]).toEqual(["pay-7", null]);
});
