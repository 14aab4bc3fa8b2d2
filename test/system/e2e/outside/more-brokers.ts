import { type Admin, Kafka, logLevel } from "kafkajs";
import { adminOf } from "../../../support/foreign-client.ts";
import { type KafkaServer, startKafka } from "../../../support/servers/kafka.ts";

const TRIES = 50;

export interface Brokers extends AsyncDisposable {
  readonly admin: Admin;
  readonly other: KafkaServer;
}

export async function addBrokers(first: KafkaServer, more = 1): Promise<Brokers> {
  const admin = await adminOf({ kafka: first });
  await makeGroupLog(admin);
  const other = await startKafka({ joins: first });
  const others = [other];
  while (others.length < more) others.push(await startKafka({ joins: first }));
  const close = async (): Promise<void> => {
    await admin.disconnect();
    await Promise.all(others.map((broker) => broker.stop()));
  };
  return { admin, other, [Symbol.asyncDispose]: close };
}

/** Whether this broker says that a partition of the topic has no leader. */
export async function lacksLeader({ brokers }: KafkaServer, topic: string): Promise<boolean> {
  const admin = new Kafka({ brokers: [brokers], logLevel: logLevel.NOTHING, retry: { retries: 0 } }).admin();
  try {
    await admin.connect();
    await admin.fetchTopicMetadata({ topics: [topic] });
    return false;
  } catch (error) {
    return String(error).includes("no leader");
  } finally {
    await admin.disconnect();
  }
}

/**
 * Kafka creates the log of all groups at the first request about a group. Ask now, so that the first broker gets the
 * log.
 */
async function makeGroupLog(admin: Admin): Promise<void> {
  for (let tries = 1; ; tries++) {
    try {
      await admin.fetchOffsets({ groupId: "any" });
      return;
    } catch (error) {
      if (tries >= TRIES) throw error;
    }
    await Bun.sleep(100);
  }
}
