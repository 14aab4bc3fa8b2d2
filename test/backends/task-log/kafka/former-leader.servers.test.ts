/** A preferred election moves partitions while they are read. Then their former leader falls behind. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import Encoder from "kafkajs/src/protocol/encoder";
import { Kafka, logLevel } from "kafkajs";
import { anyBroker, findBrokerById } from "../../../../src/backends/task-log/kafka/admin-requests.ts";
import { requestMetadata } from "../../../../src/backends/task-log/kafka/client/metadata-requests.ts";
import { newCluster, ownProtocol, sendTo } from "../../../../src/backends/task-log/kafka/client/kafkajs-hooks.ts";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import type { DirectTopic, TaskLog } from "../../../../src/backends/task-log/task-log.ts";
import { Network } from "../../../system/chaos/network.ts";
import { adminOf, createTopics } from "../../../support/foreign-client.ts";
import { type KafkaServer, startKafka } from "../../../support/servers/kafka.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { quickOptions, Recorder } from "./recorder.ts";

const WAIT_MS = 60_000;
const TOPICS = ["journal", "later", "searched", "tasks", "paused"];
const ELECT_LEADERS = { apiKey: 43, apiVersion: 0, apiName: "ElectLeaders" };

const stack = new AsyncDisposableStack();
const running = new Recorder();
const paused = new Recorder();
let log: TaskLog;
let readers: Readonly<Record<string, DirectTopic>>;

beforeAll(async () => {
  const network = stack.use(new Network());
  const options = {
    heapMb: 256,
    // A busy machine must not look like a dead broker: that would be another election.
    properties: { "replica.lag.time.max.ms": "2000", "broker.session.timeout.ms": "60000" },
    proxied: { REPLICATION: (port: number) => network.proxyReplication(port) },
  };
  const next = stack.use(await startKafka(options));
  const former = stack.use(await startKafka({ ...options, joins: next }));
  await using admin = await adminOf({ kafka: next });
  const replicaAssignment = [{ partition: 0, replicas: [former.nodeId, next.nodeId] }];
  await createTopics(
    admin,
    TOPICS.map((topic) => ({ topic, replicaAssignment })),
  );
  log = openKafkaTaskLog({ brokers: [next.brokers], clientId: "test", onWarning: () => undefined });
  stack.defer(() => log.close());

  await writeToAll("before");
  readers = {
    journal: log.journal("journal"),
    later: log.journal("later", "pool"),
    searched: log.journal("searched", "pool"),
  };
  for (const reader of Object.values(readers)) await reader.read(0, 0);
  await startConsumer("tasks", running);
  (await startConsumer("paused", paused)).pause("paused", 0);

  await electLeader(next, former);
  network.stallFollower(former.nodeId);
  await writeToAll("after");
});

afterAll(() => stack.disposeAsync());

async function writeToAll(value: string): Promise<void> {
  await Promise.all(TOPICS.map((topic) => log.producer().send(topic, [{ value }])));
}

async function startConsumer(topic: string, recorder: Recorder) {
  const consumer = log.consumer({ ...quickOptions(topic, [topic]), sessionTimeoutMs: 120_000 });
  await consumer.start(recorder);
  await waitUntil(`the first record of ${topic}`, () => recorder.recordCount === 1, WAIT_MS);
  return consumer;
}

async function electLeader(next: KafkaServer, former: KafkaServer): Promise<void> {
  await using admin = await adminOf({ kafka: next });
  const partitionAssignment = [{ partition: 0, replicas: [next.nodeId, former.nodeId] }];
  await admin.alterPartitionReassignments({ topics: TOPICS.map((topic) => ({ topic, partitionAssignment })) });
  const cluster = newCluster(new Kafka({ brokers: [next.brokers], logLevel: logLevel.NOTHING }));
  await cluster.connect();
  const everyPartition = new Encoder().writeInt32(-1).writeInt32(5_000);
  const election = ownProtocol(ELECT_LEADERS, everyPartition, () => ({ clientSideThrottleTime: 0 }));
  const hasMoved = async (): Promise<boolean> => {
    await sendTo(await anyBroker(cluster), election);
    const views = await Promise.all(
      [next, former].map(async ({ nodeId }) => requestMetadata(await findBrokerById(cluster, nodeId), TOPICS)),
    );
    const topics = views.flatMap(({ topicMetadata }) => topicMetadata);
    return topics.every(({ partitionMetadata }) => partitionMetadata[0]!.leader === next.nodeId);
  };
  await waitUntil("the election", hasMoved, WAIT_MS, 200);
  await cluster.disconnect();
}

test.each([
  ["a reader with its own connections", "journal", 1_000],
  ["a reader that shares its long poll", "later", 1_000],
  ["a search, which does not wait,", "searched", 0],
])("%s gets the record that only the new leader has", async (_, topic, maxWaitMs) => {
  const { records } = await readers[topic]!.read(1, maxWaitMs);
  expect(records.map(({ value }) => String(value))).toEqual(["after"]);
});

test("a consumer gets the record that only the new leader has, without a rebalance", async () => {
  await running.until("the second record", () => running.recordCount === 2);
  expect([running.assignments.length, running.problems]).toEqual([1, []]);
});

test("a consumer learns the end of a paused partition from the new leader, without a rebalance", async () => {
  await paused.until("the new end", () => paused.batches.at(-1)!.logEnd === 2);
  expect([paused.assignments.length, paused.problems]).toEqual([1, []]);
});

test("the admin reports the ends of the new leader", async () => {
  expect(await log.admin().groupOffsets("tasks", "tasks")).toMatchObject([{ logEnd: 2 }]);
});
