/** A task that waits in `<topic>.later` is not dead, whichever node reports it. */
import { expect, test } from "bun:test";
import { JournalOutcome } from "../../src/core/protocol/outcomes.ts";
import { LocalTaskState } from "../../src/core/member/partition/task-life.ts";
import { DELAYED_FLAG, GrantPhase, ClaimVerdict } from "../../src/core/protocol/messages.ts";
import { granted, OneMember } from "./one-member.ts";
import { IN_TWO, OneLeader } from "./one-leader.ts";
import { claimOf, doubtsOf, outcomeBatchOf } from "./support.ts";
import { putEntry } from "../support/entries.ts";

const endsOf = (member: OneMember): number[] =>
  member.all("write-rows").flatMap(({ rows }) => rows.flatMap(({ ends }) => [...ends]));

function delayed(): OneMember {
  const member = granted(1, { topic: { retryDelaysMs: [60_000] } });
  member.end(0, "failure");
  member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: true });
  return member;
}

test("R23c: a node reports a task as delayed, both unasked and when it is asked", () => {
  const member = delayed();
  expect(member.stateOf(0)).toBe(LocalTaskState.delayed);
  expect(member.ask(0, 1, true)).toBe("delayed");
  member.tick(200);
  expect(member.finished).toMatchObject([{ phase: GrantPhase.dead, delayed: true }]);
});

test("J2: a delayed task that is delivered to its node again gets no row that calls it dead", () => {
  const member = delayed();
  member.lose();
  const { table } = member.core.replica;
  table.partition(0).restartAt(0);
  putEntry(table.partition(0), 0, { holder: member.incarnation, phaseByte: GrantPhase.granted });
  member.own().deliver(0, 1);
  member.tick(200);
  expect(member.stateOf(0)).toBe(LocalTaskState.delayed);
  expect(endsOf(member)).toEqual([JournalOutcome.postponed, JournalOutcome.postponed]);
});

test.each([
  ["delayed", DELAYED_FLAG, JournalOutcome.postponed],
  ["dead", 0, JournalOutcome.failedElsewhere],
] as const)("J2: the next owner of a task that another node left %s writes a row that says so", (state, flags, end) => {
  const member = new OneMember().own().deliver(0, 1, ["pay-7"]);
  const { table } = member.core.replica;
  member.answerClaim(ClaimVerdict.doubtful);
  putEntry(table.partition(0), 0, { holder: "other/1", grantNumber: 99, phaseByte: GrantPhase.dead | flags });
  member.tick(5);
  member.answerDoubts(ClaimVerdict.failed);
  expect(member.stateOf(0)).toBe(LocalTaskState[state]);
  member.tick(200);
  expect(endsOf(member)).toEqual([end]);
  expect(member.core.ctx.totals).toMatchObject({ dropped: 1, later: 0, dead: 0 });
});

test.each(["report", "answer"])("R23c: the leader's table keeps that a task is delayed, after a %s", (how) => {
  const leader = new OneLeader().activate("m/1", "n/1").own("m/1");
  leader.claim("m/1", claimOf(1, [0]));
  if (how === "report")
    leader.report("m/1", { finished: [{ ...outcomeBatchOf(GrantPhase.dead, [0]), delayed: true }] });
  leader.moveTo("n/1", 2);
  leader.doubt("n/1", doubtsOf(2, [0], IN_TWO));
  if (how === "answer") leader.answer("m/1", "delayed");
  expect(leader.doubt("n/1", doubtsOf(3, [0], IN_TWO))).toEqual(["failed"]);
  leader.report("n/1", { finished: [outcomeBatchOf(GrantPhase.dead, [0])] });
  const table = leader.core.replica.table.partition(0);
  expect([table.isDelayed(0), table.isDirty(0), table.read(0)!.dirty]).toEqual([true, false, false]);
});
