/** Pauses or resumes a topic in the coordinator itself, because no node answers (R25). */
import { nodeOptions } from "../../config/option-table.ts";
import type { InSyncRecord, Versioned, VisitedCell } from "../../coordinator/coordinator.ts";
import { INITIAL_IN_SYNC } from "../../coordinator/records.ts";
import type { ActionProgress } from "../../inspect/actions.ts";
import { type PauseActionOptions, type PauseRequest, runPause } from "../../admin/actions/pause-action.ts";
import { VouchError } from "../../support/errors.ts";

/** No node has this incarnation, so the first node that starts writes the journal's entry. */
const MAKER = "command/0";

/**
 * Only a leader removes dead nodes from the set. Without one, no member has a lease (R17), unless a replaced leader has
 * outlasted its successor. That one is still registered, and its leases end as those of evicted nodes do.
 */
async function readLeaseHolders(cell: VisitedCell): Promise<Versioned<InSyncRecord>> {
  const { leader, members } = await cell.observe();
  if (leader === null && members.length === 0) return { value: INITIAL_IN_SYNC, version: 0 };
  const { value, version } = await cell.readInSync();
  if (leader !== null) return { value, version };
  return { value: { ...INITIAL_IN_SYNC, evicted: [...value.incarnations, ...(value.evicted ?? [])] }, version };
}

export async function* pauseDirectly(
  cell: VisitedCell,
  request: PauseRequest,
  signal: AbortSignal,
): AsyncGenerator<ActionProgress> {
  const topics = (await cell.readTopicList()).topics.map(({ topic }) => topic);
  // A cell whose records a person has written again has no list before its first start.
  if (topics.length > 0 && !topics.includes(request.topic))
    throw new VouchError("usage", `expected a topic of the cell (${topics.join(", ")}), got "${request.topic}"`);
  const options: PauseActionOptions = {
    coordinator: {
      readPauses: () => cell.readPauses(),
      changePauses: (change) => cell.changePauses(change),
      observe: () => cell.observe(),
      readInSync: () => readLeaseHolders(cell),
    },
    incarnation: MAKER,
    leaseMs: nodeOptions.leaseMs.default,
    now: () => performance.now(),
    cellMs: () => Date.now(),
  };
  yield* runPause(options, request, signal);
}
