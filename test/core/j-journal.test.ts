import { expect, test } from "bun:test";
import { buildCommitContent } from "../../src/core/member/commits/commit-content.ts";
import { LocalTaskState } from "../../src/core/member/partition/task-life.ts";
import type { CoreEvent } from "../../src/core/protocol/events.ts";
import { ACTIONS } from "../../src/core/protocol/decisions.ts";
import { ENLARGED_MS } from "../../src/core/leader/dedup/journal-record-cache.ts";
import { JournalOutcome } from "../../src/core/protocol/outcomes.ts";
import type { JournalEntry } from "../../src/core/protocol/rows.ts";
import { bitAt } from "../../src/core/member/partition/metadata.ts";
import {
  EarlierDeadLetterKind,
  OriginalRecordMatch,
  LastRunEnd,
  GrantPhase,
  ClaimVerdict,
} from "../../src/core/protocol/messages.ts";
import { coreStatus } from "../../src/node/inspect/read-core-status.ts";
import { IN_TWO, OneLeader, QUARANTINE_MS, SETTLE_MS } from "./one-leader.ts";
import { granted, metadataOf, OneMember } from "./one-member.ts";
import { claimOf, doubtsOf, outcomeBatchOf, hashesOf, listOf, partitionReportOf } from "./support.ts";

const PAY_7 = { ids: ["pay-7"] };

function voting(): OneLeader {
  return new OneLeader().activate("m/1", "n/1").own("m/1");
}

function withoutJournal(count: number): OneMember {
  const member = granted(count, { topic: { attemptsMax: 1 } });
  member.journalAnswers = false;
  return member;
}

function rowsWritten(member: OneMember, end: number | null): void {
  const rows = end === null ? null : { end, atMs: 0 };
  member.step({ type: "rows-written", number: member.last("write-rows").number, rows });
  member.tick(200);
}

/** Returns how the task at each offset ended, according to the rows that the node wrote. */
function endsOf(member: OneMember): Record<number, number> {
  const rows = member.all("write-rows").flatMap((effect) => effect.rows);
  return Object.fromEntries(
    rows.flatMap(({ offsets, ends }) =>
      listOf(offsets).map((offset, i) => [offset, ends[i] ?? JournalOutcome.executed]),
    ),
  );
}

test("J2: a node commits a finished task, or calls it final, only when the journal has its row", () => {
  const member = withoutJournal(2);
  member.end(1, "success");
  member.tick(200);
  member.end(0, "success");
  rowsWritten(member, 1); // the journal now has the row of task 1 only
  member.commitDone();
  member.tick(100);
  expect(member.partition.committable).toBe(0);
  expect([0, 1].map((offset) => bitAt(member.lastCommit.finals, offset))).toEqual([false, true]);
  member.commitDone();
  rowsWritten(member, 2);
  expect(member.last("commit").commits).toMatchObject([{ position: 2 }]);
});

test.each([
  { node: "that still reads the journal", isDone: false, drains: false, waits: false },
  { node: "that still reads the journal, and drains", isDone: false, drains: true, waits: true },
  { node: "that is a little behind the journal", isDone: true, drains: false, waits: true },
])("R14: a rebalance waits for the written rows of a node $node: $waits", ({ isDone, drains, waits }) => {
  const member = new OneMember();
  member.step({ type: "journal-replay", isDone: false });
  if (isDone) member.step({ type: "journal-replay", isDone });
  member.journalAnswers = false;
  member.own({ committed: 0, metadata: metadataOf({ position: 0, journal: { end: 9, atMs: 17 } }) });
  member.deliver(0, 1, ["pay-7"]).answerAll();
  member.commitAll();
  member.end(0, "success");
  if (drains) member.step({ type: "drain" });
  member.barrier();
  expect(member.all("revoke-done")).toEqual([]);
  rowsWritten(member, 10);
  member.tick(10);
  while (member.core.member.commits.busy) member.commitDone();
  expect(member.all("revoke-done")).toHaveLength(waits ? 0 : 1);
  expect(member.lastCommit).toMatchObject({ position: 0, journal: { end: 9, atMs: 17 } });
});

test("J2: rows that the journal has not acknowledged are written again", () => {
  const member = withoutJournal(1);
  member.end(0, "success");
  member.tick(200);
  const [first] = member.all("write-rows");
  rowsWritten(member, null);
  expect(member.partition.committable).toBe(0);
  member.tick(500);
  expect(member.last("write-rows").rows).toEqual(first!.rows);
  expect(member.last("write-rows").number).toBeGreaterThan(first!.number);
  rowsWritten(member, 2);
  expect(member.partition.committable).toBe(1);
});

test("J2: a task that another node finished gets a row of the same class before its commit", () => {
  for (const [verdict, end] of [
    [ClaimVerdict.executed, JournalOutcome.executedElsewhere],
    [ClaimVerdict.failed, JournalOutcome.failedElsewhere],
    [ClaimVerdict.unclear, JournalOutcome.unclearElsewhere],
  ] as const) {
    const member = new OneMember().own().deliver(0, 1, ["pay-7"]);
    member.journalAnswers = false;
    member.answerClaim(ClaimVerdict.doubtful);
    member.tick(5);
    member.answerDoubts(verdict);
    member.tick(200);
    expect(endsOf(member)).toEqual({ 0: end });
    expect(member.last("write-rows").rows).toMatchObject([PAY_7]);
    expect(member.partition.committable).toBe(0);
    rowsWritten(member, 1);
    expect(member.partition.committable).toBe(1);
  }
});

test("J2: the leader reports how another node finished a task, so that the row has the same class", () => {
  const verdictAfter = (phase: GrantPhase): string | undefined => {
    const leader = voting();
    leader.claim("m/1", claimOf(1, [0], PAY_7));
    leader.report("m/1", { finished: [outcomeBatchOf(phase, [0])] });
    leader.moveTo("n/1", 2);
    return leader.doubt("n/1", doubtsOf(2, [0], { ...IN_TWO, ...PAY_7 }))[0];
  };
  expect([GrantPhase.executed, GrantPhase.alreadyDone].map(verdictAfter)).toEqual(["executed", "executed"]);
  expect([GrantPhase.parked, GrantPhase.unclear].map(verdictAfter)).toEqual(["unclear", "unclear"]);
  expect(verdictAfter(GrantPhase.dead)).toBe("failed");
});

test("J2: the row of a dead task has the class failed", () => {
  const member = withoutJournal(2);
  member.end(0, "success");
  member.end(1, "failure");
  member.step({ type: "side-topic-result", partitionId: 0, offset: 1, acknowledged: true });
  member.tick(200);
  rowsWritten(member, 1);
  expect(endsOf(member)).toEqual({ 0: JournalOutcome.executed, 1: JournalOutcome.dead });
});

/** Task 0 has its dead letter, and the journal has not acknowledged its row. */
function deadWithoutRow(): OneMember {
  const member = withoutJournal(1);
  member.end(0, "failure");
  member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: true });
  return member;
}

function reportsDead(member: OneMember): boolean {
  member.tick(200);
  member.acknowledge();
  member.tick(200);
  return member.reports.some(({ finished }) => finished.some(({ phase }) => phase === GrantPhase.dead));
}

test.each([
  ["nothing else happens", () => {}],
  ["its partition moves away", (member: OneMember) => member.lose()],
  ["a new leader wants all outcomes", (member: OneMember) => member.followNext()],
])("J2: the leader learns that a task is dead only when the journal has its row, also if %s", (_, meanwhile) => {
  const member = deadWithoutRow();
  meanwhile(member);
  expect(reportsDead(member)).toBe(false);
  expect([member.ask(0, 1, false), member.ask(0, 1, true)]).toEqual(["absent", "absent"]);
  rowsWritten(member, 1);
  expect(reportsDead(member)).toBe(true);
  expect(member.ask(0, 1, true)).toBe("dead");
});

test("J2: the row of a dead task comes when the task runs here again: the leader is not told that it is dead", () => {
  const member = deadWithoutRow();
  member.tick(200);
  member.lose();
  member.own().deliver(0, 1).answerAll();
  member.commitAll();
  expect(member.stateOf(0)).toBe(LocalTaskState.executing);
  rowsWritten(member, 1);
  expect(reportsDead(member)).toBe(false);
});

test("J3: a task that waits for its check is dropped if the row of its earlier run comes late", () => {
  const leader = voting();
  leader.claim("m/1", claimOf(1, [0], PAY_7));
  const ask = (number: number, more = {}) => leader.doubt("m/1", doubtsOf(number, [0], { ...PAY_7, ...more }))[0];
  const endedUnknown = { openRuns: Uint8Array.of(LastRunEnd.unknown) };
  expect(ask(2, endedUnknown)).toBe("wait");
  leader.tick(SETTLE_MS);
  expect(ask(3, endedUnknown)).toBe("adopted");
  leader.recorded([0], ["pay-7"]);
  expect(ask(4)).toBe("executed");
});

test("J3: of several rows of a task the strongest counts, in whatever order they came", () => {
  const verdictAfter = (...ends: JournalOutcome[]): string | undefined => {
    const leader = voting();
    ends.forEach((end, i) => leader.recorded([i], ["pay-7"], { end }));
    return leader.doubt("m/1", doubtsOf(1, [9], PAY_7))[0];
  };
  expect(verdictAfter(JournalOutcome.executed, JournalOutcome.parked, JournalOutcome.dead)).toBe("duplicate");
  expect(verdictAfter(JournalOutcome.dead, JournalOutcome.parked, JournalOutcome.executed)).toBe("duplicate");
  expect(verdictAfter(JournalOutcome.parked, JournalOutcome.dead)).toBe("adopted");
  expect(verdictAfter(JournalOutcome.dead, JournalOutcome.parked)).toBe("adopted");
  expect(verdictAfter(JournalOutcome.dead, JournalOutcome.dead)).toBe("granted");
});

test("J4: the watermark passes a commit when the leader has read its rows", () => {
  const leader = voting();
  leader.claim("m/1", claimOf(1, [0, 1], { ids: ["pay-7", "pay-8"] }));
  leader.journalAnswers = false;
  const end = leader.recorded([0, 1], ["pay-7", "pay-8"]);
  const commit = { partitionId: 0, ownership: 1, generation: 1, logEpoch: 0 };
  leader.report("m/1", {
    commits: [{ ...commit, position: 2, journal: { end, atMs: leader.journal.entries.at(-1)!.atMs } }],
  });
  const table = leader.core.replica.table.partition(0);
  expect(table.watermark).toBe(0);
  leader.step(leader.journal.readFrom(0));
  expect(table.watermark).toBe(2);
});

test("J4: a new leader answers for task ids when it has read to the end of the journal; other tasks go on", () => {
  for (const order of ["finds the end first", "reads first"]) {
    const leader = new OneLeader();
    leader.journalAnswers = false;
    leader.activate("m/1").own("m/1");
    const end: CoreEvent = { type: "journal-end", epoch: leader.epoch, end: leader.recorded([7], ["pay-7"]) };
    const steps = [end, leader.journal.readFrom(0)];
    const [first, last] = order === "reads first" ? steps.toReversed() : steps;
    expect(leader.claim("m/1", claimOf(1, [0, 1], { ids: ["pay-7", null] }))).toEqual(["doubtful", "granted"]);
    leader.step(first!);
    expect(leader.doubt("m/1", doubtsOf(2, [0], PAY_7))).toEqual(["wait"]);
    leader.journalAnswers = true;
    leader.step(last!);
    leader.doubt("m/1", doubtsOf(3, [0], PAY_7)); // can answer "wait" while the leader reads the row again
    expect(leader.doubt("m/1", doubtsOf(4, [0], PAY_7))).toEqual(["duplicate"]);
    expect(leader.claim("m/1", claimOf(5, [2], { ids: ["pay-9"] }))).toEqual(["granted"]);
  }
});

test("J4: a new leader also reads the rows that the commits of its nodes refer to", () => {
  const leader = new OneLeader();
  leader.journalAnswers = false;
  leader.activate("m/1").own("m/1", { journal: { end: 3, atMs: 0 } });
  leader.step({ type: "journal-end", epoch: leader.epoch, end: 2 });
  leader.step({ type: "journal-read", entries: [], next: 2 });
  expect(leader.doubt("m/1", doubtsOf(1, [0], PAY_7))).toEqual(["wait"]);
  leader.step({ type: "journal-read", entries: [{ offset: 2, atMs: 0, rows: [] }], next: 3 });
  expect(leader.doubt("m/1", doubtsOf(2, [0], PAY_7))).toEqual(["granted"]);
});

test("J5: a row with an equal hash and another id does not keep a task from running", () => {
  const leader = voting();
  leader.recorded([7], ["another id with that hash"], { hashes: hashesOf([7], PAY_7.ids) });
  expect(leader.claim("m/1", claimOf(1, [0], PAY_7))).toEqual(["doubtful"]);
  expect(leader.doubt("m/1", doubtsOf(2, [0], PAY_7))).toEqual(["granted"]);
});

test("J5: a leader that no longer has the record of a row reads it again, and the task waits", () => {
  const leader = new OneLeader();
  leader.recorded([7], ["pay-7"]);
  leader.activate("m/1").own("m/1");
  leader.journalAnswers = false;
  expect(leader.doubt("m/1", doubtsOf(1, [0], PAY_7))).toEqual(["wait"]);
  const { offset } = leader.last("read-rows");
  leader.step({ type: "rows-found", offset, entries: leader.journal.entries });
  expect(leader.doubt("m/1", doubtsOf(2, [0], PAY_7))).toEqual(["duplicate"]);
});

test("J5: when many tasks wait for a record that the journal no longer has, each is checked after a few reads", () => {
  const offsets = Array.from({ length: 200 }, (_, offset) => offset);
  const ids = offsets.map((offset) => `pay-${offset}`);
  const leader = new OneLeader();
  leader.recorded(
    offsets.map((offset) => 1_000 + offset),
    ids,
  );
  leader.activate("m/1").own("m/1");
  leader.journalAnswers = false;
  const ask = (number: number): string[] => leader.doubt("m/1", doubtsOf(number, offsets, { ids }));
  expect(new Set(ask(1))).toEqual(new Set(["wait"]));
  const [, , , last] = [2, 3, 4, 5].map((number) => {
    leader.step({ type: "rows-found", offset: leader.last("read-rows").offset, entries: [] });
    return ask(number);
  });
  expect(new Set(last)).toEqual(new Set(["adopted"]));
});

test("J5: a leader that needs many old records at once keeps more of them, and frees that memory later", () => {
  const afterAsking = (offsets: readonly number[]) => {
    const leader = new OneLeader();
    leader.journalAnswers = false;
    for (let offset = 0; offset < 20_000; offset++) leader.recorded([1_000 + offset], [`pay-${offset}`]);
    leader.journalAnswers = true;
    leader.step(leader.journal.readFrom(0));
    leader.activate("m/1").own("m/1");
    leader.journalAnswers = false;
    leader.doubt("m/1", doubtsOf(1, offsets, { ids: offsets.map((offset) => `pay-${offset}`) }));
    leader.step({ type: "rows-found", offset: 0, entries: leader.journal.entries });
    return leader;
  };
  const ask = (leader: OneLeader, offset: number) =>
    leader.doubt("m/1", doubtsOf(offset, [offset], { ids: [`pay-${offset}`] }));
  expect(ask(afterAsking([0]), 10)).toEqual(["wait"]);
  const leader = afterAsking([0, 1, 2, 3, 4]);
  expect(ask(leader, 10)).toEqual(["duplicate"]);
  leader.pass(ENLARGED_MS);
  expect(ask(leader, 11)).toEqual(["wait"]);
});

test("J6: a redriven record waits for its original, which has no id of its own, and is dropped if that ran", () => {
  const id = "tasks@topic:0:4";
  const letter = { ids: [id], originals: Float64Array.of(0, 4) };
  const verdictAfter = (phase?: GrantPhase): string[] => {
    const leader = voting();
    expect(leader.doubt("m/1", doubtsOf(1, [9], letter))).toEqual(["wait"]); // no node has claimed record 4 yet
    leader.claim("m/1", claimOf(2, [4]));
    expect(leader.doubt("m/1", doubtsOf(3, [9], letter))).toEqual(["wait"]);
    leader.report("m/1", { finished: [outcomeBatchOf(phase!, [4])] });
    return leader.doubt("m/1", doubtsOf(4, [9], letter));
  };
  expect(verdictAfter(GrantPhase.executed)).toEqual(["duplicate"]);
  expect(verdictAfter(GrantPhase.recorded)).toEqual(["granted"]);
  expect(verdictAfter(GrantPhase.parked)).toEqual(["adopted"]);
});

test("J6: a redriven record waits until a commit lists its dead original as final", () => {
  const letter = { ids: ["tasks@topic:0:4"], originals: Float64Array.of(0, 4) };
  const leader = voting();
  leader.claim("m/1", claimOf(1, [4]));
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.dead, [4])] });
  expect(leader.doubt("m/1", doubtsOf(2, [9], letter))).toEqual(["wait"]);
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.recorded, [4])] });
  expect(leader.doubt("m/1", doubtsOf(3, [9], letter))).toEqual(["granted"]);
});

test.each([
  ["requeued record", [], "granted"],
  ["cancel", [ACTIONS.indexOf("cancel")], "announce"],
])("J13: a %s waits for the redriven record from which it was made, beside the original", (_, actions, verdict) => {
  // Record 4 had no id and died. Its dead letter was redriven to offset 6, and that record was requeued.
  const letter = { ids: ["tasks@topic:0:4"], originals: Float64Array.of(0, 4) };
  const answers = Float64Array.from(actions.flatMap(() => [0, 6]));
  const requeued = { origins: Float64Array.of(0, 6), actions: Uint8Array.from(actions), answers };
  const copy = { ...letter, checkedTo: Float64Array.of(0), requeued };
  const leader = voting();
  leader.claim("m/1", claimOf(1, [4]));
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.recorded, [4])] });
  expect(leader.doubt("m/1", doubtsOf(2, [9], copy))).toEqual(["wait"]); // no node has asked about record 6 yet
  expect(leader.doubt("m/1", doubtsOf(3, [6], letter))).toEqual(["granted"]);
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.recorded, [6])] });
  expect(leader.doubt("m/1", doubtsOf(4, [9], copy))).toEqual([verdict]);
});

test("J13: a requeued record is in doubt if another tool has skipped the redriven record that may have run", () => {
  const letter = { ids: ["tasks@topic:0:4"], originals: Float64Array.of(0, 4) };
  const leader = new OneLeader().activate("m/1", "n/1").own("m/1");
  leader.claim("m/1", claimOf(1, [4]));
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.recorded, [4])] });
  expect(leader.doubt("m/1", doubtsOf(2, [6], letter))).toEqual(["granted"]);
  leader.own("n/1", { ...IN_TWO, position: 50, hadCommit: true });
  leader.detach("m/1");
  leader.pass(QUARANTINE_MS + SETTLE_MS + 1_000, "n/1");
  const requeued = { origins: Float64Array.of(0, 6), actions: new Uint8Array(), answers: new Float64Array() };
  const copy = { ...IN_TWO, ...letter, checkedTo: Float64Array.of(0), requeued };
  expect(leader.doubt("n/1", doubtsOf(3, [60], copy))).toEqual(["adopted"]);
});

test("J6: a node asks about a redriven record with its full id and the position of its original", () => {
  const member = new OneMember().own({ idPrefix: "tasks@topic:" });
  member.deliver(0, 2, ["tasks@topic:0:1", "tasks@another topic:0:1"]);
  member.tick(5);
  const doubts = member.reports.flatMap((report) => report.doubts);
  expect(doubts).toMatchObject([{ ids: ["tasks@topic:0:1"], originals: Float64Array.of(0, 1) }]);
  expect(member.claimed).toEqual([1]);
});

test("J10: if a record no longer has the row that the index knows, the task is in doubt", () => {
  const leader = new OneLeader();
  leader.recorded([7], ["pay-7"]);
  leader.activate("m/1").own("m/1");
  leader.journalAnswers = false;
  leader.doubt("m/1", doubtsOf(1, [0], PAY_7));
  leader.step({ type: "rows-found", offset: 0, entries: [{ offset: 0, atMs: 0, rows: [] }] });
  expect(leader.doubt("m/1", doubtsOf(2, [0], PAY_7))).toEqual(["adopted"]);
});

test("J10: the journal lost rows that a commit refers to: an alarm is raised, and tasks with an id wait", () => {
  const leader = new OneLeader();
  leader.recorded([7], ["pay-7"]); // this row now has the journal offset of the lost row
  leader.activate("m/1").own("m/1", { journal: { end: 1, atMs: 17 } });
  expect(leader.doubt("m/1", doubtsOf(1, [0], { ids: ["pay-9"] }))).toEqual(["wait"]);
  expect(leader.claim("m/1", claimOf(2, [1]))).toEqual(["granted"]);
  expect(leader.all("alarm")).toEqual([]);
  leader.pass(11_000);
  expect(leader.all("alarm")).toHaveLength(1);
  expect(leader.last("alarm").message).toContain(
    "the journal lost rows. The last commit names the journal's record at offset 0",
  );
  expect(leader.doubt("m/1", doubtsOf(3, [0], { ids: ["pay-9"] }))).toEqual(["wait"]);
  leader.pass(31_000);
  expect(leader.all("journal-lacks")).toMatchObject([{ rows: { end: 1, atMs: 17 } }]);
  const entries = [{ offset: 1, atMs: 17, rows: [], formerOffset: 0 }];
  leader.step({ type: "journal-read", entries, next: 2 });
  expect(leader.last("journal-lacks").rows).toBeNull();
  expect(leader.doubt("m/1", doubtsOf(4, [0], { ids: ["pay-9"] }))).toEqual(["granted"]);
});

test("J10: the leader notices that the journal lost a record that it had read", () => {
  const leader = voting();
  leader.recorded([7], ["pay-7"]);
  const [{ atMs }] = leader.journal.entries as [JournalEntry];
  leader.own("m/1", { journal: { end: 1, atMs } });
  expect(leader.doubt("m/1", doubtsOf(1, [0], { ids: ["pay-9"] }))).toEqual(["granted"]);
  leader.journalAnswers = false;
  leader.step({ type: "journal-read", entries: [], next: 0, again: true });
  leader.step({ type: "journal-read", entries: [{ offset: 0, atMs: atMs + 1, rows: [] }], next: 1 });
  leader.step({ type: "journal-end", epoch: leader.epoch, end: 1 });
  expect(leader.doubt("m/1", doubtsOf(2, [1], { ids: ["pay-8"] }))).toEqual(["wait"]);
  leader.pass(6_000);
  leader.step({ type: "journal-end", epoch: leader.epoch, end: 1 });
  expect(leader.last("alarm").message).toContain("the journal lost rows");
});

test("J10: lost rows stay lost, however many records the journal gets afterwards", () => {
  const leader = new OneLeader();
  leader.recorded([7], ["pay-7"]);
  const journal = { end: 1, atMs: 17 };
  leader.activate("m/1").own("m/1", { journal });
  leader.claim("m/1", claimOf(2, [1]));
  const commit = { partitionId: 0, ownership: 1, generation: 1, position: 2, logEpoch: 0, journal };
  leader.report("m/1", { commits: [commit] });
  leader.pass(11_000);
  const entries = Array.from({ length: 40_000 }, (_, i) => ({ offset: i + 1, atMs: 0, rows: [] }));
  leader.step({ type: "journal-read", entries, next: 40_001 });
  expect(leader.doubt("m/1", doubtsOf(1, [2], { ids: ["pay-9"] }))).toEqual(["wait"]);
  expect(leader.core.replica.table.partition(0).watermark).toBe(0);
});

test("J10: records of the journal that were deleted before the leader read them are not lost", () => {
  const leader = new OneLeader();
  leader.recorded([7], ["pay-7"]);
  leader.step({ type: "journal-read", entries: [], next: 5, skipped: true });
  leader.journalAnswers = false;
  leader.activate("m/1").own("m/1", { journal: { end: 4, atMs: 17 } });
  leader.step({ type: "journal-end", epoch: leader.epoch, end: 5 });
  expect(leader.doubt("m/1", doubtsOf(1, [0], { ids: ["pay-9"] }))).toEqual(["granted"]);
});

test("J10: after the journal lost its newest records, a node still notices that an older one is missing", () => {
  const { ids } = new OneMember().core.replica;
  const entries = [0, 1].map((offset) => ({ offset, atMs: 99, rows: [] }));
  ids.read(entries, 2);
  ids.read([], 1);
  expect([99, 17].map((atMs) => ids.hasRead({ end: 1, atMs }))).toEqual([true, false]);
  expect(ids.hasRead({ end: 2, atMs: 99 })).toBe(false);
});

/** Two tasks have ended. Their rows are in the journal's records 0 and 1, which the node has not read. */
function withTwoRowsWritten(): OneMember {
  const member = new OneMember().own().deliver(0, 3, ["pay-7", "pay-8", "pay-9"]);
  member.journalAnswers = false;
  member.answerAll();
  member.commitAll();
  for (const offset of [0, 1]) {
    member.end(offset, "success");
    member.tick(200);
    member.step({
      type: "rows-written",
      number: member.last("write-rows").number,
      rows: { end: offset + 1, atMs: 10 + offset },
    });
  }
  return member;
}

test("J10: a commit refers to a newer journal record only after the node has found that of the last commit", () => {
  const member = withTwoRowsWritten();
  const committable = (): number => member.partition.committable;
  expect(committable()).toBe(1);
  // The journal lost the first record, and another one has its offset.
  member.step({ type: "journal-read", entries: [{ offset: 0, atMs: 99, rows: [] }], next: 1 });
  expect(committable()).toBe(1);
  member.step({ type: "journal-read", entries: [{ offset: 1, atMs: 10, rows: [], formerOffset: 0 }], next: 2 });
  expect(committable()).toBe(2);
});

test("J10: an owner whose commits wait for a lost record raises the alarm itself, until it finds the record", () => {
  const member = withTwoRowsWritten();
  member.tick(60_000); // an index that is only behind is no loss
  member.step({ type: "journal-read", entries: [{ offset: 0, atMs: 99, rows: [] }], next: 1 });
  member.tick(29_000);
  expect(member.all("alarm")).toEqual([]);
  for (let times = 0; times < 3; times++) member.tick(1_000);
  expect(member.all("alarm")).toMatchObject([{ code: "journal", message: expect.stringContaining("at offset 0") }]);
  expect(member.all("journal-lacks")).toEqual([]); // a stored loss would outlast the repair
  expect(coreStatus(member.core, 0).lacksRows).toBe(true);
  member.step({ type: "journal-read", entries: [{ offset: 1, atMs: 10, rows: [], formerOffset: 0 }], next: 2 });
  expect(coreStatus(member.core, 0).lacksRows).toBe(false);
});

test("J10: each partition that waits for a lost record gets its own alarm, after its own wait", () => {
  const member = new OneMember().own({ partitionIds: [0, 1] });
  for (const partitionId of [0, 1])
    member.fetched(0, [0, 1], 2, { partitionId, ids: [`a-${partitionId}`, `b-${partitionId}`] });
  member.claim();
  member.journalAnswers = false;
  member.answerAll();
  member.commitAll();
  for (let record = 0; record < 4; record++) {
    member.end(record >> 1, "success", record % 2);
    member.tick(200);
    member.step({
      type: "rows-written",
      number: member.last("write-rows").number,
      rows: { end: record + 1, atMs: 10 },
    });
  }
  for (const offset of [0, 1]) {
    member.step({ type: "journal-read", entries: [{ offset, atMs: 99, rows: [] }], next: offset + 1 });
    member.tick(20_000);
  }
  const alarmed = () => member.all("alarm").map(({ partitionId }) => partitionId);
  expect(alarmed()).toEqual([0]);
  member.tick(11_000);
  expect(alarmed()).toEqual([0, 1]);
});

test("J8: a parked task runs once after an operator's decision, however often the decision is sent", () => {
  const decided = (number: number, offset: number, more = {}) =>
    doubtsOf(number, [offset], { ...PAY_7, decided: Float64Array.of(0, 7), ...more });
  const leader = voting();
  leader.recorded([3], ["pay-7"], { end: JournalOutcome.parked }); // it was redriven as record 7, which was parked too
  leader.recorded([7], ["pay-7"], { end: JournalOutcome.parked });
  expect(leader.doubt("m/1", doubtsOf(1, [9], PAY_7))).toEqual(["adopted"]);
  expect(leader.doubt("m/1", decided(2, 10))).toEqual(["wait"]); // record 9 of the same task is not finished
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.dead, [9])] });
  expect(leader.doubt("m/1", decided(3, 10))).toEqual(["granted"]);
  expect(leader.doubt("m/1", decided(4, 11))).toEqual(["wait"]);
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.executed, [10])] });
  leader.recorded([10], ["pay-7"]);
  expect(leader.doubt("m/1", decided(5, 11))).toEqual(["duplicate"]);
  leader.recorded([12], ["pay-8"], { end: JournalOutcome.parked });
  leader.recorded([13], ["pay-8"], { end: JournalOutcome.parked });
  expect(leader.doubt("m/1", decided(6, 14, { ids: ["pay-8"], decided: Float64Array.of(0, 12) }))).toEqual(["adopted"]);
});

/** The journal lost its second record. The third one got its offset, and then a node wrote the lost one again. */
function swapped(leader: OneLeader): OneLeader {
  const { entries } = leader.journal;
  const [lost, newer] = entries.splice(1);
  leader.step({ type: "journal-read", entries: [], next: 1, again: true });
  entries.push({ ...newer!, offset: 1 }, { ...lost!, offset: 2, formerOffset: 1 });
  leader.step(leader.journal.readFrom(1));
  return leader;
}

test("J8, J10: after a repair of the journal, a decision that is sent twice still runs its task once", () => {
  const leader = voting();
  leader.recorded([1], ["pay-1"]);
  leader.recorded([3], ["pay-7"], { end: JournalOutcome.parked });
  leader.recorded([7], ["pay-7"]);
  const decided = { ...PAY_7, decided: Float64Array.of(0, 3) };
  swapped(leader).doubt("m/1", doubtsOf(1, [9], decided));
  expect(leader.doubt("m/1", doubtsOf(2, [9], decided))).toEqual(["duplicate"]);
});

test("R23f, J10: after a repair of the journal, the leader still knows that a handler no longer hangs", () => {
  const leader = new OneLeader().activate("m/1", "n/1").own("n/1");
  leader.recorded([1], ["pay-1"]);
  leader.recorded([0], ["pay-7"], { end: JournalOutcome.hanging, writer: "m/1" });
  leader.recorded([0], ["pay-7"], { end: JournalOutcome.hangEnded });
  swapped(leader).doubt("n/1", doubtsOf(1, [9], PAY_7));
  expect(leader.doubt("n/1", doubtsOf(2, [9], PAY_7))).toEqual(["adopted"]);
});

test("J8: a node reports which parked record an operator has decided about", () => {
  const member = new OneMember().own();
  member.fetched(0, [0, 1], 2, { ids: ["pay-7", "pay-8"], decisions: new Map([[1, [3, 17] as const]]) });
  member.tick(5);
  expect(member.report.doubts).toMatchObject([{ ids: ["pay-8"], decided: Float64Array.of(3, 17) }]);
});

test("J8: after a decision, an executed row counts, and an older row that is written again does not overrule it", () => {
  const verdictAfter = (...rows: readonly (readonly [offset: number, end: JournalOutcome])[]): string | undefined => {
    const leader = voting();
    for (const [offset, end] of rows) leader.recorded([offset], ["pay-7"], { end });
    return leader.doubt("m/1", doubtsOf(1, [9], { ...PAY_7, decided: Float64Array.of(0, 3) }))[0];
  };
  const parked = [3, JournalOutcome.parked] as const;
  expect(verdictAfter(parked)).toBe("granted");
  expect(verdictAfter(parked, [7, JournalOutcome.executed], [3, JournalOutcome.unclearElsewhere])).toBe("duplicate");
  expect(verdictAfter(parked, [3, JournalOutcome.executed])).toBe("duplicate");
  expect(verdictAfter([3, JournalOutcome.executed])).toBe("duplicate"); // record 3 was parked at first and executed later
  expect(verdictAfter(...[4, 5, 6, 7].map((offset) => [offset, JournalOutcome.parked] as const), parked)).toBe(
    "granted",
  );
});

test("J8: the order of rows also counts within one record of the journal, and across its parts", () => {
  const verdictAfter = (...parts: readonly (readonly number[])[]): string | undefined => {
    const leader = voting();
    leader.journalAnswers = false;
    for (const offsets of parts) {
      const ids = offsets.map((offset) => (offset < 100 ? "pay-7" : `other-${offset}`));
      leader.recorded(offsets, ids, { end: JournalOutcome.parked });
    }
    const rows = leader.journal.rows();
    leader.step({ type: "journal-read", entries: [{ offset: 0, atMs: 0, rows }], next: 1 });
    return leader.doubt("m/1", doubtsOf(1, [9], { ...PAY_7, decided: Float64Array.of(0, 3) }))[0];
  };
  expect([verdictAfter([2, 3]), verdictAfter([3, 4])]).toEqual(["granted", "adopted"]);
  expect([verdictAfter([4, 100], [101], [3]), verdictAfter([3, 100], [101], [4])]).toEqual(["granted", "adopted"]);
});

test("J8: a decision does not count if the parked record was executed after all", () => {
  const leader = voting();
  leader.doubt("m/1", doubtsOf(1, [3], PAY_7));
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.executed, [3])] });
  expect(leader.doubt("m/1", doubtsOf(2, [9], { ...PAY_7, decided: Float64Array.of(0, 3) }))).toEqual(["duplicate"]);
});

/** Record 3 ended unknown, and then record 5 of the same task was parked. The table still has both. */
function parkedAfterUnclear(): OneLeader {
  const leader = voting();
  leader.doubt("m/1", doubtsOf(1, [3], PAY_7));
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.unclear, [3])] });
  leader.recorded([3], ["pay-7"], { end: JournalOutcome.postponedUnclear });
  expect(leader.doubt("m/1", doubtsOf(2, [5], PAY_7))).toEqual(["adopted"]);
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.parked, [5])] });
  return leader;
}

test("J8: a decision also overrules the entries of older rows, but not those of newer ones", () => {
  const decided = { ...PAY_7, decided: Float64Array.of(0, 5) };
  const leader = parkedAfterUnclear();
  leader.recorded([5], ["pay-7"], { end: JournalOutcome.parked });
  expect(leader.doubt("m/1", doubtsOf(3, [9], decided))).toEqual(["granted"]);
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.unclear, [9])] });
  expect(leader.doubt("m/1", doubtsOf(4, [10], decided))).toEqual(["adopted"]);
});

test("J8: a decision that comes before the row of its parked record waits for that row", () => {
  const decided = { ...PAY_7, decided: Float64Array.of(0, 5) };
  const leader = parkedAfterUnclear();
  expect(leader.doubt("m/1", doubtsOf(3, [9], decided))).toEqual(["wait"]);
  leader.recorded([5], ["pay-7"], { end: JournalOutcome.parked });
  expect(leader.doubt("m/1", doubtsOf(4, [9], decided))).toEqual(["granted"]);
});

test("J8: an older record that is executed after its row counts, although its row is overruled", () => {
  const leader = parkedAfterUnclear();
  leader.recorded([5], ["pay-7"], { end: JournalOutcome.parked });
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.executed, [3])] });
  expect(leader.doubt("m/1", doubtsOf(3, [9], { ...PAY_7, decided: Float64Array.of(0, 5) }))).toEqual(["duplicate"]);
});

test("J6: a dead letter of another group gets a row and is committed, and neither runs nor is checked", () => {
  for (const verdict of [ClaimVerdict.granted, ClaimVerdict.adopted, ClaimVerdict.executed]) {
    const member = new OneMember().own();
    member.fetched(0, [0], 1, { passedBy: [0] });
    member.claim();
    member.answerClaim(ClaimVerdict.doubtful);
    member.tick(5);
    member.answerDoubts(verdict);
    member.tick(200);
    member.commitAll();
    expect(member.last("write-rows").rows).toMatchObject([{ ends: Uint8Array.of(JournalOutcome.passedBy), ids: [] }]);
    expect(member.core.member.state.partitions.get(0)!.committable).toBe(1);
    expect([...member.all("execute"), ...member.all("check")]).toEqual([]);
  }
});

test("J6: a task that failed on another node may have a dead letter, so its row has that dead letter's id", () => {
  const member = new OneMember().own().deliver(0, 1);
  member.answerClaim(ClaimVerdict.granted, 3);
  member.commitAll();
  member.end(0, "success");
  member.tick(200);
  expect(member.last("write-rows").rows.map(({ ids }) => ids)).toEqual([[null]]);
});

test("R15, J9: after the loss of all nodes, a conflict does not hold up other task ids", () => {
  const leader = new OneLeader({
    inSync: ["z/1"],
    watermarks: { partitions: [{ partitionId: 0, from: 0, watermark: 0 }] },
  });
  leader.activate("m/1");
  leader.recorded([50], ["pay-7"], { payloads: Uint32Array.of(1, 2) });
  leader.own("m/1", { ours: true, hadCommit: true, from: 0, logEnd: 20, finals: Uint8Array.of(32) });
  const conflict = { ...PAY_7, payloads: Uint32Array.of(1, 3) };
  expect(leader.doubt("m/1", doubtsOf(1, [2], conflict))).toEqual(["conflict"]);
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.parked, [2])] });
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.recorded, [5], { hashes: Uint32Array.of(9, 9) })] });
  leader.pass(60_000);
  expect(leader.doubt("m/1", doubtsOf(2, [0], { ids: ["pay-9"] }))).toEqual(["granted"]);
});

test("J8, J9: an operator can decide that a record runs although another payload ran under its id", () => {
  const leader = voting();
  leader.recorded([3], ["pay-7"], { payloads: Uint32Array.of(1, 2) });
  leader.recorded([7], ["pay-7"], { end: JournalOutcome.conflict });
  const letter = { ...PAY_7, payloads: Uint32Array.of(1, 3) };
  expect(leader.doubt("m/1", doubtsOf(1, [9], letter))).toEqual(["conflict"]);
  expect(leader.doubt("m/1", doubtsOf(2, [10], { ...letter, decided: Float64Array.of(0, 7) }))).toEqual(["granted"]);
});

test("J6: a dead letter from an earlier dedup epoch is in doubt, unless its original failed again", () => {
  const leader = voting();
  leader.recorded([1], ["tasks@topic:0:1"], { end: JournalOutcome.dead });
  leader.anchor("m/1", partitionReportOf({ position: 4 }));
  const letter = (offset: number) => ({
    ids: [`tasks@topic:0:${offset}`],
    originals: Float64Array.of(0, offset),
  });
  const earlier = Uint8Array.of(EarlierDeadLetterKind.failed);
  expect(leader.doubt("m/1", doubtsOf(1, [9], { ...letter(1), earlier }))).toEqual(["granted"]);
  expect(leader.doubt("m/1", doubtsOf(2, [10], { ...letter(2), earlier }))).toEqual(["adopted"]);
  expect(leader.doubt("m/1", doubtsOf(3, [11], letter(3)))).toEqual(["granted"]);
});

test.each([
  ["unproven", "adopted"],
  ["comparing", "wait"],
  ["same", "duplicate"],
] as const)(
  "J6: if the committed record at its original position is %s, that dead letter gets the verdict %s",
  (what, verdict) => {
    const leader = voting();
    leader.recorded([1], ["tasks@topic:0:1"], { end: JournalOutcome.dead });
    leader.anchor("m/1", partitionReportOf({ position: 4 }));
    const ask = (first: number) => {
      const letter = { ids: [`tasks@topic:0:${first}`], originals: Float64Array.of(0, first) };
      const compared = {
        earlier: Uint8Array.of(EarlierDeadLetterKind.failed),
        firstRecords: Uint8Array.of(OriginalRecordMatch[what]),
      };
      return leader.doubt("m/1", doubtsOf(first, [8 + first], { ...letter, ...compared }))[0];
    };
    expect([ask(1), ask(2)]).toEqual(["granted", verdict]);
  },
);

test("J6: a missing row proves nothing before the watermark has passed the first record", () => {
  const leader = voting();
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.recorded, [2])] });
  const letter = {
    ids: ["tasks@topic:0:2"],
    originals: Float64Array.of(0, 2),
    earlier: Uint8Array.of(EarlierDeadLetterKind.failed),
  };
  const page = doubtsOf(1, [9], { ...letter, firstRecords: Uint8Array.of(OriginalRecordMatch.same) });
  expect(leader.doubt("m/1", page)).toEqual(["wait"]);
});

test("J6: the same holds above the watermark, if only a commit lists the original as final", () => {
  const leader = voting();
  leader.recorded([1], ["tasks@topic:0:1"], { end: JournalOutcome.dead });
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.recorded, [1, 2, 3])] });
  const ask = (first: number, earlier: EarlierDeadLetterKind) => {
    const letter = { ids: [`tasks@topic:0:${first}`], originals: Float64Array.of(0, first) };
    return leader.doubt("m/1", doubtsOf(first, [8 + first], { ...letter, earlier: Uint8Array.of(earlier) }))[0];
  };
  const verdicts = [
    ask(1, EarlierDeadLetterKind.failed),
    ask(2, EarlierDeadLetterKind.failed),
    ask(3, EarlierDeadLetterKind.none),
  ];
  expect(verdicts).toEqual(["granted", "adopted", "granted"]);
});

test.each([
  [true, "granted"],
  [false, "adopted"],
])(
  "J6: such a dead letter waits for the rows that the commit refers to; if they come (%p), it is %s",
  (come, verdict) => {
    const leader = voting();
    leader.journalAnswers = false;
    const end = leader.recorded([1], ["tasks@topic:0:1"], { end: JournalOutcome.dead });
    const journal = { end, atMs: leader.journal.readFrom(end - 1).entries[0]!.atMs };
    const commit = { partitionId: 0, ownership: 1, generation: 1, position: 0, logEpoch: 0, journal };
    leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.recorded, [1])], commits: [commit] });
    const letter = {
      ids: ["tasks@topic:0:1"],
      originals: Float64Array.of(0, 1),
      earlier: Uint8Array.of(EarlierDeadLetterKind.failed),
    };
    expect(leader.doubt("m/1", doubtsOf(1, [9], letter))).toEqual(["wait"]);
    leader.journalAnswers = come;
    if (come) leader.step(leader.journal.readFrom(leader.core.replica.ids.readTo));
    else leader.pass(5_000);
    expect(leader.doubt("m/1", doubtsOf(2, [9], letter))).toEqual([verdict]);
  },
);

test("J6: a record that was parked in an earlier dedup epoch is still in doubt when it is redriven", () => {
  const leader = voting();
  const letter = { ids: ["pay-7"], earlier: Uint8Array.of(EarlierDeadLetterKind.unclear) };
  expect(leader.doubt("m/1", doubtsOf(1, [9], letter))).toEqual(["adopted"]);
  // If the cell reads the original record again, the redriven one waits for it.
  const copy = { ids: ["pay-8"], earlier: letter.earlier, originals: Float64Array.of(0, 3) };
  expect(leader.doubt("m/1", doubtsOf(2, [10], copy))).toEqual(["wait"]);
  expect(leader.claim("m/1", claimOf(3, [3], { ids: ["pay-8"] }))).toEqual(["granted"]);
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.executed, [3])] });
  expect(leader.doubt("m/1", doubtsOf(4, [10], copy))).toEqual(["duplicate"]);
});

test("J6: in a new dedup epoch, another task can have the position of a dead letter's original, so it is not dropped", () => {
  const leader = voting();
  expect(leader.claim("m/1", claimOf(1, [3]))).toEqual(["granted"]);
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.executed, [3])] });
  const letter = { originals: Float64Array.of(0, 3), earlier: Uint8Array.of(EarlierDeadLetterKind.failed) };
  expect(leader.doubt("m/1", doubtsOf(2, [9], { ...letter, ids: ["pay-7"] }))).toEqual(["adopted"]);
  expect(leader.doubt("m/1", doubtsOf(3, [10], { ...letter, ids: ["tasks@topic:0:3"] }))).toEqual(["adopted"]);
});

test("J6: a requeued record with an id of its own is not dropped for another task at the position of its original", () => {
  const leader = voting();
  expect(leader.claim("m/1", claimOf(1, [3, 4], { ids: ["pay-1", null] }))).toEqual(["granted", "granted"]);
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.executed, [3, 4])] });
  const ask = (offset: number, id: string, first: number) =>
    leader.doubt("m/1", doubtsOf(offset, [offset], { ids: [id], originals: Float64Array.of(0, first) }))[0];
  expect([ask(9, "pay-7", 3), ask(10, "pay-8", 4)]).toEqual(["adopted", "adopted"]);
  expect([ask(11, "pay-1", 3), ask(12, "tasks@topic:0:4", 4)]).toEqual(["duplicate", "duplicate"]);
});

test("J6: a redriven record does not wait for a later record of its own partition", () => {
  const letter = {
    ids: ["pay-7"],
    originals: Float64Array.of(0, 9),
    earlier: Uint8Array.of(EarlierDeadLetterKind.failed),
  };
  expect(voting().doubt("m/1", doubtsOf(1, [3], letter))).toEqual(["granted"]);
});

test("J6: a redriven record whose original does not exist runs", () => {
  const leader = voting();
  for (const [i, [partition, offset]] of [[999, 0] as const, [0, 1e9] as const].entries()) {
    const letter = { ids: [`tasks@topic:${partition}:${offset}`], originals: Float64Array.of(partition, offset) };
    expect(leader.doubt("m/1", doubtsOf(i + 1, [9 + i], letter))).toEqual(["granted"]);
  }
});

test("J6: a new leader assumes that a redriven record's original exists until the owner has reported the log's end", () => {
  const leader = new OneLeader({ inSync: ["m/1"] }).takeOver("m/1");
  leader.own("m/1", { partitionId: 1 });
  const letter = { partitionId: 1, ids: ["tasks@topic:0:64"], originals: Float64Array.of(0, 64) };
  expect(leader.doubt("m/1", doubtsOf(1, [9], letter))).toEqual(["wait"]);
  leader.own("m/1", { logEnd: 64, hadCommit: true, ours: true, from: 0 });
  expect(leader.doubt("m/1", doubtsOf(2, [9], letter))).toEqual(["granted"]);
});

test("J2: a final task that comes back to its node stays final in the commits while the journal is silent", () => {
  const member = withoutJournal(2);
  member.end(1, "success");
  member.tick(200);
  rowsWritten(member, 1);
  member.lose();
  member.own({ committed: 0, metadata: metadataOf({ position: 0, finals: Uint8Array.of(0b10) }) }).deliver(0, 2);
  expect(member.stateOf(1)).toBe(LocalTaskState.executed);
  expect(bitAt(buildCommitContent(member.core.member.state, member.partition, 0).finals, 1)).toBe(true);
});

test.each([
  ["the poisoned record", 9, "granted"],
  ["an earlier record", 7, "poison"],
])("R23g: a redriven letter of %s, at offset %d, is %s", (_, letter, verdict) => {
  const leader = voting();
  leader.recorded([7], ["pay-7"], { end: JournalOutcome.dead });
  leader.recorded([9], ["pay-7"], { end: JournalOutcome.poison });
  const [answer] = leader.doubt("m/1", doubtsOf(1, [20], { ...PAY_7, decided: Float64Array.of(0, letter) }));
  expect(answer).toBe(verdict);
});
