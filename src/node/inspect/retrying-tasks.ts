/**
 * Finds the retrying tasks in this node's memory: those of which an attempt has failed, and that go on by themselves.
 * A doubt alone is no failure: after a rebalance, the first attempt may still run on another node. A retry counts
 * while it runs too, or the count would waver. `node/delay/retrying-waits.ts` has those in `<topic>.later`.
 */
import type { PartitionState } from "../../core/member/partition/partition-state.ts";
import { isFinal, LocalTaskState } from "../../core/member/partition/task-life.ts";
import type { MemberState } from "../../core/member/state/state.ts";
import { isLater, type RecordPosition } from "../../core/protocol/identity.ts";
import { WaitFinder } from "./why-waits.ts";

export interface RetryingTask extends RecordPosition {
  readonly topic: string;
  /** As far as this node knows. The task's record may know an earlier failure. */
  readonly forMs: number;
}

/** It visits only tasks that have failed or are in doubt. Use the result before the core's next step. */
export function* findRetrying(state: MemberState, now: number): Generator<RetryingTask> {
  const finder = new WaitFinder(state, now);
  for (const partition of state.partitions.values()) {
    const { partitionId, waits, doubts } = partition;
    const topic = state.ctx.topic(partitionId).name;
    for (const offset of new Set([...waits.failedAt.keys(), ...doubts.keys()])) {
      const since = retryingSince(finder, partition, offset);
      if (since !== null) yield { topic, partitionId, offset, forMs: Math.max(0, now - since) };
    }
  }
}

/** By the core's clock. Returns null if the task is not retrying. */
export function retryingSince(finder: WaitFinder, partition: PartitionState, offset: number): number | null {
  const { waits, doubts, commits, partitionId } = partition;
  const failedAt = waits.failedAt.get(offset);
  const doubt = doubts.get(offset);
  if ((failedAt === undefined && doubt === undefined) || offset < partition.committable) return null;
  if (failedAt === undefined && !waits.wasTried(offset)) return null;
  const state = partition.stateOf(offset);
  if (state === LocalTaskState.absent || isFinal(state)) return null;
  if ((waits.snoozes.get(offset) ?? 0) > finder.now || finder.isDuplicate(partition, offset)) return null;
  const { hasCheck, onUnknown } = finder.state.ctx.topic(partitionId);
  const isInDoubt = state === LocalTaskState.doubtful || state === LocalTaskState.adopted;
  const mayRunAgain = hasCheck || onUnknown === "execute";
  if (!mayRunAgain && (isInDoubt || failedAt === undefined)) return null;
  const since = Math.min(failedAt ?? Infinity, doubt?.since ?? Infinity);
  // It has failed on another node. In its own partition, it has held up the commits since it came here.
  return since < Infinity ? since : Math.min(finder.now, isLater(partitionId) ? Infinity : commits.blockedSince);
}
