/**
 * Detects a stale leader, for `KafkaDirectTopic`. A broker that is cut off from the controller does not learn that it
 * has lost its partitions. It goes on responding as their leader, without an error and without new records. Only
 * another broker can reveal that, by a higher leader epoch. For example, broker 1 reports itself as the leader of
 * partition 0 in epoch 4, and broker 2 reports broker 3 as the leader in epoch 5.
 */

import type Broker from "kafkajs/src/broker";
import { formatAddress } from "../../../../util/address.ts";
import { requestMetadata, requestTopicMetadata, type TopicMetadata } from "../client/metadata-requests.ts";
import type { ReadPool } from "./read-pool.ts";

/** The metadata of one broker. */
interface View {
  /** By node id. */
  readonly addresses: ReadonlyMap<string, string>;
  /** undefined before Kafka 2.8, and if the broker does not know the topic. */
  readonly topic: TopicMetadata | undefined;
}

/** Asks one other broker for leaders that the broker at `address` does not know yet. Maps partitions to addresses. */
export async function findNewerLeaders(
  pool: ReadPool,
  topic: string,
  address: string,
): Promise<ReadonlyMap<number, string>> {
  const found = new Map<number, string>();
  const own = await pool.withBroker(address, ({ broker }) => requestView(broker, topic));
  const others = [...own.addresses.values()].filter((each) => each !== address);
  if (own.topic === undefined || others.length === 0) return found;
  // At random, because the other broker can be cut off too.
  const witness = others[Math.floor(Math.random() * others.length)]!;
  const other = await pool.withBroker(witness, ({ broker }) => requestView(broker, topic));
  // The epochs of a topic that was created again begin at 0, so they cannot be compared.
  if (other.topic?.id !== own.topic.id) return found;
  for (const [partition, { nodeId, epoch }] of other.topic.leaders) {
    const leader = other.addresses.get(nodeId);
    if (leader !== undefined && epoch > (own.topic.leaders.get(partition)?.epoch ?? -1)) found.set(partition, leader);
  }
  return found;
}

async function requestView(broker: Broker, topic: string): Promise<View> {
  const [{ brokers }, byTopic] = await Promise.all([
    requestMetadata(broker, [topic]),
    requestTopicMetadata(broker, [topic]),
  ]);
  return {
    addresses: new Map(brokers.map((each) => [String(each.nodeId), formatAddress(each)])),
    topic: byTopic?.get(topic),
  };
}
