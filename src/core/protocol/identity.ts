/** How the core identifies topics, partitions, records, nodes and grants. */

/**
 * A topic and a partition in one number: `topicIndex * 65_536 + partition`. It is the same on all nodes, because the
 * coordinator keeps one list of topics.
 */
export type PartitionId = number;

/**
 * The partition number `LATER_FROM + n` means partition n of `<topic>.later`. Tasks come to these partitions when they
 * are due, and still belong to `<topic>`.
 */
export const LATER_FROM = 32_768;

export const PARTITIONS_PER_TOPIC_MAX = LATER_FROM;

/** Whether this is a partition of `<topic>.later`. */
export function isLater(partitionId: PartitionId): boolean {
  return partitionOf(partitionId) >= LATER_FROM;
}

/**
 * Returns the co-partition: the partition of `<topic>.later` through which the delayed tasks of this partition return,
 * if the topic has an order (`order: "key"`) or limits per key. One node owns both, so all tasks of a key meet on that
 * node (R28).
 */
export function coPartitionNumber(partition: number, duePartitions: number): number {
  return 1 + (partition % duePartitions);
}

/** Returns the partition's name for log lines, for example `payments:3` or `payments.later:1`. */
export function formatPartition(topic: string, partition: number, between = ":"): string {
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

/** The position of a record: its topic, partition and offset. */
export interface RecordPosition {
  readonly partitionId: PartitionId;
  readonly offset: number;
}

/** A map key for a position. It allocates a string, so code that runs for every task uses `PositionMap` instead. */
export function positionKey(partitionId: PartitionId, offset: number): string {
  return `${partitionId}:${offset}`;
}

/** The halves of a 64-bit hash. */
export interface Hash {
  readonly hi: number;
  readonly lo: number;
}

/** The halves of the hash of a record's payload. Both are 0 if the payload is not known. */
export interface PayloadHash {
  readonly payloadHi: number;
  readonly payloadLo: number;
}

/** One life of a node's process, as `nodeId/bootId`. A node gets a new boot id with every start. */
export type Incarnation = string;

export function toIncarnation(nodeId: string, bootId: string): Incarnation {
  return `${nodeId}/${bootId}`;
}

export function nodeIdOf(incarnation: Incarnation): string {
  const slash = incarnation.lastIndexOf("/");
  return slash < 0 ? incarnation : incarnation.slice(0, slash);
}

/** An epoch is the number of a leader's term. The grant table stores it in 32 bits. */
export const EPOCH_MAX = 2 ** 31;

/** Orders two grants by epoch, then by grant number. The result is positive if grant A is the newer one. */
export function compareGrants(epochA: number, sequenceA: number, epochB: number, sequenceB: number): number {
  return epochA === epochB ? sequenceA - sequenceB : epochA - epochB;
}

/** Each time that a topic with calls of `onFailed` is created again, its offsets go on at the next multiple (R7). */
export const RECREATED_OFFSET_STEP = 1e12;
