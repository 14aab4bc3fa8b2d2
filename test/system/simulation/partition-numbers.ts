/**
 * A simulated cell has one topic, and in some runs a second one, which a deploy adds. Observers give each partition one
 * number across both topics: with a second topic, 0 to 3 are those of the first, and 4 is partition 0 of the second.
 * The partitions of `<topic>.later` have numbers from `LATER_FROM` on.
 */
import {
  isLater,
  LATER_FROM,
  toPartitionId,
  partitionOf as partitionInTopic,
  topicIndexOf,
  type PartitionId,
} from "../../../src/core/protocol/identity.ts";

export const NODE_NAMES: readonly string[] = ["a", "b", "c", "d", "e", "f", "g"];

export const FIRST_TOPIC = "tasks";
export const NEW_TOPIC = "tasks-new";
export const TOPICS: readonly string[] = [FIRST_TOPIC, NEW_TOPIC];
/** In runs with a second topic, the first one has this many partitions. */
export const BEFORE_NEW = 4;
/** The same for `<topic>.later`. With co-partitions, it has more partitions than its topic. */
export const LATER_BEFORE_NEW = 8;

export function partitionOf(partitionId: PartitionId): number {
  return (
    (isLater(partitionId) ? LATER_BEFORE_NEW : BEFORE_NEW) * topicIndexOf(partitionId) + partitionInTopic(partitionId)
  );
}

/** Removes the topic's identity from an id that was made from a position: "tasks@abc:0:7" becomes "tasks:0:7". */
export function shortId(taskId: string): string {
  return taskId.replace(/@[^:]+/, "");
}

export interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
}

export function partitionIdOf(partition: number, hasNewTopic: boolean): PartitionId {
  return hasNewTopic && partition >= BEFORE_NEW
    ? toPartitionId(1, partition - BEFORE_NEW)
    : toPartitionId(0, partition);
}

export function topicPartitionOf(number: number, hasNewTopic: boolean): TopicPartition {
  const partitionId = partitionIdOf(number, hasNewTopic);
  return { topic: topicIndexOf(partitionId) === 0 ? FIRST_TOPIC : NEW_TOPIC, partition: partitionInTopic(partitionId) };
}

/** Returns the user's topic, and the partition in its `<topic>.later`. */
export function laterTopicPartitionOf(number: number, hasNewTopic: boolean): TopicPartition {
  const partition = number - LATER_FROM;
  const isNew = hasNewTopic && partition >= LATER_BEFORE_NEW;
  return isNew ? { topic: NEW_TOPIC, partition: partition - LATER_BEFORE_NEW } : { topic: FIRST_TOPIC, partition };
}

/** Returns the index of the topic that has the partition with this number. */
export function topicOf(number: number, { newPartitions }: { readonly newPartitions: number }): number {
  return topicIndexOf(partitionIdOf(number, newPartitions > 0));
}
