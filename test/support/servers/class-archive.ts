import { Kafka, logLevel } from "kafkajs";
import { existsSync } from "node:fs";
import { rename } from "node:fs/promises";
import { createTopics } from "../foreign-client.ts";
import { classArchive } from "./java.ts";
import { startKafka } from "./kafka.ts";

/** Lets one broker work and write down the classes that it has loaded. Later brokers start much faster with them. */
export async function makeClassArchive(): Promise<void> {
  const archive = await classArchive();
  if (existsSync(archive)) return;
  const partial = `${archive}.${process.pid}.partial`;
  await using server = await startKafka({ javaFlags: [`-XX:ArchiveClassesAtExit=${partial}`] });
  await use(new Kafka({ brokers: [server.brokers], logLevel: logLevel.NOTHING, retry: { retries: 10 } }));
  await server.kill("SIGTERM");
  if (existsSync(partial)) await rename(partial, archive); // not every build of Java can write one
}

async function use(kafka: Kafka): Promise<void> {
  const topic = "warm-up";
  const clients = [kafka.admin(), kafka.producer(), kafka.consumer({ groupId: topic, maxWaitTimeInMs: 50 })] as const;
  const [admin, producer, consumer] = clients;
  await Promise.all(clients.map((client) => client.connect()));
  await createTopics(admin, [{ topic, numPartitions: 1 }]);
  await producer.send({ topic, messages: [{ value: "" }] });
  await consumer.subscribe({ topic, fromBeginning: true });
  const read = Promise.withResolvers<void>();
  await consumer.run({ eachMessage: async () => read.resolve() });
  await read.promise;
  await Promise.all(clients.map((client) => client.disconnect()));
}
