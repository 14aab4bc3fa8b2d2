import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { type PartitionMetadata, Partitioners } from "kafkajs";
import {
  recordsByPartition,
  partitionOfKey,
} from "../../../../src/backends/task-log/kafka/produce/outgoing-records.ts";

const partitionMetadata = Array.from(
  { length: 997 },
  (_, partitionId) => ({ partitionId, leader: 1 }) as PartitionMetadata,
);

/** The distinct partitions that the key gets from all functions that choose one. */
function partitionsOf(key: Uint8Array | string): number[] {
  const records = [true, false].map((needsKeyPartition) => ({ key, value: null, needsKeyPartition }));
  const sent = recordsByPartition("t", records, partitionMetadata).keys();
  return [...new Set([...sent, partitionOfKey(key, partitionMetadata.length)])];
}

test.each([
  [0, 109],
  [1, 125],
  [2, 460],
  [3, 293],
  [300000, 180],
  [1000003, 633],
])("a key of %d bytes goes to partition %d, as with the Java client", (length, partition) => {
  expect(partitionsOf(Uint8Array.from({ length }, (_, at) => 200 + at * 7))).toEqual([partition]);
});

test("any key goes to the partition that kafkajs chooses", async () => {
  const choose = Partitioners.DefaultPartitioner();
  const views = fc.uint8Array({ size: "medium" }).map((bytes) => bytes.subarray(1));
  await fc.assert(
    fc.property(fc.oneof(views, fc.string({ unit: "binary" })), (key) => {
      const message = { key: Buffer.from(key), value: null };
      expect(partitionsOf(key)).toEqual([choose({ topic: "t", partitionMetadata, message })]);
    }),
  );
});
