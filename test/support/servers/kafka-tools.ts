/** Kafka's own command line tools. Maven has their classes, but not the scripts that start them. */
import { existsSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { KAFKA_VERSION, serverJars } from "./jars.ts";

const CLASSES = {
  "kafka-configs.sh": "kafka.admin.ConfigCommand",
  "kafka-topics.sh": "org.apache.kafka.tools.TopicCommand",
  "kafka-console-producer.sh": `${KAFKA_VERSION.startsWith("3.") ? "kafka" : "org.apache.kafka"}.tools.ConsoleProducer`,
  "kafka-acls.sh": KAFKA_VERSION.startsWith("3.") ? "kafka.admin.AclCommand" : "org.apache.kafka.tools.AclCommand",
};

/** Writes the scripts into `folder`, which then belongs on the PATH. */
export async function installKafkaTools(folder: string): Promise<void> {
  const jars = await serverJars();
  const jar = join(dirname(jars), `kafka-tools-${KAFKA_VERSION}.jar`);
  const artifact = `org.apache.kafka:kafka-tools:${KAFKA_VERSION}`;
  if (!existsSync(jar))
    await Bun.$`mvn -q -B dependency:copy -Dartifact=${artifact} -DoutputDirectory=${dirname(jar)}`.cwd(folder).quiet();
  const java = `java -Xmx128m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp '${jar}:${jars}/*'`;
  for (const [name, main] of Object.entries(CLASSES))
    writeFileSync(join(folder, name), `#!/bin/sh\nexec ${java} ${main} "$@"\n`, { mode: 0o755 });
}
