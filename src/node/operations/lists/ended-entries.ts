/**
 * A delayed task keeps its entry in `<topic>.later` for up to half a minute after a cancel or a reschedule (J13). The
 * journal knows at once, so whoever shows entries leaves these out.
 */
import { DueRecord } from "../../../tasks/records/later.ts";
import type { UnresolvedEntry } from "../../unresolved/entry-records.ts";
import { withoutCancelled } from "../actions/lookup/earlier-decisions.ts";
import type { LocalTopicView } from "../actions/lookup/topic-view.ts";

export async function findEndedEntries(
  view: LocalTopicView,
  entries: readonly UnresolvedEntry[],
): Promise<Set<UnresolvedEntry>> {
  const idOf = ({ taskId }: UnresolvedEntry): string => view.lazyIndex.index.storedId(taskId);
  // A task that only waits has one row, that of its move. It costs no read.
  const unsure = entries.filter((entry) => entry.kind === "later" && view.locateRows(idOf(entry)).length > 1);
  if (unsure.length === 0) return new Set();
  const records = unsure.map((unresolved) => ({
    id: idOf(unresolved),
    unresolved,
    task: DueRecord.of(unresolved.record, view.topic, view.cell.group),
    due: null,
  }));
  const waiting = await withoutCancelled(view, records, await view.readRows(new Set(unsure.map(idOf))));
  return new Set(unsure).difference(new Set(waiting.map(({ unresolved }) => unresolved)));
}
