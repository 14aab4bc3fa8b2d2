/**
 * Finds out how the cluster would replicate and keep a topic without settings, for `durable-topics.ts`. The controller
 * validates such a topic with CreateTopics version 5, which kafkajs lacks, and whose response has the resulting settings.
 * That needs only DescribeConfigs on the topic. The brokers' own settings would need it on the whole cluster.
 */
import Decoder from "kafkajs/src/protocol/decoder";
import Encoder from "kafkajs/src/protocol/encoder";
import type { Brokers } from "./admin-requests.ts";
import type { Throttled } from "./client/direct-request.ts";
import { API_KEY, ERROR, offers, ownProtocol, sendTo } from "./client/kafkajs-hooks.ts";
import { skipTags } from "./client/metadata-requests.ts";
import { SETTING } from "./topic-durability.ts";

/** null: not known, because of an ACL, a topic policy, or a broker before Kafka 2.4. */
export interface ClusterDefaults {
  readonly replicas: number | null;
  readonly minInSync: number | null;
  /** -1: no limit. */
  readonly retentionMs: number | null;
  readonly retentionBytes: number | null;
}

export const UNKNOWN_DEFAULTS: ClusterDefaults = {
  replicas: null,
  minInSync: null,
  retentionMs: null,
  retentionBytes: null,
};

const CREATE_TOPICS = { apiKey: API_KEY.createTopics, apiVersion: 5, apiName: "CreateTopics" };
const VALIDATE_TIMEOUT_MS = 3_000;
const DEFAULT_REPLICAS = -1;

/** Creates nothing. Returns null if the topic exists, because Kafka then tells nothing. */
export async function requestClusterDefaults(
  cluster: Brokers,
  topic: string,
  partitions: number,
): Promise<ClusterDefaults | null> {
  // With KRaft, metadata names a random broker as the controller. The one named last time may have stopped since.
  await cluster.refreshMetadata();
  const controller = await cluster.findControllerBroker();
  if (!offers(controller, CREATE_TOPICS)) return UNKNOWN_DEFAULTS;
  // In this version, the length of a list is written as its count + 1.
  const [noTags, noItems, oneItem, validateOnly] = [0, 1, 2, 1];
  const request = new Encoder().writeInt8(noTags).writeUVarInt(oneItem);
  request.writeUVarIntString(topic).writeInt32(partitions).writeInt16(DEFAULT_REPLICAS);
  request.writeUVarInt(noItems).writeUVarInt(noItems).writeInt8(noTags); // no assignments, and no settings
  request.writeInt32(VALIDATE_TIMEOUT_MS).writeInt8(validateOnly).writeInt8(noTags);
  const { errorCode, defaults } = await sendTo(controller, ownProtocol(CREATE_TOPICS, request, decodeValidation));
  if (errorCode === ERROR.topicExists) return null;
  return errorCode === ERROR.none ? defaults : UNKNOWN_DEFAULTS;
}

interface Validation extends Throttled {
  readonly errorCode: number;
  readonly defaults: ClusterDefaults;
}

function decodeValidation(payload: Buffer): Validation {
  const decoder = new Decoder(payload);
  skipTags(decoder);
  const clientSideThrottleTime = decoder.readInt32();
  decoder.readUVarInt(); // the number of topics, which is 1
  decoder.readUVarIntString(); // its name
  const errorCode = decoder.readInt16();
  decoder.readUVarIntString(); // the error's message
  decoder.forward(4); // partitions
  const replicas = decoder.readInt16(); // -1 without DescribeConfigs
  const numbers = new Map<string | null, number>();
  decoder.readUVarIntArray(() => {
    const name = decoder.readUVarIntString();
    const value = Number.parseInt(decoder.readUVarIntString() ?? "", 10);
    if (!Number.isNaN(value)) numbers.set(name, value);
    decoder.forward(3); // read-only, source, sensitive
    skipTags(decoder);
  });
  const defaults: ClusterDefaults = {
    replicas: replicas > 0 ? replicas : null,
    minInSync: numbers.get(SETTING.minInSync) ?? null,
    retentionMs: numbers.get(SETTING.retentionMs) ?? null,
    retentionBytes: numbers.get(SETTING.retentionBytes) ?? null,
  };
  return { clientSideThrottleTime, errorCode, defaults };
}
