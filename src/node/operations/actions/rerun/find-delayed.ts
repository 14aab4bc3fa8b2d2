/** A rerun or a close reads only the dead and parked tasks. This tells it which of the other ids are delayed. */
import type { UnresolvedEntry } from "../../../unresolved/entry-records.ts";
import type { TopicReaders } from "../lookup/unfinished-records.ts";

/** Returns their entries, by the id as it was given. */
export async function findDelayed(
  { view, records }: TopicReaders,
  ids: readonly string[],
  signal: AbortSignal,
): Promise<Map<string, UnresolvedEntry>> {
  const { index } = view.lazyIndex;
  const asked = index.byStoredId(ids);
  const found = new Map<string, UnresolvedEntry>();
  for await (const entry of (await records.inWaitingPartition(new Set(asked.keys()), signal)).entries)
    if (entry.kind === "later") found.set(asked.get(index.storedId(entry.taskId))!, entry);
  return found;
}
