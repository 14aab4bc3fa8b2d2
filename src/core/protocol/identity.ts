/** `topicIndex * 65_536 + partition`: the same number on all nodes, because the coordinator keeps one list of topics (R19). */
export type PartitionId = number;

/**
 * The number `LATER_FROM + n` stands for partition n of `<topic>.later`. Tasks come to these partitions when they are
 * due, and still belong to `<topic>`.
 */
export const LATER_FROM = 32_768;

export const PARTITIONS_PER_TOPIC_MAX = LATER_FROM;

/** Whether this is a partition of `<topic>.later`. */
export function isLater(partitionId: PartitionId): boolean {
  return partitionOf(partitionId) >= LATER_FROM;
}

/**
 * R28: the partition of `<topic>.later` that gets the due tasks of this partition, if the topic has an order or limits
 * per key. One node owns both, so all tasks of a key meet there.
 */
export function twinOf(partition: number, duePartitions: number): number {
  return 1 + (partition % duePartitions);
}

/** Returns the partition's name for log lines, for example `payments:3` or `payments.later:1`. */
export function logPlace(topic: string, partition: number, between = ":"): string {
  return partition < LATER_FROM
    ? `${topic}${between}${partition}`
    : `${topic}.later${between}${partition - LATER_FROM}`;
}

export function toPartitionId(topicIndex: number, partition: number): PartitionId {
  return topicIndex * 65_536 + partition;
}

export function topicIndexOf(partitionId: PartitionId): number {
  return Math.floor(partitionId / 65_536);
}

export function partitionOf(partitionId: PartitionId): number {
  return partitionId % 65_536;
}

/** Where a record is. */
export interface PlaceOf {
  readonly partitionId: PartitionId;
  readonly offset: number;
}

/** For maps that no task meets on its usual way. `PlaceMap` is faster. */
export function placeKey(partitionId: PartitionId, offset: number): string {
  return `${partitionId}:${offset}`;
}

/** The halves of a 64-bit hash. */
export interface Hash {
  readonly hi: number;
  readonly lo: number;
}

/** `nodeId/bootId`. A node gets a new boot id with every start. */
export type Incarnation = string;

export function incarnationOf(nodeId: string, bootId: string): Incarnation {
  return `${nodeId}/${bootId}`;
}

export function nodeIdOf(incarnation: Incarnation): string {
  const slash = incarnation.lastIndexOf("/");
  return slash < 0 ? incarnation : incarnation.slice(0, slash);
}

/** Tables store epochs in 32 bits. */
export const EPOCH_MAX = 2 ** 31;

export function compareGrants(epochA: number, sequenceA: number, epochB: number, sequenceB: number): number {
  return epochA === epochB ? sequenceA - sequenceB : epochA - epochB;
}
