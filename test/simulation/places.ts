/**
 * A simulated cell has one topic, and in some runs a second one, which a deploy adds. Observers number the partitions of
 * both topics in a row, the first topic first.
 */
import {
  partitionId,
  partitionOf as partitionInTopic,
  topicIndexOf,
  type PartitionId,
} from "../../src/core/protocol/identity.ts";

export const NODE_NAMES: readonly string[] = ["a", "b", "c", "d", "e", "f", "g"];

export const FIRST_TOPIC = "tasks";
export const NEW_TOPIC = "tasks-new";
/** In runs with a second topic, the first one has this many partitions. */
export const BEFORE_NEW = 4;

export function partitionOf(pid: PartitionId): number {
  return BEFORE_NEW * topicIndexOf(pid) + partitionInTopic(pid);
}

export interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
}

export function partitionIdOf(partition: number, hasNewTopic: boolean): PartitionId {
  return hasNewTopic && partition >= BEFORE_NEW ? partitionId(1, partition - BEFORE_NEW) : partitionId(0, partition);
}

export function placeOf(number: number, hasNewTopic: boolean): TopicPartition {
  const pid = partitionIdOf(number, hasNewTopic);
  return { topic: topicIndexOf(pid) === 0 ? FIRST_TOPIC : NEW_TOPIC, partition: partitionInTopic(pid) };
}

/** Returns the index of the topic that has the partition with this number. */
export function topicOf(number: number, { newPartitions }: { readonly newPartitions: number }): number {
  return topicIndexOf(partitionIdOf(number, newPartitions > 0));
}
