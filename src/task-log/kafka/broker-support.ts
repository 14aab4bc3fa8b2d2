/** Finds out at the start what a cluster lacks. Services that only speak Kafka's protocol often lack something. */
import type Broker from "kafkajs/src/broker";
import type Cluster from "kafkajs/src/cluster";
import { anyBroker, API_KEY, configsOf, coordinatorOf, RESOURCE } from "./admin-requests.ts";
import { withCode } from "./client/kafka-errors.ts";
import { requestTopicMetadata } from "./client/metadata-requests.ts";

/** The broker must offer a version from `lowest` to `highest`. kafkajs knows no higher ones. */
const NEEDED: readonly (readonly [name: string, apiKey: number, lowest: number, highest: number])[] = [
  ["Produce", 0, 3, 7],
  ["Fetch", 1, 11, 11],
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
  ["OffsetForLeaderEpoch", 23, 3, 3],
];

const METADATA_BYTES = "offset.metadata.max.bytes";
const isMetadataTooLarge = withCode("OFFSET_METADATA_TOO_LARGE");

function versionsText(lowest: number, highest: number): string {
  return lowest === highest ? `version ${lowest}` : `versions ${lowest} to ${highest}`;
}

/** Returns one text for each request that the broker cannot answer. */
export function missingRequests({ versions }: Pick<Broker, "versions">): readonly string[] {
  return NEEDED.flatMap(([name, apiKey, lowest, highest]) => {
    const offered = versions?.[apiKey];
    if (offered !== undefined && offered.minVersion <= highest && offered.maxVersion >= lowest) return [];
    const got = offered === undefined ? "none" : versionsText(offered.minVersion, offered.maxVersion);
    return [`${name}: expected ${lowest === highest ? "" : "one of "}${versionsText(lowest, highest)}, got ${got}`];
  });
}

export async function lacksTopicIds(cluster: Cluster, topic: string): Promise<boolean> {
  const byTopic = await requestTopicMetadata(await anyBroker(cluster), [topic]);
  return byTopic === null || byTopic.get(topic)?.id === "";
}

/**
 * Returns "" unless the group's coordinator is known to refuse `bytes` of commit metadata.
 * @param unread a topic that this user may read, and in which the group keeps no position
 */
export async function commitMetadataLack(
  cluster: Cluster,
  groupId: string,
  unread: string,
  bytes: number,
): Promise<string> {
  const coordinator = await coordinatorOf(cluster, groupId);
  const limit = await configuredLimit(coordinator);
  if (limit !== null) return limit >= bytes ? "" : `${METADATA_BYTES} is ${limit}, should be at least ${bytes}`;
  // Offset -1 means "no position". The coordinator looks at such a commit only while the group has no members.
  const topics = [{ topic: unread, partitions: [{ partition: 0, offset: "-1", metadata: " ".repeat(bytes) }] }];
  try {
    await coordinator.offsetCommit({ groupId, memberId: "", groupGenerationId: -1, topics });
    return "";
  } catch (thrown) {
    if (!isMetadataTooLarge(thrown)) throw thrown;
    return `it refuses ${bytes} bytes, so ${METADATA_BYTES} should be at least ${bytes}`;
  }
}

/** Returns null if the broker does not show this user its settings. */
async function configuredLimit(broker: Broker): Promise<number | null> {
  if (broker.versions?.[API_KEY.describeConfigs] === undefined) return null;
  const [found] = await configsOf(broker, RESOURCE.broker, [String(broker.nodeId)], [METADATA_BYTES]);
  const value = found?.[1].value.find(({ configName }) => configName === METADATA_BYTES)?.configValue ?? "";
  return /^\d+$/.test(value) ? Number(value) : null;
}
