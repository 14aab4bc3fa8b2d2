/** Builds the JVM's class data sharing archive for the test brokers. The gate runs this file as a script. */
import { existsSync } from "node:fs";
import { rename } from "node:fs/promises";
import { openKafkaTaskLog } from "../../../src/backends/task-log/kafka/index.ts";
import { readTopicOf } from "../read-topic.ts";
import { classArchive } from "./java.ts";
import { startKafka } from "./kafka.ts";

const TOPIC = "warm-up";

/** Lets one broker work and write down the classes that it has loaded. Later brokers start much faster with them. */
export async function makeClassArchive(): Promise<void> {
  const archive = await classArchive();
  if (existsSync(archive)) return;
  const partial = `${archive}.${process.pid}.partial`;
  await using server = await startKafka({ javaFlags: [`-XX:ArchiveClassesAtExit=${partial}`] });
  const log = openKafkaTaskLog({ brokers: [server.brokers], clientId: TOPIC, onWarning: () => undefined });
  await log.admin().createTopic(TOPIC, 1);
  await log.producer().send(TOPIC, [{ value: "" }]);
  await readTopicOf(log, TOPIC);
  await log.close();
  await server.kill("SIGTERM");
  if (existsSync(partial)) await rename(partial, archive); // not every build of Java can write one
}

if (import.meta.main) await makeClassArchive();
