/**
 * Detects which features a cluster lacks, at a node's start and for `vouch doctor`. Old brokers, and services that
 * only emulate Kafka's protocol, often lack a request, topic ids, or room for commit metadata.
 */
import { AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } from "kafkajs";
import type Broker from "kafkajs/src/broker";
import { anyBroker, type Brokers, requestConfigs, findGroupCoordinator, RESOURCE } from "./admin-requests.ts";
import { withCode } from "./client/kafka-errors.ts";
import { API_KEY } from "./client/kafkajs-hooks.ts";
import { requestTopicMetadata } from "./client/metadata-requests.ts";

/** The broker must offer a version from `lowest` to `highest`. kafkajs knows no higher ones. */
const NEEDED: readonly (readonly [name: string, apiKey: number, lowest: number, highest: number])[] = [
  ["Produce", 0, 3, 7],
  ["Fetch", 1, 11, 11], // Vouch sends version 10. Version 11 marks Kafka 2.3, the oldest that it supports.
  ["ListOffsets", 2, 2, 3],
  ["Metadata", 3, 4, 6],
  ["OffsetCommit", 8, 2, 5],
  ["OffsetFetch", 9, 3, 4],
  ["FindCoordinator", 10, 0, 2],
  ["JoinGroup", 11, 1, 5],
  ["Heartbeat", 12, 0, 3],
  ["LeaveGroup", 13, 0, 3],
  ["SyncGroup", 14, 0, 3],
  ["InitProducerId", 22, 0, 1],
];

const METADATA_BYTES = "offset.metadata.max.bytes";
const isWithoutAcls = withCode("SECURITY_DISABLED", "KafkaJSServerDoesNotSupportApiKey");
const isMetadataTooLarge = withCode("OFFSET_METADATA_TOO_LARGE");

function versionsText(lowest: number, highest: number): string {
  return lowest === highest ? `version ${lowest}` : `versions ${lowest} to ${highest}`;
}

/** Returns one description for each needed request of which the broker offers no usable version. */
export function missingRequests({ versions }: Pick<Broker, "versions">): readonly string[] {
  return NEEDED.flatMap(([name, apiKey, lowest, highest]) => {
    const offered = versions?.[apiKey];
    if (offered !== undefined && offered.minVersion <= highest && offered.maxVersion >= lowest) return [];
    const got = offered === undefined ? "none" : versionsText(offered.minVersion, offered.maxVersion);
    return [`${name}: expected ${lowest === highest ? "" : "one of "}${versionsText(lowest, highest)}, got ${got}`];
  });
}

export function missingRequestsText(name: string, missing: readonly string[]): string {
  return `${name} lacks requests that Vouch needs, and that Kafka has since 2.3: ${missing.join("; ")}`;
}

export function noTopicIdsText(name: string): string {
  return (
    `${name} has no topic ids, which Kafka has since 2.8. The cell may take a topic that was deleted and ` +
    `created again for the old one, and skip its first tasks. Stop all nodes before you delete a topic`
  );
}

export function noEpochEndsText(name: string): string {
  return (
    `${name} does not offer version 3 of the request OffsetForLeaderEpoch. If a new leader lacks the end of a log, ` +
    `the cell may not notice it, and skip the tasks that get the lost offsets. Allow no unclean leader elections`
  );
}

export function littleMetadataText(name: string, lack: string): string {
  return `${name} allows too little commit metadata: ${lack}. Under load, partitions will stop`;
}

/** True if the cluster has no authorizer, or manages access by other means than Kafka's ACLs. */
export function lacksAcls(broker: Broker): Promise<boolean> {
  const filter = {
    resourceType: AclResourceTypes.CLUSTER,
    resourcePatternType: ResourcePatternTypes.ANY,
    operation: AclOperationTypes.ANY,
    permissionType: AclPermissionTypes.ANY,
  };
  return broker.describeAcls(filter).then(() => false, isWithoutAcls);
}

export async function lacksTopicIds(cluster: Brokers, topic: string): Promise<boolean> {
  const byTopic = await requestTopicMetadata(await anyBroker(cluster), [topic]);
  return byTopic === null || byTopic.get(topic)?.id === "";
}

/**
 * Returns a description of the limit if the group coordinator refuses `bytes` of commit metadata, and otherwise "".
 * Reads the broker's setting, or if that is hidden, probes with a commit that stores no offset.
 * @param unconsumedTopic a topic that this user may read, and in which the group has no committed offset
 */
export async function probeCommitMetadataLimit(
  cluster: Brokers,
  groupId: string,
  unconsumedTopic: string,
  bytes: number,
): Promise<string> {
  const coordinator = await findGroupCoordinator(cluster, groupId);
  const configured = await checkConfiguredMetadataLimit(coordinator, Number(coordinator.nodeId), bytes);
  if (configured !== null) return configured;
  // Offset -1 means "no offset". The group coordinator checks such a commit only while the group has no members.
  const topics = [
    { topic: unconsumedTopic, partitions: [{ partition: 0, offset: "-1", metadata: " ".repeat(bytes) }] },
  ];
  try {
    await coordinator.offsetCommit({ groupId, memberId: "", groupGenerationId: -1, topics });
    return "";
  } catch (thrown) {
    if (!isMetadataTooLarge(thrown)) throw thrown;
    return `it refuses ${bytes} bytes, so ${METADATA_BYTES} should be at least ${bytes}`;
  }
}

/** Returns "" if the broker's setting allows `bytes` of commit metadata, a description if not, and null if hidden. */
export async function checkConfiguredMetadataLimit(
  broker: Broker,
  nodeId: number,
  bytes: number,
): Promise<string | null> {
  const value = await readBrokerNumber(broker, nodeId, METADATA_BYTES);
  if (value === null) return null;
  return value >= bytes ? "" : `${METADATA_BYTES} is ${value}, should be at least ${bytes}`;
}

/** Returns a numeric setting of the broker, or null if it is hidden. */
export async function readBrokerNumber(broker: Broker, nodeId: number, name: string): Promise<number | null> {
  if (broker.versions?.[API_KEY.describeConfigs] === undefined) return null;
  const [found] = await requestConfigs(broker, RESOURCE.broker, [String(nodeId)], [name]);
  const value = found?.[1].value.find(({ configName }) => configName === name)?.configValue ?? "";
  return /^\d+$/.test(value) ? Number(value) : null;
}
