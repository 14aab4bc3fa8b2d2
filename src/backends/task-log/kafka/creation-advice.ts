/**
 * Advice for an operator when Kafka refuses to create a topic, which `admin.ts` and `vouch doctor` add to their errors,
 * or creates it with other settings than it has accepted.
 */
import { REPLICAS_USUAL } from "../replication.ts";
import { type DurableTopic, TOPIC_NAME, type TopicDurability } from "../task-log.ts";
import { isNotOffered, withCode } from "./client/kafka-errors.ts";
import { SETTING } from "./topic-durability.ts";

const isInvalidTopic = withCode("INVALID_TOPIC_EXCEPTION");
const isTopicForbidden = withCode("TOPIC_AUTHORIZATION_FAILED");
/** Kafka has no error code for a quota of partitions. MSK Serverless uses this one. */
const mayExceedQuota = withCode("INVALID_REQUEST");

/** Returns what an operator can do about a failed creation of `topic`, or "" if there is no advice. */
export function creationAdvice(
  topic: string,
  thrown: unknown,
  { namedBy, isCompacted = false, partitionsMin = 1 }: Partial<DurableTopic> = {},
): string {
  // Kafka rejects a well-formed name only if it collides with the name of another topic.
  if (isInvalidTopic(thrown) && TOPIC_NAME.test(topic)) {
    const how = namedBy === undefined ? "" : ` with ${namedBy}`;
    return `choose another name${how}, because Kafka takes "." and "_" in topic names for the same`;
  }
  if (isTopicForbidden(thrown)) return `allow this user Create on ${topic}, or create the topic yourself`;
  if (mayExceedQuota(thrown)) {
    const quota = "compare the cluster's quota of partitions with the number that vouch doctor prints";
    if (!isCompacted) return quota;
    return (
      `${quota}. If no compacted ones are left, create each missing .later topic without compaction, so that it ` +
      `keeps all its records, with N of ${partitionsMin} or more: kafka-topics.sh --bootstrap-server BROKER ` +
      `--create --topic ${topic} --partitions N --replication-factor ${REPLICAS_USUAL} ` +
      "--config cleanup.policy=delete --config retention.ms=-1 --config retention.bytes=-1"
    );
  }
  return isNotOffered(thrown) ? "create the topic yourself, because the broker does not offer CreateTopics" : "";
}

/** Some brokers accept every setting, and ignore those that they lack. Returns "" if the new topic has its mark. */
export function markWarning(topic: string, { retentionMs, keepsFinishedMs }: TopicDurability): string {
  if (retentionMs === null || keepsFinishedMs !== undefined) return "";
  return retentionMs < 0
    ? `topic ${topic} was created, but the broker has ignored its ${SETTING.mark}, so no finished record is deleted ` +
        "and the topic grows; to do: give it a retention.ms that no task outlasts, and its definition allowExpiry: true"
    : `topic ${topic} was created, but the broker has ignored retention.ms=-1, so it can delete tasks that have not run`;
}
