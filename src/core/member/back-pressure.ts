/**
 * Decides when the node pauses and resumes the fetching of a partition. The tasks that it has fetched go on meanwhile.
 *
 * A pause has one of three reasons, and ends by itself: the partition has read too far ahead of its commits, too many of
 * its tasks are in doubt (they may have run before), or the node has no leader. An operator's pause of a topic is
 * something else: see `slots/paused-topics.ts`.
 */
import type { MemberState } from "./state/state.ts";
import type { PartitionState } from "./partition/partition-state.ts";

export function pausePartition(state: MemberState, partition: PartitionState): void {
  if (partition.fetching.paused) return;
  partition.fetching.setPaused(true);
  partition.touch();
  state.ctx.emit({ type: "pause", partitionId: partition.partitionId });
}

/**
 * `readsToCommit`: a draining node fetches the records that its last commit needs. `barrier`: a rebalance is under way.
 */
export function mayFetch(state: MemberState): boolean {
  return !state.isSuspended && (!state.draining || state.group.readsToCommit) && !state.group.barrier;
}

/** Whether so many tasks are in doubt that the partitions with most of them stay paused: over half of `doubtfulMax`. */
export function isFullOfDoubts(state: MemberState): boolean {
  const most = state.ctx.settings.doubtfulMax / 2;
  return state.doubtCount > most && state.doubtCountToSettle() > most;
}

/** Fetches again if no reason for the pause is left. It is called at each visit of the partition. */
export function resumePartition(state: MemberState, partition: PartitionState): void {
  if (partition.fetching.deleted !== null) return;
  if (!partition.fetching.paused || partition.stopped !== "" || !mayFetch(state)) return;
  const { uncommittedSpanMax, limits } = state.ctx.settings;
  if (partition.fetching.unreadable !== "" && state.ctx.now < partition.fetching.readAgainAt) return;
  // The next record (`waitsFor`) has no room yet: the partition keeps at most `slotsMax` offsets from `base` on.
  if (!partition.isEmpty && partition.fetching.waitsFor >= partition.base + limits.slotsMax) return;
  // Resume as soon as there is any room: the leader may hold back the first tasks until this node has read a later
  // record (R15e).
  const isFar = partition.fetchPosition - partition.committed >= uncommittedSpanMax;
  if (isFar || (state.hasManyDoubts(partition) && isFullOfDoubts(state))) return;
  partition.fetching.setPaused(false);
  state.ctx.emit({ type: "resume", partitionId: partition.partitionId });
}

/** Keeps `fullPartitions` up to date. It is called at each visit, so an idle partition costs nothing. */
export function updateFull({ ctx, fullPartitions }: MemberState, partition: PartitionState): void {
  const { partitionId, fetching, fetchPosition, log, committed, stopped } = partition;
  const isFar = Math.max(fetchPosition, log.end) - committed >= ctx.settings.uncommittedSpanMax;
  if (stopped === "" && (isFar || fetching.lacksMemory)) fullPartitions.add(partitionId);
  else fullPartitions.delete(partitionId);
}

/** Pauses all partitions while the node has no leader. */
export function setSuspended(state: MemberState, hasNoLeader: boolean): void {
  // A draining node starts nothing, and must read for its commit also without a leader (R22).
  const suspended = hasNoLeader && !state.group.readsToCommit;
  if (state.isSuspended === suspended) return;
  state.setSuspended(suspended);
  if (suspended) for (const partition of state.partitions.values()) pausePartition(state, partition);
}
