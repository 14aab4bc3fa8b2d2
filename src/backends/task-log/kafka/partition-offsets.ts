/** Finds the leaders of a topic's partitions, and asks them for offsets, for `admin.ts` and `trim-admin.ts`. */
import type Cluster from "kafkajs/src/cluster";
import { createErrorFromCode } from "kafkajs/src/protocol/error";
import { partitionKey } from "../partition-positions.ts";
import type { TopicPartition } from "../task-log.ts";
import { findBrokerById, type Partitions, requestPartitions } from "./admin-requests.ts";
import { isUnknownTopic } from "./client/kafka-errors.ts";
import { ERROR, listOffsets } from "./client/kafkajs-hooks.ts";

export type PartitionLeader = TopicPartition & { readonly leader: number };

/** Returns null if the topic does not exist. */
export async function describePartitions(cluster: Cluster, topic: string): Promise<Partitions | null> {
  const { errorCode, value } = (await requestPartitions(cluster, [topic])).get(topic)!;
  if (errorCode === ERROR.unknownTopic) return null;
  if (errorCode !== ERROR.none) throw createErrorFromCode(errorCode);
  return value;
}

export async function findLeaders(cluster: Cluster, topic: string): Promise<PartitionLeader[]> {
  const partitions = await describePartitions(cluster, topic);
  if (partitions === null) throw createErrorFromCode(ERROR.unknownTopic);
  if (partitions.some(({ leader }) => leader < 0)) throw createErrorFromCode(ERROR.noLeader);
  return partitions.map(({ partitionId, leader }) => ({ topic, partition: partitionId, leader }));
}

/** Rethrows "unknown topic" as a retriable error: the topic is known to exist, so that broker's metadata only lags. */
export function failForKnownTopic(thrown: unknown): never {
  throw isUnknownTopic(thrown) ? createErrorFromCode(ERROR.noLeader) : thrown;
}

/** Returns the offsets that `listOffsets` finds, indexed by partition. */
export async function listAt(
  cluster: Cluster,
  leaders: readonly PartitionLeader[],
  timestamp: number,
): Promise<readonly number[]> {
  const offsets: number[] = [];
  const asking = [...Map.groupBy(leaders, ({ leader }) => leader)].map(async ([id, own]) => {
    const listed = await listOffsets(await findBrokerById(cluster, id), own, timestamp);
    for (const { topic, partition } of own) offsets[partition] = listed.get(partitionKey(topic, partition))!;
  });
  await Promise.all(asking).catch(failForKnownTopic);
  return offsets;
}
