/**
 * Finds out whether task ids have ended, for `wait` and `onFailed`. It need not tell a running record from a waiting
 * one, so it looks into Kafka and not into the nodes' memory.
 *
 * A record that can still run is either found in Kafka, or gets a row while the search goes on. So an end without
 * success is certain if no record is found, and the id has the same rows afterwards as before.
 */
import type { MemberInfo } from "../../coordinator/coordinator.ts";
import type { TaskEnd } from "../../http-api/task-end.ts";
import { deriveIdState, type IdState, isUnfinished } from "../../reports/task-state/id-state.ts";
import type { Decisions } from "../actions/decisions.ts";
import { listRecords, type SearchLimits, type StoredRecord } from "../actions/stored-records.ts";
import { type IndexedTask, type IndexingNode, lookUpInIndex, readRows, readsToEnd } from "./indexed-rows.ts";
import { collectRecords, type RecordsNode, withQueuedCancels } from "./live-records.ts";

export interface EndSources {
  readonly node: IndexingNode & RecordsNode;
  readonly monitor: { members(): readonly MemberInfo[] };
  readonly decisions: Pick<Decisions, "findStored">;
}

export interface FoundEnd extends IdState<StoredRecord> {
  readonly rows: readonly TaskEnd[];
  readonly records: readonly StoredRecord[];
  /** Where something about the id may have been missed; null if the state is certain. */
  readonly gap: "journal" | "backlog" | "later" | null;
}

/** Returns an answer for each task, by its id. */
export async function findEnds(
  { node, monitor, decisions }: EndSources,
  topic: string,
  tasks: readonly IndexedTask[],
  limits: SearchLimits = {},
): Promise<Map<string, FoundEnd>> {
  const found = new Map<string, FoundEnd>();
  for (const [index, rows] of (await readRows(node, topic, tasks)).entries())
    found.set(tasks[index]!.id, { ...deriveIdState<StoredRecord>(rows), rows, records: [], gap: null });
  const unsure = tasks.filter(({ id }) => found.get(id)!.state !== "executed" && !isUnfinished(found.get(id)!.state));
  if (unsure.length === 0) return found;

  const ids = unsure.map(({ id }) => id);
  const stored = await decisions.findStored(topic, { inBacklog: ids, inLater: ids, ...limits });
  const recordsOf = Map.groupBy(listRecords(stored), ({ id }) => id);
  // Only its owner can know that a marked record has not started.
  const marked = ids.filter((id) => {
    const { record } = deriveIdState(found.get(id)!.rows, recordsOf.get(id));
    return record?.markedBy !== undefined && record.state !== "cancelled";
  });
  const live = await collectRecords(node, marked.length === 0 ? [] : monitor.members(), {
    topic,
    ids: marked,
    unresolved: 0,
  });
  const liveOf = Map.groupBy(live.records, ({ id }) => id);
  const hasRead = await readsToEnd(node);
  const unsearched = stored.backlog === null ? "backlog" : stored.later === null ? "later" : null;
  for (const { id, key, stored: storedIds } of unsure) {
    const { rows } = found.get(id)!;
    const records = withQueuedCancels(recordsOf.get(id) ?? [], liveOf.get(id) ?? []);
    const hasSameRows = hasRead && lookUpInIndex(node, topic, id, storedIds).key === key;
    found.set(id, { ...deriveIdState(rows, records), rows, records, gap: hasSameRows ? unsearched : "journal" });
  }
  return found;
}
