/** Copies records with a plain Kafka client, as MirrorMaker or an operator would. */
import type { KafkaMessage } from "kafkajs";
import { split } from "../../../../src/backends/task-log/split.ts";
import { clientOf } from "../../../support/foreign-client.ts";
import type { KafkaServer } from "../../../support/servers/kafka.ts";

export type PositionedMessage = KafkaMessage & { readonly partition: number };

const LIMITS = { countMax: 5_000, bytesMax: 512 * 1024 }; // a broker takes 1 MB per batch by default

let readers = 0;

/** Returns all records of the topic. The records of each partition are in order. */
export async function readRecords(server: KafkaServer, topic: string): Promise<PositionedMessage[]> {
  const kafka = clientOf({ kafka: server });
  const admin = kafka.admin();
  const consumer = kafka.consumer({ groupId: `copy-${process.pid}-${++readers}` });
  await Promise.all([admin.connect(), consumer.connect()]);
  try {
    const ends = await admin.fetchTopicOffsets(topic);
    const count = ends.reduce((sum, { low, high }) => sum + Number(high) - Number(low), 0);
    const found: PositionedMessage[] = [];
    const { promise: all, resolve } = Promise.withResolvers<void>();
    if (count === 0) return found;
    await consumer.subscribe({ topic, fromBeginning: true });
    await consumer.run({
      autoCommit: false,
      eachMessage: async ({ partition, message }) => {
        found.push({ ...message, partition });
        if (found.length === count) resolve();
      },
    });
    await all;
    return found;
  } finally {
    await Promise.all([admin.disconnect(), consumer.disconnect()]);
  }
}

export async function writeRecords(
  server: KafkaServer,
  topic: string,
  records: readonly PositionedMessage[],
  samePartitions: boolean,
): Promise<void> {
  const producer = clientOf({ kafka: server }).producer({ maxInFlightRequests: 1 });
  await producer.connect();
  try {
    for (const part of split(records, ({ value }) => 100 + (value?.length ?? 0), LIMITS)) {
      const messages = part.map(({ key, value, headers = {}, timestamp, partition }) => ({
        key,
        value,
        headers,
        timestamp,
        ...(samePartitions ? { partition } : {}),
      }));
      await producer.send({ topic, messages });
    }
  } finally {
    await producer.disconnect();
  }
}
