/** Finds the marked records for whose rows a cancel need not wait: see `node/inspect/unstarted-in-queue.ts`. */
import { DedupClass, JournalOutcome } from "../../../../core/protocol/outcomes.ts";
import type { FoundRecord } from "../lookup/backlog-index.ts";
import { mayHaveRun } from "../lookup/too-late.ts";
import type { CancelOrRescheduleOptions } from "./requested-tasks.ts";

/**
 * Returns those of `records` that have not started, if the journal shows how another record of their task has ended.
 * `requestedIds` has the operator's ids, by stored id.
 */
export async function findQueuedDuplicates(
  { view, states }: CancelOrRescheduleOptions,
  records: readonly FoundRecord[],
  requestedIds: ReadonlyMap<string, string>,
): Promise<Set<FoundRecord>> {
  const rowsById = await view.readRows(new Set(records.map(({ id }) => id)), DedupClass.unknown);
  const ids = [...rowsById]
    .filter(([, rows]) => mayHaveRun(rows) || rows.some(({ outcome }) => outcome === JournalOutcome.cancelled))
    .map(([id]) => requestedIds.get(id)!);
  const live = [...(await states.findInMemory(view.topic, ids)).values()].flat();
  const unstarted = new Set(live.flatMap(({ position, isUnstartedInQueue }) => (isUnstartedInQueue ? position : [])));
  return new Set(
    records.filter(({ partition, record }) => unstarted.has(view.positionText([partition, record.offset]))),
  );
}
