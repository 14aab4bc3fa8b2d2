/** Helpers that use the internals of kafkajs 2.2.4, for requests and errors that its public interface cannot make. */

import type { Kafka } from "kafkajs";
import type Broker from "kafkajs/src/broker";
import type { Protocol, RequestDefinition } from "kafkajs/src/broker";
import type Cluster from "kafkajs/src/cluster";
import type ConsumerGroup from "kafkajs/src/consumer/consumerGroup";
import { KafkaJSNonRetriableError, KafkaJSProtocolError } from "kafkajs/src/errors";
import type Encoder from "kafkajs/src/protocol/encoder";
import listOffsetsRequests from "kafkajs/src/protocol/requests/listOffsets";
import { partitionKey } from "../../partition-positions.ts";
import type { AssignedPartition, PartitionCommit, TopicPartition } from "../../task-log.ts";
import { hostAndPort } from "./broker-health.ts";
import { READ_UNCOMMITTED, type Throttled } from "./direct-request.ts";
import { isUnknownGroup } from "./kafka-errors.ts";

export const API_KEY = {
  listOffsets: 2,
  metadata: 3,
  createTopics: 19,
  deleteRecords: 21,
  describeConfigs: 32,
} as const;
export const ERROR = { none: 0, unknownTopic: 3, noLeader: 5, topicForbidden: 29, topicExists: 36 } as const;
const OWN_REQUEST_TIMEOUT_MS = 5_000;
export const METADATA_MAX_AGE_MS = 300_000;
export const CREATE_CLUSTER = "private:Kafka:createCluster";

export interface Api {
  readonly apiKey: number;
  readonly apiVersion: number;
  readonly apiName: string;
}

export function offers({ versions }: Pick<Broker, "versions">, { apiKey, apiVersion }: Api): boolean {
  const offered = versions?.[apiKey];
  return offered !== undefined && offered.minVersion <= apiVersion && offered.maxVersion >= apiVersion;
}

/** Wraps a request that kafkajs lacks, or lacks in this version, so that a kafkajs connection can send it. */
export function ownProtocol<T>(api: Api, body: Encoder, decode: (payload: Buffer) => T & Throttled): Protocol<T> {
  return {
    request: { ...api, encode: async () => body },
    response: { decode: async (payload) => decode(payload), parse: async (answer) => answer },
    requestTimeout: OWN_REQUEST_TIMEOUT_MS,
  };
}

/** Sends one of kafkajs's requests without its error handling: the caller must check the error codes. */
export function request<A, T>(
  broker: Broker,
  apiKey: number,
  definition: RequestDefinition<A, T>,
  fields: A,
): Promise<T> {
  const protocol = broker.lookupRequest(apiKey, definition)(fields);
  const decode = protocol.response.decode.bind(protocol.response);
  return sendTo(broker, { ...protocol, response: { decode, parse: async (answer) => answer } });
}

export function sendTo<T>(broker: Broker, protocol: Protocol<T>): Promise<T> {
  return broker.connectionPool.send(protocol).catch((error: unknown) => rethrowAfterDisconnect(broker, error));
}

/** Rethrows `error`. kafkajs has two connections to each broker. If one was closed, this first closes the other too. */
export async function rethrowAfterDisconnect(broker: Broker, error: unknown): Promise<never> {
  if (error instanceof Error && error.name === "KafkaJSConnectionClosedError") await broker.disconnect();
  throw error;
}

/** If a fetch throws this error, kafkajs joins the group again. */
export function rejoinRequest(): Error {
  return new KafkaJSProtocolError({
    message: "this member has to join again",
    type: "REBALANCE_IN_PROGRESS",
    code: 27,
    retriable: false,
  });
}

/** If a join or a fetch throws this error, the kafkajs consumer ends without another try. */
export function endRequest(): Error {
  return new KafkaJSNonRetriableError("the consumer is stopping");
}

export const NO_LEADER = -1;

/** Returns a look-up of each partition's leader (a node id, or `NO_LEADER`) in kafkajs's cached metadata. */
export function createLeaderLookup(cluster: Cluster): (topic: string, partition: number) => number {
  const known = new Map<string, ReadonlyMap<number, number>>();
  return (topic, partition) => {
    let leaders = known.get(topic);
    if (leaders === undefined) {
      leaders = new Map(cluster.findTopicPartitionMetadata(topic).map((each) => [each.partitionId, each.leader]));
      known.set(topic, leaders);
    }
    return leaders.get(partition) ?? NO_LEADER;
  };
}

export const EARLIEST = -2;
export const LATEST = -1;
export type LogSide = typeof EARLIEST | typeof LATEST;

export function byTopic<P extends TopicPartition, T>(
  partitions: readonly P[],
  entryOf: (partition: P) => T,
): { readonly topic: string; readonly partitions: readonly T[] }[] {
  const topics = Map.groupBy(partitions, ({ topic }) => topic);
  return [...topics].map(([topic, own]) => ({ topic, partitions: own.map(entryOf) }));
}

/**
 * Returns the offsets by `topic#partition`. LATEST gives the high watermark, even while a transaction is open. A
 * follower refuses this request, and the error of one partition fails the whole call.
 * @param timestamp a `LogSide`, or a time: then the first record with that time or a later one, and -1 if there is none
 */
export async function listOffsets(
  leader: Broker,
  asked: readonly TopicPartition[],
  timestamp: number,
): Promise<ReadonlyMap<string, number>> {
  const topics = byTopic(asked, ({ partition }) => ({ partition, timestamp }));
  const { responses } = await leader.listOffsets({ isolationLevel: READ_UNCOMMITTED, topics });
  const offsets = new Map<string, number>();
  for (const { topic, partitions } of responses) {
    for (const { partition, offset } of partitions) offsets.set(partitionKey(topic, partition), Number(offset));
  }
  return offsets;
}

export async function requestOffset(leader: Broker, asked: TopicPartition, side: LogSide): Promise<number> {
  const key = partitionKey(asked.topic, asked.partition);
  const offset = (await listOffsets(leader, [asked], side)).get(key);
  if (offset === undefined) throw new Error(`the broker's response leaves out ${key}`);
  return offset;
}

export interface ListedEnd extends TopicPartition {
  readonly errorCode: number;
  readonly highWatermark: number;
}

/** Like `listOffsets` with LATEST, but each partition has its own error. */
export async function listEnds(leader: Broker, asked: readonly TopicPartition[]): Promise<readonly ListedEnd[]> {
  const topics = byTopic(asked, ({ partition }) => ({ partition, timestamp: LATEST }));
  const fields = { isolationLevel: READ_UNCOMMITTED, topics };
  const { responses } = await request(leader, API_KEY.listOffsets, listOffsetsRequests, fields);
  return responses.flatMap(({ topic, partitions }) =>
    partitions.map(({ partition, errorCode, offset }) => ({
      topic,
      partition,
      errorCode,
      highWatermark: Number(offset),
    })),
  );
}

/** Returns the group's commits in these partitions. If `asked` is empty: in all topics that this user may see. */
export async function fetchCommits(
  coordinator: Broker,
  groupId: string,
  asked: readonly TopicPartition[] = [],
): Promise<readonly PartitionCommit[]> {
  const topics = byTopic(asked, ({ partition }) => ({ partition }));
  const { responses } = await coordinator.offsetFetch({ groupId, topics }).catch((thrown: unknown) => {
    if (isUnknownGroup(thrown)) return { responses: [] };
    throw thrown;
  });
  return responses.flatMap(({ topic, partitions }) =>
    partitions
      .map(({ partition, offset, metadata }) => ({
        topic,
        partition,
        position: Number(offset),
        metadata: metadata ?? "",
      }))
      .filter(({ position }) => position >= 0),
  );
}

/** Returns a look-up of the group's commit in each of these partitions. */
export async function committedOffsets(
  { coordinator, groupId }: Pick<ConsumerGroup, "coordinator" | "groupId">,
  asked: readonly TopicPartition[],
): Promise<(key: string) => Pick<AssignedPartition, "committed" | "metadata">> {
  // An empty list would ask for every topic of the group.
  const commits = asked.length === 0 ? [] : await fetchCommits(coordinator, groupId, asked);
  const byKey = new Map(commits.map((each) => [partitionKey(each.topic, each.partition), each]));
  return (key) => ({ committed: byKey.get(key)?.position ?? null, metadata: byKey.get(key)?.metadata ?? "" });
}

/** kafkajs keeps its private functions in the objects, under symbols that it does not export. */
export function privateKey(object: object, name: string): symbol {
  const key = Object.getOwnPropertySymbols(object).find(({ description }) => description === name);
  if (key === undefined) throw new Error(`expected kafkajs 2.2.4, but the installed version has no ${name}`);
  return key;
}

/** kafkajs's connections to the brokers, with their metadata. It is not connected yet. */
export function newCluster(kafka: Kafka): Cluster {
  const create = Reflect.get(kafka, privateKey(kafka, CREATE_CLUSTER)) as (options: object) => Cluster;
  return create({ metadataMaxAge: METADATA_MAX_AGE_MS, allowAutoTopicCreation: false });
}

/** Runs requests on connections of their own. A consumer's connection may be waiting in a join. */
export async function withOwnCluster<T>(kafka: Kafka, send: (cluster: Cluster) => Promise<T>): Promise<T> {
  const cluster = newCluster(kafka);
  try {
    await cluster.connect();
    return await send(cluster);
  } finally {
    await cluster.disconnect();
  }
}

export async function connectTo(kafka: Kafka, address: string): Promise<Broker> {
  const { brokerPool, connectionPoolBuilder } = newCluster(kafka);
  const connectionPool = await connectionPoolBuilder.build(hostAndPort(address));
  const broker = brokerPool.createBroker({ connectionPool, logger: kafka.logger() });
  await broker.connect();
  return broker;
}
