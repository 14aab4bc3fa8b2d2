/**
 * Classifies the errors of kafkajs, and converts them to Vouch's errors and commit outcomes. kafkajs wraps a broker's
 * error several times, so each predicate searches the whole chain of causes.
 */

import { describeError, RecordRefusedError, TO_DO, TopicRefusedError, VouchError } from "../../../../util/errors.ts";
import { formatAcl } from "../../acls.ts";
import { errorCodes, mayLackTopic } from "../../error-codes.ts";
import type { CommitOutcome } from "../../task-log.ts";
import { shellWord } from "../../../../util/shell.ts";

/** Makes a predicate that matches any of these Kafka error types or kafkajs error names. */
export function withCode(...known: readonly string[]): (thrown: unknown) => boolean {
  return (thrown) => errorCodes(thrown).some((code) => known.includes(code));
}

const ACCESS_DENIED_CODES = [
  "CLUSTER_AUTHORIZATION_FAILED",
  "GROUP_AUTHORIZATION_FAILED",
  "TOPIC_AUTHORIZATION_FAILED",
  "SASL_AUTHENTICATION_FAILED",
  "KafkaJSSASLAuthenticationError",
];

/** True if an ACL is missing or the login was rejected. */
export const isAccessDenied = withCode(...ACCESS_DENIED_CODES);

/** True if a retry cannot help until an operator changes something. */
export const isNonRetriable = withCode(
  ...ACCESS_DENIED_CODES,
  "UNSUPPORTED_SASL_MECHANISM",
  "UNSUPPORTED_VERSION",
  "INVALID_GROUP_ID",
  "INVALID_SESSION_TIMEOUT",
  "INVALID_TOPIC_EXCEPTION",
  "INVALID_PARTITIONS",
  "INVALID_REPLICATION_FACTOR",
  "INVALID_CONFIG",
  "POLICY_VIOLATION",
  "MESSAGE_TOO_LARGE",
  "RECORD_LIST_TOO_LARGE",
  "INVALID_RECORD",
  "KafkaJSServerDoesNotSupportApiKey",
);

export const isUnreachable = withCode(
  "KafkaJSConnectionError",
  "KafkaJSConnectionClosedError",
  "KafkaJSRequestTimeoutError",
  "KafkaJSBrokerNotFound",
  "KafkaJSNoBrokerAvailableError",
  "KafkaJSLockTimeout",
  "KafkaJSMetadataNotLoaded",
  "KafkaJSTopicMetadataNotLoaded",
  "KafkaJSGroupCoordinatorNotFound",
);

export const isTimedOut = withCode("KafkaJSRequestTimeoutError");

/** True for errors that usually pass within seconds, such as those during an election. */
export const isBusy = withCode(
  "GROUP_LOAD_IN_PROGRESS",
  "GROUP_COORDINATOR_NOT_AVAILABLE",
  "NOT_COORDINATOR_FOR_GROUP",
  "LEADER_NOT_AVAILABLE",
  "NOT_LEADER_FOR_PARTITION",
  "NOT_CONTROLLER",
  "NOT_ENOUGH_REPLICAS",
  "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
  "REQUEST_TIMED_OUT",
  "NETWORK_EXCEPTION",
);

/** True if this broker does not lead the partition any more, or not yet. */
export const isStaleMetadata = withCode(
  "UNKNOWN_TOPIC_OR_PARTITION",
  "LEADER_NOT_AVAILABLE",
  "NOT_LEADER_FOR_PARTITION",
  "REPLICA_NOT_AVAILABLE",
  "KAFKA_STORAGE_ERROR",
  "FENCED_LEADER_EPOCH",
  "UNKNOWN_LEADER_EPOCH",
  "OFFSET_NOT_AVAILABLE",
);

/** True if the broker refused the producer id or sequence number. The records may or may not be in the log. */
const isProducerRefused = withCode(
  "OUT_OF_ORDER_SEQUENCE_NUMBER",
  "DUPLICATE_SEQUENCE_NUMBER",
  "UNKNOWN_PRODUCER_ID",
  "INVALID_PRODUCER_EPOCH",
);

/** True if the group's members use another assigner, because they belong to another cell or program. */
export const isGroupUsedByOthers = withCode("INCONSISTENT_GROUP_PROTOCOL");

export const isNotOffered = withCode("KafkaJSServerDoesNotSupportApiKey");

export const lacksReplicas = withCode("NOT_ENOUGH_REPLICAS", "NOT_ENOUGH_REPLICAS_AFTER_APPEND");

export const isTooLarge = withCode("MESSAGE_TOO_LARGE", "RECORD_LIST_TOO_LARGE");

/** For example, a record without a key in a compacted topic. */
const isInvalidRecord = withCode("INVALID_RECORD");

export const isUnknownTopic = withCode("UNKNOWN_TOPIC_OR_PARTITION");

/** Apache Kafka describes a group that has never existed as an empty one. Some other brokers return this error. */
export const isUnknownGroup = withCode("GROUP_ID_NOT_FOUND");

/** Not `kafka-topics.sh`, which gives a topic one replica unless the brokers or its flags ask for more. */
export function createCommand(topic: string, brokers: string = "BROKER"): string {
  return `vouch produce ${topic} --count 0 --kafka-brokers ${shellWord(brokers)}`;
}

function writeAdvice(topic: string, thrown: unknown): string {
  const has = (...codes: readonly string[]): boolean => withCode(...codes)(thrown);
  if (isTooLarge(thrown)) return `raise max.message.bytes of ${topic}`;
  if (lacksReplicas(thrown)) return `bring the replicas of ${topic} back, or lower its min.insync.replicas`;
  if (mayLackTopic(thrown)) return `create topic ${topic} (for a task topic: ${createCommand(topic)})`;
  if (has("TOPIC_AUTHORIZATION_FAILED"))
    return `allow this user ${formatAcl({ operation: "Write", type: "topic", name: topic })}`;
  if (has("CLUSTER_AUTHORIZATION_FAILED")) return "allow this user IdempotentWrite on the cluster";
  return "";
}

/** True if the same request can succeed later, perhaps at another broker. */
export function isTransient(thrown: unknown): boolean {
  const isMoving = isStaleMetadata(thrown) && !isUnknownTopic(thrown);
  return !isNonRetriable(thrown) && (isUnreachable(thrown) || isBusy(thrown) || isMoving);
}

/** The result has the code `unavailable` if a retry may help. `advice` is what an operator can do; "" for none. */
export function toVouchError(what: string, thrown: unknown, advice = ""): VouchError {
  if (thrown instanceof VouchError) return thrown;
  const isRetriable = isTransient(thrown) || isProducerRefused(thrown);
  const toDo = advice === "" ? "" : TO_DO + advice;
  const message = `${what}: ${describeError(thrown)}${toDo}`;
  return new VouchError(isRetriable ? "unavailable" : "task-log", message, { cause: thrown });
}

export function toWriteError(topic: string, thrown: unknown): VouchError {
  const error = toVouchError(`writing to ${topic} failed`, thrown, writeAdvice(topic, thrown));
  if (!error.retriable && (isTooLarge(thrown) || isInvalidRecord(thrown)))
    return new RecordRefusedError(error.message, { cause: thrown });
  const isWholeTopic = !error.retriable && (isAccessDenied(thrown) || isUnknownTopic(thrown));
  return isWholeTopic ? new TopicRefusedError(error.message, { cause: thrown }) : error;
}

/** These errors mean that the group generation is over or about to end. */
const COMMIT_REFUSED = ["ILLEGAL_GENERATION", "UNKNOWN_MEMBER_ID", "REBALANCE_IN_PROGRESS", "FENCED_INSTANCE_ID"];

const COMMIT_FATAL = [
  "OFFSET_METADATA_TOO_LARGE",
  "INVALID_COMMIT_OFFSET_SIZE",
  "INVALID_GROUP_ID",
  "INVALID_REQUEST",
  "UNSUPPORTED_SASL_MECHANISM",
  "UNSUPPORTED_VERSION",
  "KafkaJSServerDoesNotSupportApiKey",
  "KafkaJSNotImplemented",
];

/** Classifies the error of a commit. After any error that is not listed above, the commit may have been applied. */
export function classifyCommitError(thrown: unknown): Exclude<CommitOutcome, { outcome: "committed" }> {
  const codes = errorCodes(thrown);
  const reason = describeError(thrown);
  const refused = codes.find((code) => COMMIT_REFUSED.includes(code));
  if (refused !== undefined) return { outcome: "refused", reason: `${refused}: ${reason}` };
  const fatal = codes.find((code) => COMMIT_FATAL.includes(code));
  if (fatal !== undefined) return { outcome: "fatal", reason: `${fatal}: ${reason}` };
  return { outcome: "unknown", reason };
}
