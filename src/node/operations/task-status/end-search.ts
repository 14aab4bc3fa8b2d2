/**
 * Finds out whether task ids have ended, for `wait` and `onFailed`. It need not tell a running record from a waiting
 * one, so it looks into Kafka and not into the nodes' memory.
 *
 * A record that can still run is either found in Kafka, or gets a row while the search goes on. So an end without
 * success is certain if no record is found, and the id has the same rows afterwards as before.
 */
import type { MemberInfo } from "../../../backends/coordinator/coordinator.ts";
import type { TaskEnd } from "../../../admin/api/task-end.ts";
import {
  deriveIdState,
  type IdState,
  isUnfinished,
  mayHideDeath,
  withoutEnded,
} from "../../../admin/task-state/id-state.ts";
import type { Decisions } from "../actions/decisions.ts";
import { listRecords, type SearchLimits, type StoredRecord } from "../actions/lookup/stored-records.ts";
import type { NodeWith } from "../node-handle.ts";
import { type IndexedTask, type IndexingNode, lookUpInIndex, readRows, readsToEnd } from "./indexed-rows.ts";
import { collectRecords, type RecordsNode, withQueuedCancels } from "./live-records.ts";

export interface EndSources {
  readonly node: IndexingNode & RecordsNode & NodeWith<"cellClock">;
  readonly monitor: { members(): readonly MemberInfo[] };
  readonly decisions: Pick<Decisions, "findStored">;
}

export interface FoundEnd extends IdState<StoredRecord> {
  readonly rows: readonly TaskEnd[];
  /** The offset of the journal record that has each row. All answers of a search share it. */
  readonly journalOffsets: ReadonlyMap<TaskEnd, number>;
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
  const journalOffsets = new Map<TaskEnd, number>();
  for (const [index, rows] of (await readRows(node, topic, tasks, journalOffsets)).entries())
    found.set(tasks[index]!.id, { ...deriveIdState<StoredRecord>(rows), rows, journalOffsets, records: [], gap: null });
  const unsure = tasks.filter(({ id }) => needsRecords(found.get(id)!));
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
    const gap = hasSameRows ? unsearched : "journal";
    found.set(id, { ...deriveIdState(rows, records), rows, journalOffsets, records, gap });
  }
  return found;
}

function hasDeath(rows: readonly TaskEnd[]): boolean {
  return rows.some(({ outcome }) => outcome === "dead");
}

/** No row says for when a task is planned, which matters after a death. */
function needsRecords({ state, rows }: FoundEnd): boolean {
  if (state === "executed") return false;
  return !isUnfinished(state) || mayHideDeath(rows) || (state === "delayed" && hasDeath(rows));
}

/**
 * If a record of the id has died, and only untried ones with a `run-at` keep it open, returns when the first is due.
 *
 * Example: a payment is planned for next week, and "pay now" with its id dies. To wait for the planned record for a minute
 * or an hour would only delay that news.
 */
export function findPlannedTime({ rows, records, gap }: FoundEnd): number | null {
  if (gap !== null || !hasDeath(rows)) return null;
  const open = withoutEnded(records, rows).filter(({ state }) => isUnfinished(state));
  const times = open.flatMap(({ plannedForMs }) => plannedForMs ?? []);
  return open.length > 0 && times.length === open.length ? times.reduce((a, b) => Math.min(a, b)) : null;
}
