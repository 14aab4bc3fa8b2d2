/**
 * Computes how far the journal is known to have no row that changes an unresolved task (J13). That offset goes into the
 * header `vouch-checked` of the task's next record. Before the task runs, the leader considers only its rows from there
 * on. An offset that is too low only makes that search longer. One that is too high can hide a completed run, and the
 * task would run twice.
 *
 * There are two sources: the entry's own `vouch-checked`, and the stored progress of the index, which says "the entries
 * below `checkedBelow` were compared with the rows below `checkedTo`". Example: with `checkedBelow` 50 and `checkedTo`
 * 900, an entry at offset 40 whose header says 100 is verified up to 900. An entry at offset 60 has not been compared
 * yet, and stays at its own value.
 *
 * An entry also stays at its own value if the journal had deleted rows before they were compared (`unchecked`), or if
 * Kafka refused its rewritten record (`refused`).
 *
 * `UnresolvedTaskIndex` uses this when a task becomes due, and `admin/actions` when an operator decides about a task.
 */
import type { UnresolvedTasksRecord } from "../../backends/coordinator/coordinator.ts";
import { computeFlags, type UnresolvedEntry } from "./entry-records.ts";
import { KEEPS_CHECKED, SETTLED } from "./entry-table.ts";

/**
 * Returns the journal offset up to which this task is known to have no completed run, or null if none is known.
 *
 * Read `stored` first, and then partition 0 up to its end. If a row below `stored.checkedTo` concerns the task, its
 * entry has been deleted or replaced by then.
 */
export function verifiedJournalOffset(
  entry: Pick<UnresolvedEntry, "kind" | "reason" | "dueAtMs" | "checkedTo" | "record">,
  stored: UnresolvedTasksRecord,
): number | null {
  // A row has made this delayed task a duplicate, or has announced its cancel. The leader must still find that row.
  const keepsOwn = entry.kind === "later" && (computeFlags(entry) & (SETTLED | KEEPS_CHECKED)) !== 0;
  return keepsOwn ? entry.checkedTo : comparedJournalOffset(entry.record.offset, entry.checkedTo, stored);
}

/**
 * Returns the journal offset up to which the entry at `offset` was compared with the rows, or else `own`, its own
 * `vouch-checked`. The caller must have checked that the entry's flags allow a later offset.
 */
export function comparedJournalOffset(
  offset: number,
  own: number | null,
  stored: UnresolvedTasksRecord,
): number | null {
  const { checkedBelow, checkedTo, unchecked: [from, to, logStart] = [0, 0, 0], refused } = stored;
  const lacksRows = offset >= from && offset < to && own !== null && own < logStart;
  const isCompared = offset < checkedBelow && !lacksRows && refused?.includes(offset) !== true;
  return isCompared && checkedTo > (own ?? -1) ? checkedTo : own;
}
