/**
 * Requests for metadata. kafkajs lacks two: Metadata version 10, which has topic ids and leader epochs, and
 * OffsetForLeaderEpoch version 3. Readers use them to detect a recreated topic or a truncated log. Kafka's protocol
 * guide has the layouts.
 */

import type Broker from "kafkajs/src/broker";
import type { MetadataResponse } from "kafkajs/src/broker";
import Decoder from "kafkajs/src/protocol/decoder";
import Encoder from "kafkajs/src/protocol/encoder";
import { createErrorFromCode } from "kafkajs/src/protocol/error";
import metadataRequests from "kafkajs/src/protocol/requests/metadata";
import type { PartitionLeader } from "../../partition-positions.ts";
import { readInt64, type Throttled } from "./direct-request.ts";
import { API_KEY, offers, ownProtocol, request as sendRequest } from "./kafkajs-hooks.ts";
import type { TopicPartition } from "../../task-log.ts";

export interface TopicMetadata {
  readonly id: string; // 32 hex digits, "" if the cluster has no topic ids
  readonly leaders: ReadonlyMap<number, PartitionLeader>;
}

const METADATA = { apiKey: API_KEY.metadata, apiVersion: 10, apiName: "Metadata" };
const OFFSET_FOR_LEADER_EPOCH = { apiKey: 23, apiVersion: 3, apiName: "OffsetForLeaderEpoch" };
const ID_BYTES = 16;
const NO_ID = "0".repeat(2 * ID_BYTES);

/**
 * In kafkajs's version. Each topic has its own error code. Without topics, it returns only the brokers. kafkajs would
 * then ask for all topics of the cluster, which can be megabytes.
 */
export function requestMetadata(broker: Broker, topics: readonly string[]): Promise<MetadataResponse> {
  const definition = topics.length > 0 ? metadataRequests : BROKERS_ONLY;
  return sendRequest(broker, API_KEY.metadata, definition, { topics, allowAutoTopicCreation: false });
}

const BROKERS_ONLY: typeof metadataRequests = {
  ...metadataRequests,
  protocol: (version) => (fields) => {
    const protocol = metadataRequests.protocol(version)(fields);
    const [noTopics, createsTopics] = [0, 0];
    const encode = async (): Promise<Encoder> => new Encoder().writeInt32(noTopics).writeInt8(createsTopics);
    return { ...protocol, request: { ...protocol.request, encode } };
  },
};

/** Returns null if the broker has no topic ids (before Kafka 2.8). Topics that do not exist are left out. */
export async function requestTopicMetadata(
  broker: Broker,
  topics: readonly string[],
): Promise<ReadonlyMap<string, TopicMetadata> | null> {
  if ((broker.versions?.[METADATA.apiKey]?.maxVersion ?? 0) < METADATA.apiVersion) return null;
  // In this version, the length of a list is written as its count + 1.
  const request = new Encoder().writeInt8(0).writeUVarInt(topics.length + 1);
  for (const topic of topics) request.writeBuffer(Buffer.alloc(ID_BYTES)).writeUVarIntString(topic).writeInt8(0);
  request.writeInt32(0); // three flags that are false, and no tagged fields
  const { byTopic } = await broker.connectionPool.send(ownProtocol(METADATA, request, decodeMetadata));
  return byTopic;
}

export function offersEpochEnds(broker: Pick<Broker, "versions">): boolean {
  return offers(broker, OFFSET_FOR_LEADER_EPOCH);
}

/**
 * Returns the offset where the records up to `leaderEpoch` end, or -1 if the broker does not know that epoch. The
 * request fails unless the broker leads the partition in `currentEpoch`; -1 allows any epoch.
 */
export async function requestEpochEnd(
  broker: Broker,
  { topic, partition }: TopicPartition,
  leaderEpoch: number,
  currentEpoch: number,
): Promise<number> {
  const replica = -1;
  const request = new Encoder().writeInt32(replica).writeInt32(1).writeString(topic).writeInt32(1);
  request.writeInt32(partition).writeInt32(currentEpoch).writeInt32(leaderEpoch);
  const { endOffset } = await broker.connectionPool.send(ownProtocol(OFFSET_FOR_LEADER_EPOCH, request, decodeEpochEnd));
  return endOffset;
}

function decodeEpochEnd(payload: Buffer): { readonly endOffset: number } & Throttled {
  const nameBytes = payload.readInt16BE(8);
  const at = 10 + nameBytes + 4;
  const errorCode = payload.readInt16BE(at);
  if (errorCode !== 0) throw createErrorFromCode(errorCode);
  return { clientSideThrottleTime: payload.readInt32BE(0), endOffset: readInt64(payload, at + 10) };
}

function decodeMetadata(payload: Buffer): { readonly byTopic: ReadonlyMap<string, TopicMetadata> } & Throttled {
  const decoder = new Decoder(payload);
  skipTags(decoder);
  const clientSideThrottleTime = decoder.readInt32();
  // The brokers (id, host, port, rack) are skipped.
  decoder.readUVarIntArray(() => {
    decoder.forward(4);
    decoder.readUVarIntString();
    decoder.forward(4);
    decoder.readUVarIntString();
    skipTags(decoder);
  });
  decoder.readUVarIntString(); // cluster id
  decoder.forward(4); // controller id
  const byTopic = new Map<string, TopicMetadata>();
  decoder.readUVarIntArray(() => {
    const errorCode = decoder.readInt16();
    const name = decoder.readUVarIntString();
    const id = decoder.readBytes(ID_BYTES).toString("hex");
    decoder.forward(1); // is_internal
    const leaders = new Map<number, PartitionLeader>();
    decoder.readUVarIntArray(() => {
      decoder.forward(2); // the partition's error code
      const partition = decoder.readInt32();
      leaders.set(partition, { nodeId: String(decoder.readInt32()), epoch: decoder.readInt32() });
      // The replicas, the in-sync replicas and the offline replicas are skipped.
      for (let lists = 0; lists < 3; lists++) decoder.readUVarIntArray(() => decoder.forward(4));
      skipTags(decoder);
    });
    decoder.forward(4); // authorized operations
    skipTags(decoder);
    if (errorCode === 0 && name !== null) byTopic.set(name, { id: id === NO_ID ? "" : id, leaders });
  });
  return { clientSideThrottleTime, byTopic };
}

/** kafkajs's own function skips one byte too few per tag. */
export function skipTags(decoder: Decoder): void {
  for (let left = decoder.readUVarInt(); left > 0; left--) {
    decoder.readUVarInt();
    decoder.forward(decoder.readUVarInt());
  }
}
