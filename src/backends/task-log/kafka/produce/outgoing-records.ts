/**
 * Chooses the partition of each record that `TopicWriter` sends. A partition without a leader is avoided, unless the
 * record names it or has `needsKeyPartition`.
 */

import { type PartitionMetadata, Partitioners } from "kafkajs";
import type { OutgoingRecord } from "../../task-log.ts";
import { asBuffer } from "../client/direct-request.ts";
import { NO_LEADER } from "../client/kafkajs-hooks.ts";
import { murmur2 } from "../client/murmur2.ts";

/** Used only for records without a key. */
const roundRobin = Partitioners.DefaultPartitioner();

/** The partition that the Java client chooses. */
export function partitionOfKey(key: Uint8Array | string, partitions: number): number {
  return (murmur2(typeof key === "string" ? Buffer.from(key) : asBuffer(key)) & 0x7fffffff) % partitions;
}

/** Keeps the order of the records in each partition. Throws if a record names a partition that does not exist. */
export function recordsByPartition(
  topic: string,
  records: readonly OutgoingRecord[],
  partitionMetadata: PartitionMetadata[],
): ReadonlyMap<number, readonly OutgoingRecord[]> {
  const existing = new Set(partitionMetadata.map(({ partitionId }) => partitionId));
  const led = partitionMetadata
    .filter(({ leader }) => leader !== NO_LEADER)
    .map(({ partitionId }) => partitionId)
    .sort((a, b) => a - b);
  const withLeader = (chosen: number): number => led.find((partition) => partition >= chosen) ?? led[0] ?? chosen;

  const message = { value: null };
  return Map.groupBy(records, ({ key = null, partition, preferredPartition = -1, needsKeyPartition }) => {
    if (partition === undefined) {
      if (key !== null) {
        const ofKey = partitionOfKey(key, partitionMetadata.length);
        return needsKeyPartition ? ofKey : withLeader(ofKey);
      }
      const isPreferred = existing.has(preferredPartition);
      return withLeader(isPreferred ? preferredPartition : roundRobin({ topic, partitionMetadata, message }));
    }
    if (!existing.has(partition)) throw new Error(`${topic} has no partition ${partition}`);
    return partition;
  });
}
