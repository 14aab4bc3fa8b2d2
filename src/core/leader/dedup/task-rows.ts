/**
 * Interprets the journal rows of one task for operators' decisions (J14): is a decision stale, is the task cancelled,
 * is a doubt overruled? A decision first has a row that announces it, and then one with its result. These are pure
 * functions for `decisions.ts` and the dedup look-up. All lists of rows have the order of the journal.
 *
 * A decision's `since` is the journal offset as of which the operator saw the task. The outcome `decided` announces a
 * rerun or a close. The action "dismiss" closes a conflict, and has no bearing on the other task with that id.
 */
import {
  findDecidedRecord,
  type Decision,
  endsRequeuedRecords,
  isAnnouncement,
  isDecisionRow,
} from "../../protocol/decisions.ts";
import { isDeadOrParked, DedupClass, toDedupClass, JournalOutcome } from "../../protocol/outcomes.ts";
import { partitionOf, type RecordPosition } from "../../protocol/identity.ts";

/** `partitionId` and `offset` name the record that the row is about. */
export interface TaskRow extends RecordPosition {
  /** The offset of the journal's record. */
  readonly at: number;
  readonly end: number; // a `JournalOutcome`
  readonly decision: Decision | undefined;
  /** See `JournalRows.aborted`. */
  readonly isAborted?: boolean;
  /** The hash of the payload; 0 if the row has none. */
  readonly payloadHi: number;
  readonly payloadLo: number;
}

/** The parts of a decision that the node sends to the leader. `answers` is the record that the decision is about. */
export interface AskedDecision extends Pick<Decision, "action" | "since"> {
  readonly answers: RecordPosition;
}

export function isSamePosition(a: RecordPosition, b: RecordPosition | null): boolean {
  return a.partitionId === b?.partitionId && a.offset === b.offset;
}

function isDecisionAbout({ decision, partitionId, offset }: TaskRow, position: RecordPosition): boolean {
  const answers = decision && findDecidedRecord(decision, partitionId, offset);
  return answers?.[0] === partitionOf(position.partitionId) && answers[1] === position.offset;
}

/**
 * Whether this row of another record has changed the task since the operator looked at it. The same rows close or
 * replace the task's entry in the index of unresolved tasks. So an operator who reloads the task can always decide
 * again.
 */
export function makesStale(row: TaskRow, { action, answers, since }: AskedDecision): boolean {
  // After the journal has lost its end, a newer row can lie before `since` (J10).
  if (row.end === JournalOutcome.decided)
    return isDecisionAbout(row, answers) && Math.max(row.at, row.decision?.since ?? 0) >= since;
  if (row.at < since || action === "dismiss" || !endsTask(row)) return false;
  return !isSamePosition(row, answers) || toDedupClass(row.end) === DedupClass.executed;
}

/** Whether the row shows that its task is done, dead or parked. A conflict is another task with the same id. */
export function endsTask({ end }: TaskRow): boolean {
  if (toDedupClass(end) === DedupClass.executed) return true;
  return end !== JournalOutcome.conflict && isDeadOrParked(end);
}

/** Whether a row puts its task in doubt: a run may have had an effect. */
export function putsInDoubt({ end }: TaskRow): boolean {
  return toDedupClass(end) === DedupClass.unknown && !isDecisionRow(end);
}

/** Whether an operator has overruled this row with "did not happen". */
export function isOverruledByOperator(row: TaskRow, rows: readonly TaskRow[]): boolean {
  return rows.some(
    (other) =>
      other.end === JournalOutcome.notHappened &&
      (isDecisionAbout(other, row) || row.at < Math.min(other.at, other.decision?.since ?? 0)),
  );
}

/**
 * Whether a later cancel has ended this row's doubt, which it does only if the check has found no effect (J14). But a
 * marker also cancels a conflict, without any check, and that says nothing about the task with the other payload.
 */
export function isClearedByCancel(row: TaskRow, rows: readonly TaskRow[]): boolean {
  const lacksHash = row.payloadHi === 0 && row.payloadLo === 0;
  return rows.some(
    ({ at, end, decision, payloadHi, payloadLo }) =>
      at > row.at &&
      end === JournalOutcome.cancelled &&
      (decision?.isMark !== true || lacksHash || (payloadHi === row.payloadHi && payloadLo === row.payloadLo)),
  );
}

/** Whether the row belongs to a cancel or a reschedule that names the record `target`. */
export function isCancelOf(row: TaskRow, target: RecordPosition): boolean {
  return endsRequeuedRecords(row.decision?.action) && isDecisionAbout(row, target);
}

/**
 * The state of the cancels and reschedules that name the record `target`. Of each, only the first result counts.
 * `open`: the rows of the cancels that have no result yet.
 */
export function summarizeCancels(
  rows: readonly TaskRow[],
  target: RecordPosition,
): { readonly isCancelled: boolean; readonly open: readonly TaskRow[] } {
  const cancels = rows.filter((row) => isCancelOf(row, target));
  const resultOf = (cancel: TaskRow): number | undefined =>
    cancels.find((row) => isSamePosition(row, cancel) && !isAnnouncement(row.end))?.end;
  return {
    isCancelled: cancels
      .map(resultOf)
      .some((end) => end === JournalOutcome.cancelled || end === JournalOutcome.rescheduled),
    open: cancels.filter((cancel) => resultOf(cancel) === undefined),
  };
}
