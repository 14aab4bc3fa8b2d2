/** Finds the marked records for whose rows a cancel need not wait: see `node/inspect/unstarted-in-queue.ts`. */
import { formatPartition } from "../../../../core/protocol/identity.ts";
import { DedupClass, JournalOutcome } from "../../../../core/protocol/outcomes.ts";
import type { FoundRecord } from "../lookup/backlog-index.ts";
import type { ActionContext } from "../markers/cancel-marker-store.ts";
import { ASKED_MAX, type RunningAttempts } from "../lookup/running-attempts.ts";
import { mayHaveRun } from "../lookup/too-late.ts";

/**
 * Returns those of `records` that have not started, if the journal shows how another record of their task has ended.
 * `requestedIds` has the operator's ids, by stored id.
 */
export async function findQueuedDuplicates(
  { view, attempts, signal }: ActionContext & { readonly attempts: RunningAttempts },
  records: readonly FoundRecord[],
  requestedIds: ReadonlyMap<string, string>,
): Promise<Set<FoundRecord>> {
  const { topic } = view;
  const rowsById = await view.readRows(new Set(records.map(({ id }) => id)), DedupClass.unknown);
  const lookUps = [...rowsById]
    .filter(([, rows]) => mayHaveRun(rows) || rows.some(({ outcome }) => outcome === JournalOutcome.cancelled))
    .slice(0, ASKED_MAX)
    .map(([id]) => attempts.findUnstarted({ id: requestedIds.get(id)!, topic }, signal));
  const unstarted = new Set((await Promise.all(lookUps)).flat());
  return new Set(
    records.filter(({ partition, record }) => unstarted.has(`${formatPartition(topic, partition)}:${record.offset}`)),
  );
}
