/**
 * kafkajs throws away all metadata if one partition has no leader, or if this user may not read one topic. Here the
 * other topics stay usable: such a partition gets the leader -1, and such a topic has no partitions.
 */
import Broker, { type MetadataAnswer, type Protocol } from "kafkajs/src/broker";
import { createErrorFromCode } from "kafkajs/src/protocol/error";
import metadataRequests from "kafkajs/src/protocol/requests/metadata";
import { ownClients } from "./kafkajs-connections.ts";
import { sendTo } from "./kafkajs-hooks.ts";

const METADATA_KEY = 3;
const TOPIC_AUTHORIZATION_FAILED = 29;

const originalMetadata = Broker.prototype.metadata;
Broker.prototype.metadata = async function (topics: readonly string[] = []): Promise<MetadataAnswer> {
  const health = ownClients.get(this.connectionPool.socketFactory);
  if (health === undefined) return originalMetadata.call(this, topics);
  const { allowAutoTopicCreation } = this;
  const protocol = this.lookupRequest(METADATA_KEY, metadataRequests)({ topics, allowAutoTopicCreation });
  const decode = protocol.response.decode.bind(protocol.response);
  const patient: Protocol<MetadataAnswer> = {
    ...protocol,
    response: { decode, parse: async (answer) => usable(answer) },
  };
  const answer = await sendTo(this, patient);
  health.advertised(answer.brokers.map(({ host, port }) => `${host}:${port}`));
  return answer;
};

function usable(answer: MetadataAnswer): MetadataAnswer {
  const topicMetadata = answer.topicMetadata.map((topic) => {
    const { topicErrorCode } = topic;
    if (topicErrorCode === TOPIC_AUTHORIZATION_FAILED && answer.topicMetadata.length > 1)
      return { ...topic, topicErrorCode: 0, partitionMetadata: [] };
    if (topicErrorCode !== 0) throw createErrorFromCode(topicErrorCode);
    return topic;
  });
  return { ...answer, topicMetadata };
}
