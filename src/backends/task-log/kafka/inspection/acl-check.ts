/**
 * Finds out which operations the ACLs allow this user, without changing anything, for `vouch doctor` and for a node's
 * warnings. Any broker can be asked. The layout is in Kafka's protocol guide: "Metadata API" version 8, the first with
 * authorized operations.
 */
import type Broker from "kafkajs/src/broker";
import Decoder from "kafkajs/src/protocol/decoder";
import Encoder from "kafkajs/src/protocol/encoder";
import type { Operation, Acl } from "../../acls.ts";
import { requestConfigs, RESOURCE } from "../admin-requests.ts";
import { isBusy, isUnknownGroup, withCode } from "../client/kafka-errors.ts";
import { API_KEY, ERROR, offers, ownProtocol, sendTo } from "../client/kafkajs-hooks.ts";
import { SETTING } from "../topic-durability.ts";

/** "unknown": the broker does not reveal it. */
export type AclStatus = "granted" | "denied" | "unknown";

const METADATA = { apiKey: API_KEY.metadata, apiVersion: 8, apiName: "Metadata" };
/** The bits of a topic's authorized operations. */
const BITS: Partial<Record<Operation, number>> = {
  Read: 1 << 3,
  Write: 1 << 4,
  Delete: 1 << 6,
  DescribeConfigs: 1 << 10,
};
const DESCRIBE_BIT = 1 << 8;

const isGroupForbidden = withCode("GROUP_AUTHORIZATION_FAILED");
const isNoMember = withCode("UNKNOWN_MEMBER_ID", "ILLEGAL_GENERATION", "REBALANCE_IN_PROGRESS");

/** `Create` and `IdempotentWrite` are always "unknown". */
export async function checkAcls(broker: Broker, acls: readonly Acl[]): Promise<ReadonlyMap<Acl, AclStatus>> {
  const topics = [...new Set(acls.flatMap(({ type, name }) => (type === "topic" ? [name] : [])))];
  const operations = await requestAuthorizedOperations(broker, topics);
  // Authorized operations are preferred, because Kafka logs each request that it refuses. But the settings of a topic
  // can be readable although it reports no operations. Only for such topics is DescribeConfigs really tried.
  const unreported = acls.filter(({ operation, name }) => operation === "DescribeConfigs" && !operations.get(name));
  const settings = await checkDescribeConfigs(broker, unreported);
  const checkAcl = async (acl: Acl): Promise<AclStatus> => {
    const { operation, type, name } = acl;
    if (type === "group") return checkGroupAcl(broker, name);
    if (unreported.includes(acl)) return settings.get(name) ?? "unknown";
    const bits = operations.get(name);
    const bit = BITS[operation];
    if (bits === undefined || bit === undefined) return "unknown";
    return (bits & bit) === 0 ? "denied" : "granted";
  };
  return new Map(await Promise.all(acls.map(async (acl) => [acl, await checkAcl(acl)] as const)));
}

/** Returns each topic's bits of authorized operations, even if it does not exist. Unreported topics are left out. */
async function requestAuthorizedOperations(
  broker: Broker,
  topics: readonly string[],
): Promise<ReadonlyMap<string, number>> {
  if (!offers(broker, METADATA)) return new Map();
  const request = new Encoder().writeInt32(topics.length);
  for (const topic of topics) request.writeString(topic);
  // The request's three flags: auto-create topics, and report the operations on the cluster and on the topics.
  const createsTopics = 0;
  const ofCluster = 0;
  const ofTopics = 1;
  request.writeInt8(createsTopics).writeInt8(ofCluster).writeInt8(ofTopics);
  const { byTopic } = await sendTo(broker, ownProtocol(METADATA, request, decodeOperations));
  return byTopic;
}

interface Operations {
  readonly clientSideThrottleTime: number;
  readonly byTopic: ReadonlyMap<string, number>;
}

export function decodeOperations(payload: Buffer): Operations {
  const decoder = new Decoder(payload);
  const each = (element: () => void): void => {
    for (let left = decoder.readInt32(); left > 0; left--) {
      const before = decoder.offset;
      element();
      if (decoder.offset <= before) throw new RangeError("the broker's metadata has a text of negative length");
    }
  };
  const clientSideThrottleTime = decoder.readInt32();
  // Skip the brokers (id, host, port, rack), the cluster id and the controller id.
  each(() => {
    decoder.forward(4);
    decoder.readString();
    decoder.forward(4);
    decoder.readString();
  });
  decoder.readString();
  decoder.forward(4);
  const byTopic = new Map<string, number>();
  each(() => {
    const errorCode = decoder.readInt16();
    const name = decoder.readString();
    // Skip is_internal, and the partitions with their three lists of replicas.
    decoder.forward(1);
    each(() => {
      decoder.forward(14);
      for (let lists = 0; lists < 3; lists++) each(() => decoder.readInt32());
    });
    const bits = decoder.readInt32();
    // Read and Write imply Describe. A service that describes a topic without that bit does not fill the field in.
    if (errorCode === ERROR.topicForbidden) byTopic.set(name, 0);
    else if ((bits & DESCRIBE_BIT) !== 0) byTopic.set(name, bits);
  });
  return { clientSideThrottleTime, byTopic };
}

async function checkDescribeConfigs(broker: Broker, acls: readonly Acl[]): Promise<ReadonlyMap<string, AclStatus>> {
  const topics = acls.map(({ name }) => name);
  if (topics.length === 0 || broker.versions?.[API_KEY.describeConfigs] === undefined) return new Map();
  const answers = await requestConfigs(broker, RESOURCE.topic, topics, [SETTING.cleanupPolicy]);
  return new Map(
    answers.map(([name, { errorCode }]) => [name, errorCode === ERROR.topicForbidden ? "denied" : "granted"]),
  );
}

/**
 * Sends the heartbeat of a member that does not exist. Every broker checks the ACL before it looks for the group.
 * DescribeGroups would need the group coordinator, and the first search for one creates `__consumer_offsets`.
 */
async function checkGroupAcl(broker: Broker, groupId: string): Promise<AclStatus> {
  try {
    await broker.heartbeat({ groupId, groupGenerationId: -1, memberId: "vouch-asks-for-its-right" });
  } catch (thrown) {
    if (isGroupForbidden(thrown)) return "denied";
    if (!isBusy(thrown) && !isNoMember(thrown) && !isUnknownGroup(thrown)) throw thrown;
  }
  return "granted";
}
