/**
 * Decides what a row of the journal means for the unresolved tasks with the same task id (J13, J14).
 * `UnresolvedTaskIndex` uses these pure functions in each round, and then deletes or rewrites the tasks' entries.
 *
 * The kinds of update, and what the index does with them:
 * - "cancelled": a cancel or a reschedule has succeeded. The entry of a delayed task is deleted.
 * - "decided": an operator's rerun or close was announced. The entry of a dead or parked task is deleted.
 * - "executed": the task id has run. A dead or parked entry is deleted. A delayed task becomes due, to be dropped.
 * - "marked": a late cancel with `closeDead`. The entry of a dead or parked task is marked as cancelled.
 * - "unknown": the task id may have run. A delayed task is marked as in doubt.
 * - "tooLate": a cancel has failed. A delayed task is marked so, and waits on.
 * - "cancelling": a cancel was announced. A delayed task keeps its `vouch-checked`, so that the leader finds that row.
 *
 * A cancel takes two rows: the announcement and the result. A node that was frozen can write a second, different result
 * later. Example: row 10 announces a cancel, row 12 says "too late", and row 15 says "cancelled". Only row 12 counts,
 * so the task is not deleted. Invariant: of the results, only the first after the announcement has an effect.
 */
import { type Decision, isDecisionRow } from "../../core/protocol/decisions.ts";
import { DedupClass, toDedupClass, JournalOutcome } from "../../core/protocol/outcomes.ts";
import { type EntryKind, KEEPS_CHECKED, SETTLED, TOO_LATE, UNKNOWN } from "./entry-table.ts";

/**
 * In the order of precedence: if several rows concern an entry, the update that comes first in this list is applied.
 */
export const JOURNAL_UPDATES = [
  "cancelled",
  "decided",
  "executed",
  "marked",
  "unknown",
  "tooLate",
  "cancelling",
] as const;
export type JournalUpdate = (typeof JOURNAL_UPDATES)[number];

/** Maps a row's `JournalOutcome` to an update. Returns null if such a row changes no entry. */
export function classifyRow(end: number, decision?: Decision): JournalUpdate | null {
  if (decision?.isForced === true) return decision.closesDead === true ? "marked" : null;
  if (end === JournalOutcome.decided) return "decided";
  if (end === JournalOutcome.cancelling) return "cancelling";
  if (end === JournalOutcome.cancelled || end === JournalOutcome.rescheduled) return "cancelled";
  if (end === JournalOutcome.tooLate) return "tooLate";
  if (toDedupClass(end) === DedupClass.executed) return "executed";
  return toDedupClass(end) === DedupClass.unknown && !isDecisionRow(end) ? "unknown" : null;
}

/**
 * For each update: an entry with one of these flags is not changed by it. `SETTLED`: the entry is already dealt with,
 * or is a conflict. `UNKNOWN`: it already says that its task may have run, or is of a dead or parked task.
 * `KEEPS_CHECKED`: a cancel was announced. `TOO_LATE`: that cancel has failed.
 */
const IGNORED_WITH_FLAGS: Readonly<Record<JournalUpdate, number>> = {
  cancelled: SETTLED | TOO_LATE,
  tooLate: SETTLED | TOO_LATE,
  decided: 0,
  executed: SETTLED,
  marked: SETTLED,
  unknown: SETTLED | UNKNOWN,
  cancelling: SETTLED | KEEPS_CHECKED,
};

/**
 * True if the update changes such an entry. "decided" and "marked" apply only to dead and parked tasks, "executed" to
 * all, and the rest only to delayed tasks.
 */
export function changesEntry(
  { kind, flags }: { readonly kind: EntryKind; readonly flags: number },
  update: JournalUpdate,
): boolean {
  const isDelayed = kind === "later";
  const appliesToKind = update === "decided" || update === "marked" ? !isDelayed : isDelayed || update === "executed";
  if (!appliesToKind) return false;
  return (flags & IGNORED_WITH_FLAGS[update]) === 0;
}

/**
 * Leaves out the results of a cancel that do not count: all but the first after its announcement. `rows` are in the
 * order of the journal. `flags` are the entry's, and show whether an earlier round has seen the announcement. A row
 * that comes from a cancel marker (`isMark`, J16), a cancel that the coordinator stores, needs no announcement.
 */
export function effectiveRows<Row extends { readonly update: JournalUpdate; readonly decision?: Decision | undefined }>(
  rows: readonly Row[],
  flags: number,
): Row[] {
  let isAnnounced = (flags & KEEPS_CHECKED) !== 0;
  let hasResult = false;
  return rows.filter(({ update, decision }) => {
    isAnnounced ||= update === "cancelling" || decision?.isMark === true;
    if (update !== "cancelled" && update !== "tooLate") return true;
    if (!isAnnounced || hasResult) return false;
    hasResult = true;
    return true;
  });
}
