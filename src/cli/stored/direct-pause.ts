/**
 * Writes a pause, a resume or a limit directly to the coordinator, when no node responds. It runs the same code as a
 * node does (rules R25 and R27a), so a topic can be paused or limited before the cell starts again.
 */
import { nodeOptions } from "../../config/option-table.ts";
import type { InSyncRecord, Versioned, VisitedCell } from "../../backends/coordinator/coordinator.ts";
import { INITIAL_IN_SYNC } from "../../backends/coordinator/records.ts";
import type { ActionProgress } from "../../admin/api/actions.ts";
import type { ChangeOptions } from "../../node/operations/actions/progress/confirmed-change.ts";
import { type LimitRequest, LimitAction } from "../../node/operations/actions/limit/limit-action.ts";
import { type PauseRequest, PauseAction } from "../../node/operations/actions/pause/pause-action.ts";
import { VouchError } from "../../util/errors.ts";

/** The author of the change. No node has this incarnation, so the first node that starts records it in the journal. */
export const COMMAND_INCARNATION: string = "command/0";

/**
 * Returns the in-sync set as `PauseAction` should see it: the nodes that may still start tasks, and so must confirm a
 * pause.
 *
 * Only a leader removes dead nodes from the stored set, so without a leader the command would wait for them in vain.
 * With no leader and no member, nobody holds a lease (rule R17), and the set counts as empty. If members are still
 * registered, one may be a replaced leader that has outlived its successor and still hands out leases. Those expire as
 * the leases of evicted nodes do, so the whole set is reported as evicted.
 */
async function readLeaseHolders(cell: VisitedCell): Promise<Versioned<InSyncRecord>> {
  const { leader, members } = await cell.observe();
  if (leader === null && members.length === 0) return { value: INITIAL_IN_SYNC, version: 0 };
  const { value, version } = await cell.readInSync();
  if (leader !== null) return { value, version };
  return { value: { ...INITIAL_IN_SYNC, evicted: [...value.incarnations, ...(value.evicted ?? [])] }, version };
}

export async function* changeDirectly(
  cell: VisitedCell,
  request: PauseRequest | LimitRequest,
  signal: AbortSignal,
): AsyncGenerator<ActionProgress> {
  const topics = (await cell.readTopicList()).topics.map(({ topic }) => topic);
  // The list can be empty: if an operator has restored the cell's records by hand, it is missing until the first start.
  if (topics.length > 0 && !topics.includes(request.topic))
    throw new VouchError("usage", `expected a topic of the cell (${topics.join(", ")}), got "${request.topic}"`);
  const options: ChangeOptions = {
    coordinator: {
      readPauses: () => cell.readPauses(),
      changePauses: (change) => cell.changePauses(change),
      observe: () => cell.observe(),
      readInSync: () => readLeaseHolders(cell),
    },
    incarnation: COMMAND_INCARNATION,
    leaseMs: nodeOptions.leaseMs.default,
    now: () => performance.now(),
    cellMs: () => Date.now(),
  };
  const action = request.action === "limit" ? new LimitAction(options, request) : new PauseAction(options, request);
  yield* action.run(signal);
}
