/** Reads each topic's counters and backlog from the core's state. `TopicSampler` completes them to a `TopicStatus`. */
import { isFinal, LocalTaskState } from "../core/member/partition/task-life.ts";
import type { PartitionState } from "../core/member/partition/partition-state.ts";
import type { NodeCore } from "../core/node.ts";
import { type PartitionId, topicIndexOf } from "../core/protocol/identity.ts";
import type { TopicStatus } from "../http-api/topic-status.ts";

/** The part of a `TopicStatus` that the core can give. The core has neither the records nor a wall clock. */
export interface CoreTopic extends Omit<TopicStatus, "oldest" | "waitTimes" | "runTimes"> {
  /** The first unfinished task of each partition. */
  readonly firstUnfinished: readonly (readonly [PartitionId, offset: number])[];
}

export type TopicCounts = Pick<
  CoreTopic,
  "topic" | "started" | "failedAttempts" | "executed" | "dropped" | "redelivered" | "dead" | "parked"
>;

const UNFINISHED_STATES = Object.values(LocalTaskState).filter(
  (state) => state !== LocalTaskState.absent && !isFinal(state),
);

/** Unlike `coreTopics`, this visits no partition. */
export function topicCounts({ ctx }: NodeCore): TopicCounts[] {
  return ctx.topicCounters.map(({ started, failedAttempts, unknownEnds, executed, dropped, dead, parked }, number) => ({
    topic: ctx.topics[number]!.name,
    started,
    failedAttempts: failedAttempts + unknownEnds,
    executed,
    dropped,
    redelivered: ctx.redelivered[number]!,
    dead,
    parked,
  }));
}

/** Returns one entry for each topic, in the order of the topics' indexes. */
export function coreTopics(core: NodeCore): CoreTopic[] {
  const { state } = core.member;
  const owned = Map.groupBy(state.partitions.values(), ({ partitionId }) => topicIndexOf(partitionId));
  return topicCounts(core).map((counts, number) => {
    const { running, used, slotsMax, health, share, backsOff } = state.slots.topics[number]!;
    const partitions = owned.get(number) ?? [];
    // `share` is this node's part of the topic's limits for the whole cell; null if it has none.
    const isAtLimit = share !== null && (share.lacksSlots(used) || share.lacksTokens);
    let backlog = 0;
    // The part of the backlog that more nodes would finish sooner: no pause, failure, limit or key holds it back.
    let runnable = 0;
    for (const partition of partitions) {
      const count = countBacklog(partition);
      backlog += count;
      const isHeldBack = backsOff || partition.stopped !== "" || state.slots.paused.has(partition.partitionId);
      if (!health.isSlowed && !isHeldBack && !isAtLimit) runnable += count - (partition.keys?.queued ?? 0);
    }
    return {
      ...counts,
      running,
      slots: slotsMax,
      ...(share !== null && share.concurrency < Infinity && { cellSlots: share.concurrency }),
      backlog,
      runnable,
      firstUnfinished: partitions.flatMap((partition) => findFirstUnfinished(partition)),
    };
  });
}

/** Counts a partition's unfinished tasks that are due. Each offset that is not fetched yet counts as one task. */
function countBacklog(partition: PartitionState): number {
  let count = Math.max(0, partition.log.end - partition.fetchPosition);
  for (const state of UNFINISHED_STATES) count += partition.countOf(state);
  for (const offset of partition.lanes.timed.keys()) if (isDelayed(partition, offset)) count--;
  return count;
}

function findFirstUnfinished(partition: PartitionState): CoreTopic["firstUnfinished"] {
  for (let offset = partition.committable; offset < partition.fetchPosition; offset++) {
    const state = partition.stateOf(offset);
    if (state !== LocalTaskState.absent && !isFinal(state) && !isDelayed(partition, offset))
      return [[partition.partitionId, offset]];
  }
  return [];
}

/**
 * Whether the task waits for its `run-at`. One that waits for a retry or a check is not delayed, but in the backlog.
 */
export function isDelayed(partition: PartitionState, offset: number): boolean {
  // `timed` has all tasks that wait for a point in time.
  return partition.lanes.timed.has(offset) && !partition.waits.wasTried(offset) && !partition.doubts.has(offset);
}
