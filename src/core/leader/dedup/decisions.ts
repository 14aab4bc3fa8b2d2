/**
 * Settles the record of a person's decision (J14). Each answer follows from the rows that the leader has read. The node
 * writes the row that the answer names, and asks again. So a crash at any point changes nothing.
 */
import { endsCopies, isAnnouncement, isDecisionRow, isRerun } from "../../protocol/decisions.ts";
import { OutcomeClass, outcomeClassOf, TaskOutcome } from "../../protocol/outcomes.ts";
import { HAS_ID_FLAG, Phase, Verdict } from "../../protocol/messages.ts";
import { isConflict } from "./conflicts.ts";
import type { Past } from "./dedup-lookup.ts";
import type { Question } from "./question.ts";
import { type AskedDecision, cancelsOf, endsTask, isSame, makesStale, type TaskRow } from "./task-rows.ts";

/** Returns null for a rerun that counts. From then on it is a due copy like any other. */
export function settleDecision(
  question: Question,
  decision: AskedDecision,
  pastOfTask: () => Past | "park",
): Verdict | null {
  const { leader, asker, partitionId, offset, table, hash, id } = question;
  const asked = { partitionId, hash, id: id ?? "", checkedTo: decision.since };
  const rows = leader.dedup.rowsOf(asked, asker.incarnation, decision.since);
  if (rows === null) return Verdict.wait;
  const own = rows.filter((row) => isSame(row, question));
  if (own.some(({ end }) => end === TaskOutcome.happened)) revokeOthers(question);
  const result = own.find(({ end }) => isDecisionRow(end) && !isAnnouncement(end));
  if (result?.end === TaskOutcome.rescheduled && !rows.some((row) => needsNoCopy(question, row)))
    return !hold(question) ? Verdict.full : table.isDirty(offset) ? Verdict.adopted : Verdict.granted;
  if (result !== undefined) return Verdict.committed;
  leader.dedup.waitForDecision(asker.incarnation, partitionId);
  const announced = own.find(({ end }) => isAnnouncement(end));
  const others = rows.filter((row) => !isSame(row, question));
  const before = announced === undefined ? others : rows.slice(0, rows.indexOf(announced));
  if (endsCopies(decision.action)) {
    // Two cancels may both count. But beside a reschedule, the second result would be untrue.
    const isRival = (row: TaskRow): boolean =>
      [decision.action, row.decision?.action].includes("reschedule") &&
      before.includes(row) &&
      !leader.dedup.isFinished(row);
    const { isCancelled, open } = cancelsOf(others, decision.answers);
    return isCancelled || open.some(isRival)
      ? Verdict.stale
      : settleCancel(question, others, announced !== undefined, pastOfTask);
  }
  if (before.some((row) => !isSame(row, question) && makesStale(row, decision))) return Verdict.stale;
  if (announced === undefined) return Verdict.announce;
  if (!isRerun(decision.action)) return Verdict.counts;
  const ends = own.filter(({ end }) => !isDecisionRow(end));
  if (ends.length === 0 || ends.some(({ end }) => outcomeClassOf(end) === OutcomeClass.executed)) return null;
  // The rerun has had its attempts. But its row can be that of a silent node, and another node may have run it since.
  return table.isDirty(offset) ? Verdict.unclear : Verdict.committed;
}

/** After a crash between a reschedule's copy and its row, that copy can run before the reschedule is settled. */
function needsNoCopy(question: Question, row: TaskRow): boolean {
  if (isSame(row, question)) return row.end === TaskOutcome.postponed;
  return outcomeClassOf(row.end) === OutcomeClass.executed && !isConflict(question, row);
}

/** A record that was granted before "happened" can wait for long, for example in a pause. It is a duplicate now. */
function revokeOthers({ leader, partitionId, offset, hash }: Question): void {
  for (const other of leader.grants.index.others(hash.hi, hash.lo, partitionId, offset)) {
    const entry = leader.replica.table.partition(other.partitionId).read(other.offset);
    if (entry?.phase === Phase.granted && leader.connected(entry.holder))
      leader.holders.ask(other.partitionId, other.offset, true);
  }
}

/** No copy starts between the announcement and the result. So "cancelled" stays true, whichever leader has said it. */
function settleCancel(
  question: Question,
  others: readonly TaskRow[],
  isAnnounced: boolean,
  pastOfTask: () => Past | "park",
): Verdict {
  const { leader, partitionId } = question;
  const decision = question.decision!;
  const hasEnded = others.some((row) => row.at >= decision.since && endsTask(row));
  if (question.isUnclear || hasEnded) return Verdict.tooLate;
  // R15e: a suspect without a name may be a copy of this task.
  const past = leader.coldStart.mayKnow(partitionId) ? "wait" : pastOfTask();
  if (past !== "nothing") return past === "wait" ? Verdict.wait : Verdict.tooLate;
  if (isAnnounced) return Verdict.counts;
  // Until the leader has read the announcement, this entry holds the copies back. Otherwise one of them could get a
  // successor whose `vouch-checked` lies beyond that row (J13).
  return hold(question) ? Verdict.announce : Verdict.full;
}

/** Gives the decision's record to the asker. Returns false if the table has no room. */
function hold(question: Question): boolean {
  const { leader, asker, partitionId, offset, table, hash } = question;
  if (!table.has(offset) && !leader.grants.hasRoomAt(table, offset)) return false;
  leader.grants.give(asker.incarnation, partitionId, table, offset, hash.hi, hash.lo, HAS_ID_FLAG);
  leader.dedup.noteCancel(question);
  return true;
}
