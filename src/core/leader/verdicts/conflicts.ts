/**
 * Detects conflicts: two records with the same task id and different payloads (J9). Taking the second for a duplicate
 * could lose a real task that got a wrong id, so it is parked for an operator, unless `onConflict` is "drop".
 * `settle.ts` calls this. Payloads are compared by their hashes, and a hash of zeros means that the payload is not
 * known.
 */
import { isDecisionRow } from "../../protocol/decisions.ts";
import { partitionOf, type RecordPosition, type PayloadHash } from "../../protocol/identity.ts";
import type { FirstRun } from "../../protocol/rows.ts";
import { endedElsewhere, JournalOutcome } from "../../protocol/outcomes.ts";
import { LastRunEnd, GrantPhase } from "../../protocol/messages.ts";
import { isFinalPhase } from "../../replica/partition-table.ts";
import { otherEntries, type Question } from "./question.ts";
import {
  isClearedByCancel,
  isOverruledByOperator,
  isSamePosition,
  putsInDoubt,
  type TaskRow,
} from "../dedup/task-rows.ts";

type HashedRecord = RecordPosition & PayloadHash;

export function toFirstRun({ partitionId, offset, payloadHi, payloadLo }: HashedRecord): FirstRun {
  return { partition: partitionOf(partitionId), offset, atMs: 0, payloadHi, payloadLo };
}

function isKnown({ payloadHi, payloadLo }: PayloadHash): boolean {
  return payloadHi !== 0 || payloadLo !== 0;
}

/** Whether the asked record must be parked if `other` has run. */
export function isConflict({ leader, partitionId, payload }: Question, other: PayloadHash): boolean {
  if (payload === null || !isKnown(other) || leader.ctx.topic(partitionId).onConflict !== "park") return false;
  return payload.hi !== other.payloadHi || payload.lo !== other.payloadLo;
}

/**
 * The row of a close with "happened" has no payload. The payload that has happened is the one that was in doubt then.
 * Returns `first` with that hash, or unchanged if it has its own or there is none.
 */
export function withPayloadOfClosed(question: Question, first: FirstRun): FirstRun | "wait" {
  const { leader, asker, partitionId, hash, id, payload } = question;
  if (isKnown(first) || id === null || payload === null) return first;
  const rows = leader.dedup.listRows({ partitionId, hash, id }, asker.incarnation, 0);
  if (rows === null) return "wait";
  const close = rows.findIndex(({ outcome }) => outcome === JournalOutcome.happened);
  const closed = close < 0 ? null : findDoubtInRows(rows.slice(0, close));
  return closed === null ? first : { ...first, payloadHi: closed.payloadHi, payloadLo: closed.payloadLo };
}

/**
 * For a task id in doubt: returns the record that may have run, if the asked one is in conflict with it. A check cannot
 * tell the two apart, so it would answer for both.
 */
export function findConflictInDoubt(question: Question): HashedRecord | "wait" | null {
  const { leader, asker, partitionId, offset, table, hash, id, lastRunEnd, isInDoubtByHeader, decided, decision } =
    question;
  // The asked record itself may have run, or an operator has decided about it. The header of a requeued record does not
  // show that: while it waits, it gets the doubt of any record with its id (J13).
  const isRedrivenInDoubt = isInDoubtByHeader && question.requeuedFrom === null;
  const isOwnDoubt = lastRunEnd !== LastRunEnd.none || isRedrivenInDoubt || decided !== null || decision !== null;
  if (id === null || question.payload === null || isOwnDoubt) return null;
  const rows = leader.dedup.listRows({ partitionId, hash, id }, asker.incarnation, 0);
  if (rows === null) return "wait";
  // A record that may have run itself (it is dirty) loses only against a row with details, which the node that ended
  // the task has written. Otherwise two records could park each other.
  const other = table.isDirty(offset)
    ? findDoubtInRows(rows.filter(({ outcome }) => !endedElsewhere(outcome)))
    : (findDoubtInRows(rows) ?? findDoubtInTable(question, rows));
  return other !== null && isConflict(question, other) ? other : null;
}

/**
 * Returns the task's newest row if that leaves it in doubt. Older rows do not count, so a dead task can be repaired.
 * But the row with which a reschedule requeues its task settles nothing: the doubt from its `since` on has moved along.
 */
function findDoubtInRows(rows: readonly TaskRow[]): TaskRow | null {
  const conflicts = rows.filter(({ outcome }) => outcome === JournalOutcome.conflict);
  const ends = rows.filter(
    (row) =>
      isKnown(row) && !isDecisionRow(row.outcome) && !conflicts.some((conflict) => isSamePosition(row, conflict)),
  );
  const newest = ends.at(-1);
  if (newest === undefined) return null;
  const reschedule = rows.find((row) => row.outcome === JournalOutcome.rescheduled && isSamePosition(row, newest));
  const since = reschedule?.decision?.since ?? Infinity;
  const last =
    ends.findLast(({ journalOffset, outcome }) => journalOffset >= since && outcome !== JournalOutcome.postponed) ??
    newest;
  if (last.outcome === JournalOutcome.deadUnclear) return null;
  return putsInDoubt(last) && !isOverruledByOperator(last, rows) && !isClearedByCancel(last, rows) ? last : null;
}

/** Returns another record of the task that may have run and has no journal row yet. */
function findDoubtInTable(question: Question, rows: readonly TaskRow[]): HashedRecord | null {
  const { leader, id } = question;
  let parked: HashedRecord | null = null;
  for (const [position, entry] of otherEntries(question)) {
    const known = leader.holders.idOf(position.partitionId, position.offset);
    if (known?.taskId !== id || rows.some((row) => isSamePosition(row, position))) continue;
    if (isFinalPhase(entry.phase) ? entry.phase === GrantPhase.unclear : entry.dirty) return known;
    // A parked entry can be a conflict itself, and the asked record the very task that it was in conflict with.
    const isConflictItself = leader.grants.isUnstartedConflict(position.partitionId, position.offset);
    if (entry.phase === GrantPhase.parked && !isConflictItself) parked ??= known;
  }
  return parked;
}
