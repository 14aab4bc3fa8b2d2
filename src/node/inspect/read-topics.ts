/** Reads each topic's counters and backlog from the core's state. `TopicSampler` completes them to a `TopicStatus`. */
import { isUnfinished, UNFINISHED_STATES } from "../../core/member/partition/task-life.ts";
import type { PartitionState } from "../../core/member/partition/partition-state.ts";
import type { NodeCore } from "../../core/node.ts";
import { type PartitionId, topicIndexOf } from "../../core/protocol/identity.ts";
import type { TopicStatus } from "../../admin/api/topic-status.ts";
import { HOLDS_ALL_NODES, type WaitReason } from "./wait-reasons.ts";
import { WaitFinder } from "./why-waits.ts";

/** The part of a `TopicStatus` that the core can give. The core has neither the records nor a wall clock. */
export interface CoreTopic extends Omit<TopicStatus, "oldest" | "waitTimes" | "runTimes"> {
  /** The first unfinished task of each partition. */
  readonly firstUnfinished: readonly (readonly [PartitionId, offset: number])[];
  /** When a task last succeeded on this node; -Infinity if none has. */
  readonly succeededAt: number;
}

export type TopicCounts = Pick<
  CoreTopic,
  "topic" | "started" | "failedAttempts" | "executed" | "dropped" | "redelivered" | "dead" | "parked"
>;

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
  const finder = new WaitFinder(state, core.ctx.now);
  const owned = Map.groupBy(state.partitions.values(), ({ partitionId }) => topicIndexOf(partitionId));
  return topicCounts(core).map((counts, number) => {
    const { running, slotsMax, slowStart, health, share } = state.slots.topics[number]!;
    const partitions = owned.get(number) ?? [];
    let backlog = 0;
    let runnable = 0;
    for (const partition of partitions) {
      const count = countBacklog(partition);
      backlog += count;
      if (count === 0 || health.isSlowed || HOLDS_ALL_NODES.has(finder.ofLane(partition, "untried"))) continue;
      runnable += count - (partition.keys?.queued ?? 0);
    }
    return {
      ...counts,
      running,
      slots: slotsMax,
      currentSlots: slowStart.limit,
      ...(share !== null && share.concurrency < Infinity && { cellSlots: share.concurrency }),
      backlog,
      runnable,
      succeededAt: health.succeededAt,
      firstUnfinished: partitions.flatMap((partition) => findFirstUnfinished(partition)),
    };
  });
}

export interface LimitedTopic {
  readonly topic: number;
  /** False if it has only limits per key. */
  readonly hasCellLimit: boolean;
  /** Why its next task does not start; null if none waits. */
  readonly reason: WaitReason | null;
}

/** The topics that have `limits`, or an operator's limit. */
export function limitedTopics({ ctx, member: { state, sweep } }: NodeCore, now: number): LimitedTopic[] {
  const limited = state.slots.topics.filter(
    ({ number, share }) => share !== null || ctx.topics[number]!.limits?.perKey !== undefined,
  );
  if (limited.length === 0) return [];
  const finder = new WaitFinder(state, now);
  const active = [...sweep.partitions].filter((each) => state.partitions.get(each.partitionId) === each);
  const byTopic = Map.groupBy(active, ({ partitionId }) => topicIndexOf(partitionId));
  return limited.map(({ number: topic, share }) => ({
    topic,
    hasCellLimit: share !== null,
    reason: finder.ofTopic(byTopic.get(topic) ?? [])?.reason ?? null,
  }));
}

/** Counts a partition's unfinished tasks that are due. Each offset that is not fetched yet counts as one task. */
export function countBacklog(partition: PartitionState): number {
  let count = Math.max(0, partition.log.end - partition.fetchPosition);
  for (const state of UNFINISHED_STATES) count += partition.countOf(state);
  for (const offset of partition.lanes.timed.keys()) if (isDelayed(partition, offset)) count--;
  return count;
}

function findFirstUnfinished(partition: PartitionState): CoreTopic["firstUnfinished"] {
  for (let offset = partition.committable; offset < partition.fetchPosition; offset++)
    if (isUnfinished(partition.stateOf(offset)) && !isDelayed(partition, offset))
      return [[partition.partitionId, offset]];
  return [];
}

/**
 * Whether the task waits for its `run-at`. One that waits for a retry or a check is not delayed, but in the backlog.
 */
export function isDelayed(partition: PartitionState, offset: number): boolean {
  return partition.lanes.timed.has(offset) && !partition.waits.wasTried(offset) && !partition.doubts.has(offset);
}
