/**
 * Subscribes a kafkajs consumer to its topics with at most four requests, for `GroupSession`. Each `subscribe` of
 * kafkajs requests the metadata of all topics so far, and fails as a whole if one does not exist, without naming it.
 */
import type { Consumer } from "kafkajs";
import { anyBroker, type Brokers } from "../admin-requests.ts";
import { isUnknownTopic } from "../client/kafka-errors.ts";
import { ERROR } from "../client/kafkajs-hooks.ts";
import { requestMetadata } from "../client/metadata-requests.ts";

export interface Subscription {
  readonly missing: readonly string[];
  /** The broker's error for the missing topics; null if there are none. */
  readonly cause: unknown;
}

/** `cluster` is that of the consumer, which must be connected. */
export async function subscribeAll(
  consumer: Consumer,
  cluster: Brokers,
  all: readonly string[],
): Promise<Subscription> {
  const subscribe = async (topics: string[]): Promise<void> => {
    if (topics.length > 0) await consumer.subscribe({ topics, fromBeginning: true });
  };
  const { topicMetadata } = await requestMetadata(await anyBroker(cluster), all);
  const errorCodes = new Map(topicMetadata.map(({ topic, topicErrorCode }) => [topic, topicErrorCode]));
  const { existing = [], missing = [] } = Object.groupBy(all, (topic) =>
    errorCodes.get(topic) === ERROR.unknownTopic ? "missing" : "existing",
  );
  // Among several topics, a forbidden one is no error (`keepUsableTopics`). The first goes alone, so that a consumer
  // that may read nothing reports it, and does not join without partitions.
  await subscribe(existing.slice(0, 1));
  await subscribe(existing.slice(1));
  try {
    await subscribe(missing);
    return { missing: [], cause: null };
  } catch (cause) {
    if (!isUnknownTopic(cause)) throw cause;
    return { missing, cause };
  }
}
