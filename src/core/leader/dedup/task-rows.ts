/**
 * Interprets the journal rows of one task for operators' decisions (J14): is a decision stale, is the task cancelled,
 * is a doubt overruled? A decision first has a row that announces it, and then one with its result. These are pure
 * functions for `decisions.ts` and the dedup look-up. All lists of rows have the order of the journal.
 *
 * A decision's `since` is the journal offset as of which the operator saw the task. The outcome `decided` announces a
 * rerun or a close. The action "dismiss" closes a conflict or one dead record, and has no bearing on the id.
 */
import {
  findDecidedRecord,
  type Decision,
  endsRequeuedRecords,
  isAnnouncement,
  isDecisionRow,
} from "../../protocol/decisions.ts";
import { isDeadOrParked, DedupClass, toDedupClass, JournalOutcome } from "../../protocol/outcomes.ts";
import { partitionOf, type RecordPosition, type PayloadHash } from "../../protocol/identity.ts";

/** `partitionId` and `offset` name the record that the row is about. */
export interface TaskRow extends RecordPosition, PayloadHash {
  readonly journalOffset: number;
  readonly outcome: number; // a `JournalOutcome`
  readonly decision: Decision | undefined;
  /** See `JournalRows.aborted`. */
  readonly isAborted?: boolean;
}

/** The parts of a decision that the node sends to the leader. `target` is the record that the decision is about. */
export interface AskedDecision extends Pick<Decision, "action" | "since"> {
  readonly target: RecordPosition;
}

export function isSamePosition(a: RecordPosition, b: RecordPosition | null): boolean {
  return a.partitionId === b?.partitionId && a.offset === b.offset;
}

function isDecisionAbout({ decision, partitionId, offset }: TaskRow, position: RecordPosition): boolean {
  const target = decision && findDecidedRecord(decision, partitionId, offset);
  return target?.[0] === partitionOf(position.partitionId) && target[1] === position.offset;
}

/**
 * Whether this row of another record has changed the task since the operator looked at it. The same rows close or
 * replace the task's entry in the index of unresolved tasks. So an operator who reloads the task can always decide
 * again.
 */
export function makesStale(row: TaskRow, { action, target, since }: AskedDecision): boolean {
  // After the journal has lost its end, a newer row can lie before `since` (J10).
  if (row.outcome === JournalOutcome.decided)
    return isDecisionAbout(row, target) && Math.max(row.journalOffset, row.decision?.since ?? 0) >= since;
  if (row.journalOffset < since || action === "dismiss" || !endsTask(row)) return false;
  return !isSamePosition(row, target) || toDedupClass(row.outcome) === DedupClass.executed;
}

/** Whether the row shows that its task is done, dead or parked. A conflict is another task with the same id. */
export function endsTask({ outcome }: TaskRow): boolean {
  if (toDedupClass(outcome) === DedupClass.executed) return true;
  return outcome !== JournalOutcome.conflict && isDeadOrParked(outcome);
}

/** Whether a row puts its task in doubt: a run may have had an effect. */
export function putsInDoubt({ outcome }: TaskRow): boolean {
  return toDedupClass(outcome) === DedupClass.unknown && !isDecisionRow(outcome);
}

/**
 * Whether an operator has overruled this row with "did not happen". A close speaks for its dead letter, and so for the
 * rows that have led to it. It says nothing about a later send of the id:
 *
 *     row 10   offset 3 is dead
 *     row 20   offset 9 gets a 504, and waits in doubt
 *     row 31   the dead letter of offset 3 is closed, as of row 30. Row 20 still counts
 *
 * An id lists only its newest dead letter. So each one that lies before the close's `since` is this or an older one.
 */
export function isOverruledByOperator(row: TaskRow, rows: readonly TaskRow[]): boolean {
  return rows.some((close) => {
    if (close.outcome !== JournalOutcome.notHappened) return false;
    if (isDecisionAbout(close, row)) return true;
    const seenTo = Math.min(close.journalOffset, close.decision?.since ?? 0);
    const isClosed = (letter: TaskRow): boolean =>
      answersEarlierRuns(letter) && (letter.journalOffset < seenTo || isDecisionAbout(close, letter));
    return row.journalOffset < seenTo && rows.some((each) => each.journalOffset >= row.journalOffset && isClosed(each));
  });
}

/** Whether the row is that of a dead letter whose record was judged by the earlier runs of its id. */
function answersEarlierRuns({ outcome }: TaskRow): boolean {
  return isDeadOrParked(outcome) && outcome !== JournalOutcome.conflict && outcome !== JournalOutcome.invalid;
}

/**
 * Whether a later cancel has ended this row's doubt, which it does only if the check has found no effect (J14). But a
 * marker also cancels a conflict, without any check, and that says nothing about the task with the other payload.
 */
export function isClearedByCancel(row: TaskRow, rows: readonly TaskRow[]): boolean {
  const lacksHash = row.payloadHi === 0 && row.payloadLo === 0;
  return rows.some(
    ({ journalOffset, outcome, decision, payloadHi, payloadLo }) =>
      journalOffset > row.journalOffset &&
      outcome === JournalOutcome.cancelled &&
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
    cancels.find((row) => isSamePosition(row, cancel) && !isAnnouncement(row.outcome))?.outcome;
  return {
    isCancelled: cancels
      .map(resultOf)
      .some((outcome) => outcome === JournalOutcome.cancelled || outcome === JournalOutcome.rescheduled),
    open: cancels.filter((cancel) => resultOf(cancel) === undefined),
  };
}
