/**
 * Reads the replication and retention settings of existing topics. They are used for warnings about topics that can
 * lose records, and as the model for the topics that `durable-topics.ts` creates.
 */
import { createErrorFromCode } from "kafkajs/src/protocol/error";
import { MARK_SETTING, parseMark } from "../keeping-time.ts";
import type { TopicDurability } from "../task-log.ts";
import {
  type TopicResponse,
  anyBroker,
  type Brokers,
  type Configs,
  requestPartitions,
  topicConfigsRequest,
} from "./admin-requests.ts";
import { isNonRetriable, isAccessDenied } from "./client/kafka-errors.ts";
import { API_KEY, ERROR } from "./client/kafkajs-hooks.ts";

export const SETTING = {
  minInSync: "min.insync.replicas",
  retentionMs: "retention.ms",
  retentionBytes: "retention.bytes",
  mark: MARK_SETTING,
  cleanupPolicy: "cleanup.policy",
  recordBytesMax: "max.message.bytes",
  uncleanElection: "unclean.leader.election.enable",
} as const;

export interface DescribedTopic {
  readonly durability: TopicDurability;
  /** Why the settings cannot be read; "" if they can, or if the topic does not exist. */
  readonly hiddenBecause: string;
  /** The numbers that the topic has from the cluster's defaults. */
  readonly inherited: readonly (readonly [name: string, value: number])[];
}

/** The `configSource` DYNAMIC_TOPIC_CONFIG: the value was set on the topic, and is not inherited. */
const SET_FOR_THE_TOPIC = 1;
const INTEGER = /^-?\d+$/;

const requestSettings = topicConfigsRequest(Object.values(SETTING));

export async function describeTopics(
  cluster: Brokers,
  topics: readonly string[],
): Promise<ReadonlyMap<string, DescribedTopic>> {
  const partitions = await requestPartitions(cluster, topics);
  const showsSettings = (await anyBroker(cluster)).versions?.[API_KEY.describeConfigs] !== undefined;
  const configs = showsSettings ? await requestSettings(cluster, topics) : null;
  return new Map(
    topics.map((topic) => {
      const counts = (unwrap(partitions.get(topic)) ?? []).map(({ replicas }) => replicas.length);
      const response = configs?.get(topic);
      const entries = unwrap(response) ?? [];
      const described: DescribedTopic = {
        durability: parseDurability(counts.length === 0 ? null : Math.min(...counts), entries),
        hiddenBecause: whyHidden(response),
        inherited: entries
          .filter(
            ({ configSource, configValue }) => configSource !== SET_FOR_THE_TOPIC && INTEGER.test(configValue ?? ""),
          )
          .map(({ configName, configValue }) => [configName, Number(configValue)]),
      };
      return [topic, described];
    }),
  );
}

/** Returns null for a topic that is missing or hidden. @throws the broker's error, if a retry may help */
function unwrap<T>(response: TopicResponse<T> | undefined): T | null {
  if (response === undefined || response.errorCode === ERROR.unknownTopic) return null;
  if (response.errorCode === ERROR.none) return response.value;
  const error = createErrorFromCode(response.errorCode);
  if (isNonRetriable(error)) return null;
  throw error;
}

function whyHidden(response: TopicResponse<Configs> | undefined): string {
  if (response === undefined) return "the broker does not offer the request DescribeConfigs";
  if (response.errorCode === ERROR.none || response.errorCode === ERROR.unknownTopic) return "";
  const error = createErrorFromCode(response.errorCode);
  return isAccessDenied(error) ? "this node's user lacks the ACL DescribeConfigs; to do: allow it" : error.message;
}

function parseDurability(replicas: number | null, entries: Configs): TopicDurability {
  const textOf = (name: string): string | null =>
    entries.find(({ configName }) => configName === name)?.configValue ?? null;
  const numberOf = (name: string): number | null => (INTEGER.test(textOf(name) ?? "") ? Number(textOf(name)) : null);
  const unclean = textOf(SETTING.uncleanElection);
  const ownNumberOf = (name: string): number | null =>
    entries.find(({ configName }) => configName === name)?.configSource === SET_FOR_THE_TOPIC ? numberOf(name) : null;
  const hasOwnTimeLimit = (ownNumberOf(SETTING.retentionMs) ?? -1) >= 0;
  // Whoever gives a marked topic a retention again expects its records to stay that long. A mark in the brokers'
  // defaults would cover every event log of the cluster.
  const canBeMarked = numberOf(SETTING.retentionMs) === -1 && textOf(SETTING.cleanupPolicy)?.includes("delete");
  const keepsFinishedMs = canBeMarked === true ? parseMark(ownNumberOf(SETTING.mark) ?? 0) : null;
  return {
    replicas,
    minInSyncReplicas: numberOf(SETTING.minInSync),
    retentionMs: numberOf(SETTING.retentionMs),
    ...(hasOwnTimeLimit && { hasOwnTimeLimit }),
    retentionBytes: numberOf(SETTING.retentionBytes),
    ...(keepsFinishedMs !== null && { keepsFinishedMs }),
    cleanupPolicy: textOf(SETTING.cleanupPolicy),
    recordBytesMax: numberOf(SETTING.recordBytesMax),
    allowsUncleanElection: unclean === null ? null : unclean.toLowerCase() === "true",
  };
}
