/**
 * Finds the records of a task id that a cancel has left open. A cancel ends one original record and its requeued
 * records, so an id that was sent twice can outlive it.
 *
 * Example: "pay-7" is sent as pay:0:1 and pay:0:2, and both move to `pay.later`. A cancel ends pay:0:1, and is too late
 * for pay:0:2. The id's newest row says "cancelled", but pay:0:2 is open, and will run.
 */
import { isRerun } from "../../core/protocol/decisions.ts";
import { LATER_FROM } from "../../core/protocol/identity.ts";
import { DedupClass, JournalOutcome, toDedupClass } from "../../core/protocol/outcomes.ts";
import { isSecondHand, type NamedPosition, positionText, type TaskEnd } from "../../http-api/task-end.ts";

export interface LinkedRow {
  readonly row: TaskEnd;
  readonly journalOffset: number;
  /** The record that the row's decision is about. Without a decision, it is the row's own record. */
  readonly about: NamedPosition;
}

/** Whether the newest end of this task id is a cancel that may have left another record open. */
export function mayOutliveCancel(rows: readonly LinkedRow[]): boolean {
  const cancel = rows.findLast(({ row }) => row.end === "cancelled")?.row;
  if (cancel === undefined) return false;
  if (rows.some(({ row }) => toDedupClass(JournalOutcome[row.end]) === DedupClass.executed)) return false;
  if (rows.some(({ row }) => isOwn(row) && !["decided", "cancelled"].includes(row.outcome) && row.at > cancel.at))
    return false;
  const originals = rows.filter(({ about }) => about.partition < LATER_FROM).map(({ about }) => positionText(about));
  return new Set(originals).size > 1 || rows.some(({ row }) => row.outcome === "parked");
}

/**
 * Returns a row for each record that still waits, or else the row of the record that is still parked. `rows` are those
 * of one task id, in the order of the journal.
 */
export function findOpenRows(rows: readonly LinkedRow[]): TaskEnd[] {
  /** By the position of the original record, or of the rerun. */
  const waiting = new Map<string, TaskEnd>();
  const ended = new Set<string>();
  const reruns = new Set<string>();
  const decisionsWithResult = new Set<string>();
  // The row of a requeued record does not name its original, so such ends can only be counted.
  const requeuedEnds = new Set<string>();
  let parked: TaskEnd | null = null;
  for (const { row, about } of rows.filter((each) => isOwn(each.row))) {
    const position = positionText(row);
    const isOriginal = row.partition < LATER_FROM || reruns.has(position);
    if (row.end === "decided") {
      parked = null;
      if (isRerun(row.action!)) reruns.add(position);
    } else if (row.end === "cancelled" || row.end === "rescheduled" || row.end === "tooLate") {
      // Only the first result of a decision counts (J14).
      if (decisionsWithResult.has(position)) continue;
      decisionsWithResult.add(position);
      if (row.end === "tooLate") continue;
      const original = positionText(about);
      // A rerun that waits is cancelled under the position of the record that had failed.
      if (!waiting.delete(original) && !isOriginal) for (const rerun of reruns) waiting.delete(rerun);
      ended.add(original);
      if (row.end === "rescheduled") waiting.set(position, row);
    } else if (row.outcome === "later") {
      if (isOriginal && !ended.has(position)) waiting.set(position, row);
    } else if (["dead", "parked", "dropped", "passed-by"].includes(row.outcome)) {
      if (row.outcome === "parked") parked = row;
      else if (row.outcome === "dead") parked = null;
      if (!waiting.delete(position) && !isOriginal && !ended.has(position)) requeuedEnds.add(position);
      ended.add(position);
    }
    if (requeuedEnds.size >= waiting.size) {
      waiting.clear();
      requeuedEnds.clear();
    }
  }
  return waiting.size === 0 && parked !== null ? [parked] : [...waiting.values()];
}

/** A conflict and its dismissal are about another payload, and a second-hand row repeats an end. */
function isOwn(row: TaskEnd): boolean {
  return row.end !== "conflict" && row.action !== "dismiss" && !isSecondHand(row);
}
