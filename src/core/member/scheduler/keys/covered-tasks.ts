/**
 * The core's part of `coalesce` (R30). A task is *covered* if the last run of its key stands for it. The runtime knows
 * that, because it has the records (`src/node/coalescing`). This file decides when to ask, and tells the runtime
 * which runs are repeats.
 */
import { MOVE_ROWS_MAX } from "../../../journal/id-segment.ts";
import { isLater, type PartitionId } from "../../../protocol/identity.ts";
import type { FirstRun } from "../../../protocol/rows.ts";
import { hasEndedElsewhere } from "../../ended-elsewhere.ts";
import type { PartitionState } from "../../partition/partition-state.ts";
import { Flag, LocalTaskState } from "../../partition/task-life.ts";
import type { SharedState } from "../../shared-state.ts";
import { awaitsRetryInDoubt } from "./delay-condition.ts";
import type { KeyGate } from "./key-gate.ts";

/**
 * Ends the covered tasks at the front of the key's queue. They take no slot and no token, and no breaker counts them.
 *
 * A task is judged only when its turn has come. With the payloads "on", "off" and "on", the first run would otherwise
 * cover the third task while "off" still waits for a slot, or in the key's backlog, and the key would end as "off".
 *
 * `settledAtMs`: by the cell's clock, from when no run of the key that has ended here can have an effect.
 */
export function endCoveredTasks(
  state: SharedState,
  gate: KeyGate,
  partition: PartitionState,
  settledAtMs: number,
): void {
  if (!partition.fetching.coalesces || partition.stopped !== "" || !state.mayStart()) return;
  if (gate.running + gate.count("admitted") > 0 || gate.isBehindBacklog(partition, state.ctx.now)) return;
  for (let queue = gate.queueIn(partition); queue?.queued; queue = gate.queueIn(partition)) {
    const { first } = queue;
    const run =
      partition.stateOf(first) === LocalTaskState.adopted
        ? findCoverInDoubt(state, partition, first, settledAtMs)
        : findCover(state, partition, first);
    if (run === null) return;
    state.endCovered(partition, first, run);
  }
}

function findCover(state: SharedState, partition: PartitionState, offset: number): FirstRun | null {
  // Only a valid grant proves that no other node has the task, and that no earlier run of it is in doubt (R9).
  if (partition.stateOf(offset) !== LocalTaskState.granted) return null;
  if (partition.leaseGenerations[partition.slot(offset)] !== state.leaseGeneration) return null;
  return partition.fetching.findCover!(partition.partitionId, offset, false);
}

/** Whether the task's own run had an effect no longer matters once a run has succeeded that began after that effect. */
function findCoverInDoubt(
  state: SharedState,
  partition: PartitionState,
  offset: number,
  settledAtMs: number,
): FirstRun | null {
  if (state.ctx.now < partition.doubts.get(offset)!.settlesAt || hasEndedElsewhere(state, partition, offset))
    return null;
  if (!awaitsRetryInDoubt(state, partition, offset)) return null;
  const run = partition.fetching.findCover!(partition.partitionId, offset, true);
  return run !== null && run.atMs >= settledAtMs ? run : null;
}

/** Whether a task that starts may have had an attempt before, on any node. A snooze is no attempt. */
export function mayBeRepeat(state: SharedState, partition: PartitionState, offset: number): boolean {
  const { doubts, waits } = partition;
  // A run on a former owner may have failed without using an attempt.
  if (waits.wasTried(offset) || doubts.has(offset) || partition.assignment.wasReserved(offset)) return true;
  const runs = waits.runs.get(offset);
  if (runs !== undefined && Object.values({ ...runs, requeues: 0 }).some((count) => count > 0)) return true;
  if (!partition.hasId(offset)) return false;
  // Another record with its id may have failed, also while this one snoozed. Each move of this one has a row too, and
  // a full index cannot show a further one.
  const ownRows = isLater(partition.partitionId) ? Math.min(1 + (runs?.requeues ?? 0), MOVE_ROWS_MAX - 1) : 0;
  const slot = partition.slot(offset);
  const rows = state.ids.find(partition.hashes[2 * slot]!, partition.hashes[2 * slot + 1]!);
  return rows.length > ownRows;
}

/** Whether the handler of a task that runs may have been called before, also if that call has snoozed. */
export function mayHaveRunBefore(state: SharedState, partitionId: PartitionId, offset: number): boolean {
  const partition = state.partitions.get(partitionId);
  if (partition?.stateOf(offset) !== LocalTaskState.executing) return true;
  return partition.waits.runs.has(offset) || mayBeRepeat(state, partition, offset);
}

/**
 * With `coalesce`, every retry waits in `<topic>.later`. In place, a new owner could take it for a first attempt: a
 * commit has no room for the attempts of many tasks, and some failures use none. Until the move is final, the task's
 * reservation says that it has had an attempt.
 */
export function reserveUntilMoved(partition: PartitionState, offset: number): void {
  if (partition.fetching.coalesces) partition.setFlags(offset, Flag.mayHaveRun);
}
