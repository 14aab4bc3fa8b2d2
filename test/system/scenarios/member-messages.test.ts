/** Messages reach a member in an unusual order. The test sends the leader's messages. */
import { expect, test } from "bun:test";
import { ClaimVerdict } from "../../../src/core/protocol/messages.ts";
import { metadataOf, OneMember, syncChunk } from "../../core/one-member.ts";

function answersLastReport(member: OneMember): void {
  member.say({ kind: "ack", epoch: member.epoch, number: member.report.number, leaseMs: 3_000 });
}

function granted(count: number): OneMember {
  const member = new OneMember();
  member.own();
  member.deliver(0, count);
  member.answerClaim(ClaimVerdict.granted);
  return member;
}

test("R5: a member is getting a new state: it no longer acknowledges the old one", () => {
  const member = new OneMember();
  const state = { ...syncChunk(1, true), seq: 7 };
  member.say(state);
  expect(member.report).toMatchObject({ appliedEpoch: 1, appliedSeq: 7 });
  member.say({ ...state, last: false });
  member.tick(500);
  expect(member.report).toMatchObject({ appliedEpoch: 0, appliedSeq: 0 });
});

test("R6: a member has more doubts than it may ask about at once: it asks about the oldest first, so that each gets its turn", () => {
  const member = new OneMember({ settings: { doubtPageMax: 2, reportsInFlightMax: 1 } });
  member.own();
  member.deliver(0, 4);
  member.answerClaim(ClaimVerdict.doubtful);
  const pages = () => member.reports.flatMap(({ doubts }) => doubts.map(({ offsets }) => offsets.base));
  for (let i = 0; pages().length === 0 && i < 10; i++) {
    member.acknowledge();
    member.tick(2);
  }
  member.answerDoubts(ClaimVerdict.wait);
  expect(pages()).toEqual([0]);
  member.tick(300);
  member.acknowledge();
  expect(pages()).toEqual([0, 2]);
});

test("R10: an adoption in the next epoch has the same stamp as the old one: the answer of the old check does not count", () => {
  const member = new OneMember({ topic: { hasCheck: true } });
  member.own();
  member.deliver(0, 1);
  member.answerClaim(ClaimVerdict.doubtful);
  member.claim();
  const grantNumber = member.answerDoubts(ClaimVerdict.adopted);
  const { partitionId, offset, epoch } = member.last("check");
  member.epoch = 2;
  member.say({ kind: "welcome", epoch: 2, active: true, resumeSeq: 0, member: true });
  member.claim();
  member.inform();
  member.claim();
  const { number, ownership } = member.reports.flatMap(({ doubts }) => doubts).at(-1)!;
  const answer = {
    attempts: new Uint8Array(0),
    firsts: new Float64Array(0),
    results: Uint8Array.of(ClaimVerdict.adopted),
    grantNumbers: Float64Array.of(grantNumber),
  };
  member.say({ kind: "verdicts", epoch: 2, batches: [{ number, partitionId: 0, ownership, ...answer }] });
  expect(member.all("check")).toHaveLength(2);
  member.step({ type: "check-result", partitionId, offset, epoch, grantNumber, answer: "not-executed" });
  expect(member.started).toEqual([]);
  member.step({ type: "check-result", partitionId, offset, epoch: member.epoch, grantNumber, answer: "not-executed" });
  expect(member.started).toEqual([0]);
});

test("R14: a commit is refused after the member has joined again: the member commits in the new group generation", () => {
  const member = granted(3);
  member.end(0, "success");
  member.tick(200);
  expect(member.core.member.commits.busy).toBe(true);
  const { number } = member.last("commit");
  member.group++;
  const partition = { partitionId: 0, committed: 0, metadata: metadataOf({ position: 0 }), logStart: 0, logEnd: 1_000 };
  member.step({ type: "assigned", generation: member.group, partitions: [partition] });
  member.step({ type: "commit-result", number, outcome: "refused", reason: "ILLEGAL_GENERATION" });
  member.tick(200);
  member.acknowledge();
  member.inform();
  member.tick(200);
  expect(member.last("commit").generation).toBe(member.group);
  expect(member.core.member.commits.busy).toBe(true);
});

for (const { ends, position } of [
  { ends: [], position: 0 },
  { ends: [0, 1, 2], position: 3 },
]) {
  const where =
    position === 0
      ? "above the committed position: it still takes records of the old epoch"
      : "below the committed position: it stops at a record of the old epoch";
  test(`R14: the next owner reads a commit, and the log's leader epoch rose ${where}`, () => {
    const member = new OneMember();
    member.own();
    member.deliver(0, 2, [], { logEpoch: 4 });
    member.answerClaim(ClaimVerdict.granted);
    member.deliver(2, 2, [], { logEpoch: 5 });
    member.answerClaim(ClaimVerdict.granted);
    member.commitAll();
    for (const offset of ends) member.end(offset, "success");
    member.tick(200);
    const commit = member.last("commit").commits[0]!;
    expect(commit.position).toBe(position);
    const next = new OneMember();
    next.own({ metadata: commit.metadata, committed: position });
    next.deliver(position, 1, [], { logEpoch: 4 });
    expect(next.all("alarm").map(({ code }) => code)).toEqual(position === 0 ? [] : ["truncated"]);
    expect(next.reports.flatMap(({ claims }) => claims)).toHaveLength(position === 0 ? 1 : 0);
  });
}

test("R15: the leader ignored a report about a partition, because its right to lead was over: the member sends it again", () => {
  const member = new OneMember();
  const partitions = [{ partitionId: 0, committed: null, metadata: "", logStart: 0, logEnd: 10 }];
  member.step({ type: "assigned", generation: 1, partitions });
  member.tick();
  const first = member.reports.length;
  expect(member.reports.flatMap((report) => report.partitions)).toHaveLength(1);
  member.tick(4_000);
  answersLastReport(member);
  member.tick(20);
  expect(member.reports.slice(first).flatMap((report) => report.partitions)).toHaveLength(1);
});

test("R15: a commit says which tasks are done, and its outcome is unknown: the member makes it again, even if nothing has changed", () => {
  const member = granted(3);
  member.end(1, "success");
  member.tick(200);
  member.commitDone("unknown");
  const before = member.all("commit").length;
  member.tick(200);
  expect(member.all("commit")).toHaveLength(before + 1);
  member.commitDone();
  member.tick(200);
  expect(member.all("commit")).toHaveLength(before + 1);
});

test("R17: the leader answers the last of many reports: the others no longer count as under way", () => {
  const member = new OneMember();
  member.own();
  for (let i = 0; i < 8; i++) member.tick(500);
  expect(member.core.member.state.lease.inFlight).toBeGreaterThan(4);
  answersLastReport(member);
  member.tick(20);
  expect(member.core.member.state.lease.inFlight).toBeLessThan(2);
});

test("R17: the leader ignored some reports, because its right to lead was over: the member sends all of their contents again", () => {
  const member = granted(2);
  const claims = member.reports.length;
  member.end(0, "success");
  member.deliver(2, 1, [], { claim: false });
  for (let i = 0; i < 8; i++) {
    member.tick(500);
    if (member.core.member.commits.busy) member.commitDone();
  }
  const before = member.reports.length;
  expect(member.reports.slice(claims).flatMap(({ finished }) => finished)).not.toEqual([]);
  answersLastReport(member);
  for (let i = 0; i < 4; i++) {
    member.tick(20);
    member.acknowledge();
  }
  const again = member.reports.slice(before);
  expect(again.flatMap(({ finished }) => finished.map(({ offsets }) => offsets.base))).toContain(0);
  expect(again.flatMap(({ commits }) => commits.map(({ position }) => position))).toContain(1);
  expect(again.flatMap(({ doubts }) => doubts.map(({ offsets }) => offsets.base))).toContain(2);
});

test("E18: a partition belongs to a topic that was replaced: it stops at once, the leader hears nothing of it, and nothing is committed", () => {
  const member = new OneMember();
  const partition = {
    partitionId: 0,
    committed: null,
    metadata: "",
    logStart: 0,
    logEnd: 9,
    replaced: "another topic",
  };
  member.step({ type: "assigned", generation: 1, partitions: [partition] });
  expect(member.last("positions").partitions[0]).toMatchObject({ position: 0, paused: true });
  expect(member.last("alarm")).toMatchObject({ code: "truncated", message: expect.stringContaining("another topic") });
  for (let i = 0; i < 20; i++) {
    member.tick(100);
    member.acknowledge();
  }
  member.deliver(0, 2, [], { claim: false });
  expect(member.reports.flatMap(({ partitions }) => partitions)).toEqual([]);
  expect(member.all("commit")).toEqual([]);
});

test("R22: a leader that drains refuses a node that does not drain: the node does not stop", () => {
  const member = new OneMember();
  member.say({ kind: "refused", epoch: member.epoch, reason: "drained" });
  expect(member.all("stopped")).toEqual([]);
  member.step({ type: "leader", leader: null });
  expect(member.core.role).not.toBe("stopped");
});

test("R23g: a run ended unknown, and its task is adopted twice: the run counts once", () => {
  const member = new OneMember({ topic: { hasCheck: true } });
  member.own();
  member.deliver(0, 1);
  member.answerClaim(ClaimVerdict.granted);
  member.end(0, "unknown");
  member.claim();
  const pages = () => member.reports.flatMap(({ doubts }) => doubts);
  expect([...pages().at(-1)!.openRuns]).toEqual([1]);
  member.answerDoubts(ClaimVerdict.adopted);
  member.step({ type: "clock-jump" });
  member.tick(500);
  member.acknowledge();
  member.claim();
  expect([...pages().at(-1)!.openRuns]).toEqual([0]);
});
