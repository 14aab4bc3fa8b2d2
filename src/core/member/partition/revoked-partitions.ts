/**
 * Remembers the tasks that run or ran on this node in partitions that a rebalance has taken away. The node must still
 * report how they ended (R13). And if a partition comes back, each record must join its earlier run instead of starting
 * a second one (R8). A task that does not run any more is forgotten when the watermark has passed it.
 * (The watermark is the offset below which the leader knows all tasks to be committed.)
 */
import { JournalOutcome } from "../../protocol/outcomes.ts";
import type { PartitionId } from "../../protocol/identity.ts";
import { LastRunEnd } from "../../protocol/messages.ts";
import { Flag, isFinal, isUnstarted, LocalTaskState, type RevokedTask } from "./task-life.ts";
import { parksAfterRun } from "./writes.ts";
import type { PartitionState } from "./partition-state.ts";

export class RevokedPartitions {
  readonly partitions = new Map<PartitionId, Map<number, RevokedTask>>();

  get(partitionId: PartitionId, offset: number): RevokedTask | undefined {
    return this.partitions.get(partitionId)?.get(offset);
  }

  /** Call this when the partition is revoked. */
  keep(partition: PartitionState): void {
    const kept = this.partitions.get(partition.partitionId) ?? new Map<number, RevokedTask>();
    for (let at = partition.base; at < partition.fetchPosition; at++) {
      const task = toRevokedTask(partition, at);
      if (task !== null) kept.set(at, task);
    }
    if (kept.size > 0) this.partitions.set(partition.partitionId, kept);
  }

  change(partitionId: PartitionId, offset: number, change: Partial<RevokedTask>): void {
    const tasks = this.partitions.get(partitionId);
    const task = tasks?.get(offset);
    if (task !== undefined) tasks?.set(offset, { ...task, ...change });
  }

  forget(partitionId: PartitionId, offset: number): void {
    const tasks = this.partitions.get(partitionId);
    tasks?.delete(offset);
    if (tasks?.size === 0) this.partitions.delete(partitionId);
  }

  forgetBelow(partitionId: PartitionId, watermark: number): void {
    for (const [offset, task] of this.partitions.get(partitionId) ?? [])
      if (offset < watermark && (isFinal(task.state) || isUnstarted(task.state))) this.forget(partitionId, offset);
  }
}

/** What must be kept of the task. Null if nothing: it has never run or failed, or the watermark has passed it. */
function toRevokedTask(partition: PartitionState, offset: number): RevokedTask | null {
  const slot = partition.slot(offset);
  const sideWrite = partition.writes.get(offset) ?? null;
  // A write to a side topic (`.dead`, `.parked`, `.later`) that has failed or has not begun is given up when the
  // partition moves away. Then the task counts as not started ("held"). `retryAt` is Infinity during a write.
  const refused = partition.states[slot] === LocalTaskState.writing && sideWrite?.retryAt !== Infinity;
  // A "hanging" handler still runs although its time is over, and its record moves to `<topic>.later`.
  const runs =
    partition.states[slot] === LocalTaskState.hanging || (refused && sideWrite?.outcome === JournalOutcome.hanging);
  const state = runs ? LocalTaskState.executing : refused ? LocalTaskState.held : partition.states[slot]!;
  // `postponedUnclear`: the task moves to `<topic>.later` after an attempt that may have had an effect. `openRun` says
  // how such a run ended, and is `none` if there was none.
  const mayHaveRun = sideWrite?.outcome === JournalOutcome.postponedUnclear;
  const hasThrown = mayHaveRun || (sideWrite !== null && parksAfterRun(sideWrite));
  const openRun = partition.doubts.get(offset)?.openRun ?? (hasThrown ? LastRunEnd.threw : LastRunEnd.none);
  // These failures used no attempt, because the task's service was down.
  const uncountedRetries = partition.waits.uncountedRetries.get(offset);
  const hasFailed =
    partition.attemptsOf(offset) > 0 || uncountedRetries !== undefined || partition.waits.runs.has(offset);
  if (state === LocalTaskState.absent || (isUnstarted(state) && !hasFailed && openRun === LastRunEnd.none)) return null;
  // Do not keep this task: only a higher watermark would remove it again, and the watermark may never rise.
  if (offset < partition.watermark && (isFinal(state) || isUnstarted(state))) return null;
  return {
    ...partition.taskAt(offset),
    state: isUnstarted(state) ? LocalTaskState.held : state,
    grantNumber: partition.grantNumbers[slot]!,
    openRun,
    reranAfterUnknown: partition.has(offset, Flag.reranAfterUnknown),
    sideWrite,
    startsAt: hasFailed ? (partition.waits.startsAt.get(offset) ?? 0) : 0,
    uncountedRetries,
    retryPlan: partition.waits.retryPlans.get(offset),
    failedAt: partition.waits.failedAt.get(offset),
    runs: partition.waits.runs.get(offset),
    coalesces: partition.fetching.coalesces,
  };
}
