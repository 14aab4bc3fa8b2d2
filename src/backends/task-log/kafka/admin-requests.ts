/**
 * Requests about topics and groups, sent directly to the brokers, for `admin.ts` and `vouch doctor`. kafkajs's admin
 * client is not used because it hides errors: it turns a refused request into `null`, reports only the first error of
 * several topics, and drops the broker's explanation.
 *
 * Concurrent calls about topics share their requests, and each topic still gets its own error.
 */
import type Broker from "kafkajs/src/broker";
import type { GroupMember, MetadataResponse } from "kafkajs/src/broker";
import type Cluster from "kafkajs/src/cluster";
import { createErrorFromCode } from "kafkajs/src/protocol/error";
import createTopicsRequests, { type NewTopic, type TopicError } from "kafkajs/src/protocol/requests/createTopics";
import describeConfigsRequests, { type ConfigsResponse } from "kafkajs/src/protocol/requests/describeConfigs";
import { isNotOffered, isUnknownGroup, isUnreachable } from "./client/kafka-errors.ts";
import { API_KEY, ERROR, request } from "./client/kafkajs-hooks.ts";
import { requestMetadata } from "./client/metadata-requests.ts";
import { inBatches } from "./client/request-batches.ts";

/** What these requests need of kafkajs's cluster. */
export type Brokers = Pick<
  Cluster,
  "getNodeIds" | "findBroker" | "findControllerBroker" | "refreshMetadata" | "refreshMetadataIfNecessary"
> & { readonly brokerPool: Pick<Cluster["brokerPool"], "findConnectedBroker"> };

export type Partitions = MetadataResponse["topicMetadata"][number]["partitionMetadata"];
export type Configs = ConfigsResponse["resources"][number]["configEntries"];

/** The brokers' response for one topic. `value` is meaningful only if `errorCode` is 0. */
export type TopicResponse<T> = { readonly errorCode: number; readonly value: T };

export type TopicsRequest<T> = (
  cluster: Brokers,
  names: readonly string[],
) => Promise<ReadonlyMap<string, TopicResponse<T>>>;
type AskBroker<T> = (
  broker: Broker,
  topics: readonly string[],
) => Promise<readonly (readonly [string, TopicResponse<T>])[]>;

export const RESOURCE = { topic: 2, broker: 4 } as const;
const GROUP_COORDINATOR = 0;
const CREATE_TIMEOUT_MS = 5_000;
/** For the topics of one request together. The controller refuses a very large request as a whole. */
const CREATE_PARTITIONS_MAX = 1_000;

export function anyBroker(cluster: Brokers): Promise<Broker> {
  return cluster.brokerPool.findConnectedBroker();
}

export async function findBrokerById(cluster: Brokers, id: number): Promise<Broker> {
  const nodeId = String(id);
  if (!cluster.getNodeIds().includes(nodeId)) await cluster.refreshMetadata();
  return cluster.findBroker({ nodeId });
}

export async function findGroupCoordinator(cluster: Brokers, groupId: string): Promise<Broker> {
  return findBrokerById(cluster, await findCoordinatorId(cluster, groupId));
}

export async function findCoordinatorId(cluster: Brokers, groupId: string): Promise<number> {
  const broker = await anyBroker(cluster);
  const { coordinator } = await broker.findGroupCoordinator({ groupId, coordinatorType: GROUP_COORDINATOR });
  return coordinator.nodeId;
}

export interface GroupDescription {
  /** True if the broker says that the group has no members, and that no rebalance is under way. */
  readonly isUnused: boolean;
  /** The name of the members' assigner; "" if there are no members, or during a rebalance. */
  readonly assigner: string;
  readonly members: readonly GroupMember[];
}

/** A node can work without this request. If the broker does not offer it, the group counts as empty. */
export async function describeGroup(coordinator: Broker, groupId: string): Promise<GroupDescription> {
  const { groups } = await coordinator.describeGroups({ groupIds: [groupId] }).catch((thrown: unknown) => {
    if (isUnknownGroup(thrown) || isNotOffered(thrown)) return { groups: [] };
    throw thrown;
  });
  const { state, protocol = "", members = [] } = groups[0] ?? {};
  return { isUnused: state === "Empty" || state === "Dead", assigner: members.length > 0 ? protocol : "", members };
}

export const requestPartitions: TopicsRequest<Partitions> = topicsRequest(async (broker, topics) => {
  const { topicMetadata } = await requestMetadata(broker, topics);
  return topicMetadata.map((each) => [each.topic, { errorCode: each.topicErrorCode, value: each.partitionMetadata }]);
});

export function topicConfigsRequest(configNames: readonly string[]): TopicsRequest<Configs> {
  return topicsRequest((broker, topics) => requestConfigs(broker, RESOURCE.topic, topics, configNames));
}

export async function requestConfigs(
  broker: Broker,
  type: number,
  names: readonly string[],
  configNames: readonly string[],
): Promise<readonly (readonly [string, TopicResponse<Configs>])[]> {
  const fields = { resources: names.map((name) => ({ type, name, configNames })), includeSynonyms: false };
  const { resources } = await request(broker, API_KEY.describeConfigs, describeConfigsRequests, fields);
  return resources.map((each) => [each.resourceName, { errorCode: each.errorCode, value: each.configEntries }]);
}

function topicsRequest<T>(ask: AskBroker<T>): TopicsRequest<T> {
  const send = inBatches((cluster: Brokers, lists: readonly (readonly string[])[]) =>
    requestUntilTopicsKnown(cluster, [...new Set(lists.flat())], ask),
  );
  return async (cluster, names) => {
    if (names.length === 0) return new Map();
    const responses = await send(cluster, names);
    return new Map(names.map((name) => [name, responseFor(name, responses)]));
  };
}

function responseFor<T>(topic: string, responses: ReadonlyMap<string, T>): T {
  const response = responses.get(topic);
  if (response === undefined) throw new Error(`the broker's response leaves out topic ${topic}`);
  return response;
}

/**
 * Sends a request about topics to one broker, and repeats it at the other brokers for the topics that the first does
 * not know. Brokers learn of a new topic at different times, so a topic is unknown only if no reachable broker has it.
 */
async function requestUntilTopicsKnown<T>(
  cluster: Brokers,
  names: readonly string[],
  ask: AskBroker<T>,
): Promise<ReadonlyMap<string, TopicResponse<T>>> {
  const first = await anyBroker(cluster);
  const responses = new Map(await ask(first, names));
  const unknown = names.filter((name) => responses.get(name)?.errorCode === ERROR.unknownTopic);
  if (unknown.length > 0) {
    await cluster.refreshMetadataIfNecessary();
    const askOther = async (nodeId: string): Promise<void> => {
      try {
        for (const [name, response] of await ask(await cluster.findBroker({ nodeId }), unknown))
          if (response.errorCode === ERROR.none) responses.set(name, response);
      } catch (thrown) {
        if (!isUnreachable(thrown)) throw thrown;
      }
    };
    const others = cluster.getNodeIds().filter((nodeId) => nodeId !== String(first.nodeId));
    await Promise.all(others.map(askOther));
  }
  return responses;
}

/**
 * Returns false if the topic exists already. With `validateOnly`, the cluster checks the request but creates nothing.
 * @throws the broker's error, with its explanation as the message
 */
export async function createTopic(cluster: Brokers, topic: NewTopic, validateOnly = false): Promise<boolean> {
  const responses = await (validateOnly ? requestCreation(cluster, [topic], true) : createInBatch(cluster, topic));
  const response = responseFor(topic.topic, responses);
  if (response.errorCode === ERROR.none || response.errorCode === ERROR.topicExists)
    return response.errorCode === ERROR.none;
  const error = createErrorFromCode(response.errorCode);
  if (error.type === "NOT_CONTROLLER") await cluster.refreshMetadata();
  if (response.errorMessage) error.message = response.errorMessage;
  throw error;
}

const createInBatch = inBatches(requestCreation, fitsCreation);

/** Kafka refuses a topic that a request names twice. */
function fitsCreation({ topic, numPartitions }: NewTopic, others: readonly NewTopic[]): boolean {
  const partitions = others.reduce((sum, other) => sum + other.numPartitions, numPartitions);
  return partitions <= CREATE_PARTITIONS_MAX && others.every((other) => other.topic !== topic);
}

async function requestCreation(
  cluster: Brokers,
  topics: readonly NewTopic[],
  validateOnly = false,
): Promise<ReadonlyMap<string, TopicError>> {
  // With KRaft, metadata names a random broker as the controller. The one named last time may have stopped since.
  // Validations come in long series, after a first request.
  await (validateOnly ? cluster.refreshMetadataIfNecessary() : cluster.refreshMetadata());
  const controller = await cluster.findControllerBroker();
  const fields = { topics, validateOnly, timeout: CREATE_TIMEOUT_MS };
  const { topicErrors } = await request(controller, API_KEY.createTopics, createTopicsRequests, fields);
  return new Map(topicErrors.map((each) => [each.topic, each]));
}
