import { expect, test } from "bun:test";
import { Kafka, logLevel } from "kafkajs";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import { startKafkaCluster } from "../../../support/servers/kafka.ts";
import { waitUntil } from "../../../support/servers/processes.ts";

const WAIT_MS = 120_000;

test("topics that are created while one of 3 brokers is away take writes while another one is away", async () => {
  await using cluster = await startKafkaCluster({ brokers: 3 });
  const [stays, second, third] = cluster.servers;
  const log = openKafkaTaskLog({ brokers: [stays!.brokers], clientId: "test", onWarning: () => undefined });
  const company = new Kafka({ brokers: [stays!.brokers], logLevel: logLevel.NOTHING }).admin();
  await using stack = new AsyncDisposableStack();
  stack.defer(() => log.close());
  stack.defer(() => company.disconnect());
  const admin = log.admin();
  await admin.createTopic("payments", 3);
  await third!.kill("SIGTERM");

  const topics = ["journal", "payments.dead"];
  await admin.createTopic("journal", 1, { like: ["payments"] });
  await admin.createTopic("payments.dead", 3, { like: ["payments"] });
  for (const durability of (await admin.describeDurability(topics)).values())
    expect(durability).toMatchObject({ replicas: 3, minInSyncReplicas: 2 });

  await third!.restart();
  await company.connect();
  const isInSync = async () => {
    const found = await company.fetchTopicMetadata({ topics }).catch(() => null);
    return found?.topics.every(({ partitions }) => partitions.every(({ isr }) => isr.length === 3)) ?? false;
  };
  await waitUntil("three replicas in sync", isInSync, WAIT_MS);
  await second!.kill("SIGTERM");
  const producer = log.producer();
  for (const topic of topics) {
    const write = () =>
      producer.send(topic, [{ key: null, value: Buffer.from("x") }]).then(
        () => true,
        () => false,
      );
    await waitUntil(`a write to ${topic}`, write, WAIT_MS);
  }
}, 600_000);

test("a cluster whose defaults are 4 replicas with 3 in sync gives a new topic those", async () => {
  await using cluster = await startKafkaCluster({ brokers: 4 });
  const log = openKafkaTaskLog({ brokers: cluster.brokers.split(","), clientId: "test", onWarning: () => undefined });
  await using stack = new AsyncDisposableStack();
  stack.defer(() => log.close());
  const admin = log.admin();
  await admin.createTopic("payments", 1);
  expect((await admin.describeDurability(["payments"])).get("payments")).toMatchObject({
    replicas: 4,
    minInSyncReplicas: 3,
  });
}, 600_000);
