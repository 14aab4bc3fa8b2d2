/**
 * Replaces kafkajs's Metadata request (see `kafkajs-connections.ts`). kafkajs discards all metadata if one partition
 * has no leader, or if this user may not read one topic. Here the other topics stay usable: such a partition gets the
 * leader -1, and such a topic has no partitions.
 */
import type Broker from "kafkajs/src/broker";
import type { MetadataResponse } from "kafkajs/src/broker";
import { createErrorFromCode } from "kafkajs/src/protocol/error";
import metadataRequests from "kafkajs/src/protocol/requests/metadata";
import { formatAddress } from "../../../../util/address.ts";
import type { BrokerHealth } from "./broker-health.ts";
import { API_KEY, ERROR, request } from "./kafkajs-hooks.ts";

export async function fetchPartialMetadata(
  broker: Broker,
  topics: readonly string[],
  health: BrokerHealth,
): Promise<MetadataResponse> {
  const { allowAutoTopicCreation } = broker;
  const response = await request(
    broker,
    API_KEY.metadata,
    metadataRequests,
    { topics, allowAutoTopicCreation },
    keepUsableTopics,
  );
  health.setAdvertised(response.brokers.map(formatAddress));
  return response;
}

function keepUsableTopics(response: MetadataResponse): MetadataResponse {
  const topicMetadata = response.topicMetadata.map((topic) => {
    const { topicErrorCode } = topic;
    if (topicErrorCode === ERROR.topicForbidden && response.topicMetadata.length > 1)
      return { ...topic, topicErrorCode: 0, partitionMetadata: [] };
    if (topicErrorCode !== 0) throw createErrorFromCode(topicErrorCode);
    return topic;
  });
  return { ...response, topicMetadata };
}
