import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import { type Admin, ConfigResourceTypes, Kafka, logLevel } from "kafkajs";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import type {
  ConsumerOptions,
  TaskAdmin,
  TaskConsumer,
  TaskLog,
  TaskProducer,
} from "../../../../src/backends/task-log/task-log.ts";
import { sharedServers } from "../../../support/cluster-servers.ts";
import { quickOptions, Recorder } from "./recorder.ts";

let log: TaskLog;
let admin: TaskAdmin;
let producer: TaskProducer;
let plain: Admin; // for requests that `TaskAdmin` does not offer
let started: TaskConsumer[] = [];
let topicNumber = 0;

beforeAll(async () => {
  const { kafka } = await sharedServers();
  log = openKafkaTaskLog({ brokers: [kafka.brokers], clientId: "test", onWarning: () => undefined });
  admin = log.admin();
  producer = log.producer();
  plain = new Kafka({ brokers: [kafka.brokers], clientId: "plain", logLevel: logLevel.NOTHING }).admin();
  await plain.connect();
});

afterEach(async () => {
  await Promise.all(started.map((consumer) => consumer.stop()));
  started = [];
});

afterAll(async () => {
  await plain.disconnect();
  await log.close();
});

async function newTopic(partitions: number): Promise<string> {
  const topic = `topic-${topicNumber++}`;
  await admin.createTopic(topic, partitions);
  return topic;
}

async function fill(topic: string, count: number, prefix = ""): Promise<void> {
  await producer.send(
    topic,
    Array.from({ length: count }, (_, index) => ({ partition: 0, value: `${prefix}${index}` })),
  );
}

function consumerOf(groupId: string, topics: readonly string[], more: Partial<ConsumerOptions> = {}): TaskConsumer {
  const consumer = log.consumer({ ...quickOptions(groupId, topics), ...more });
  started.push(consumer);
  return consumer;
}

test("rule C1: without an election, only the first records wait for a commit", async () => {
  const topic = await newTopic(1);
  await fill(topic, 1);
  const recorder = new Recorder();
  await consumerOf("steady", [topic]).start(recorder);
  const filled = () => recorder.batches.filter(({ records }) => records.length > 0);
  await recorder.until("the first record", () => filled().length === 1);
  await fill(topic, 1);
  await recorder.until("the second record", () => filled().length === 2);
  expect(filled().map(({ mayFollowElection }) => mayFollowElection)).toEqual([true, false]);
});

test("R14: the commit of 140 partitions succeeds, though its metadata does not fit into one request", async () => {
  const topic = await newTopic(140);
  const recorder = new Recorder();
  const consumer = consumerOf("wide", [topic]);
  await consumer.start(recorder);
  // The first assignments lack the partitions that have no leader yet.
  await recorder.until("all partitions", () => recorder.assignments.at(-1)?.partitions.length === 140);
  // Lower the broker's limit, so that the metadata of 140 partitions exceeds it.
  const configEntries = [{ name: "max.message.bytes", value: "530000" }];
  const resources = [{ type: ConfigResourceTypes.TOPIC, name: "__consumer_offsets", configEntries }];
  await plain.alterConfigs({ validateOnly: false, resources });
  const { generation, partitions } = recorder.assignment;
  const commit = partitions.map(({ partition }) => ({ topic, partition, position: 0, metadata: "m".repeat(4_000) }));
  expect(await consumer.commit(generation, commit)).toEqual({ outcome: "committed" });
  const offsets = await admin.groupOffsets("wide", topic);
  expect(offsets.filter(({ committed }) => committed === 0)).toHaveLength(140);
});

test("a missing topic does not stop the consumer from reading the others", async () => {
  const present = await newTopic(1);
  const missing = `topic-${topicNumber++}`;
  await fill(present, 3);
  const recorder = new Recorder();
  const consumer = consumerOf("some-missing", [missing, present]);
  await consumer.start(recorder);
  await recorder.until("what is there", () => recorder.recordCount === 3);
  expect(recorder.problems).toEqual([{ topic: missing, partition: -1, problem: "missing-topic" }]);
  expect(consumer.missingTopics).toEqual(new Set([missing]));
  await admin.createTopic(missing, 1);
  await fill(missing, 2);
  await recorder.until("the late one", () => recorder.batches.some(({ topic }) => topic === missing));
  expect(consumer.missingTopics).toEqual(new Set());
});

test("a deleted topic is reported, and a new topic of its name is read from its start", async () => {
  const topic = await newTopic(1);
  await fill(topic, 5);
  const recorder = new Recorder();
  const consumer = consumerOf("deleted", [topic]);
  await consumer.start(recorder);
  await recorder.until("all", () => recorder.recordCount === 5);
  const commit = [{ topic, partition: 0, position: 5, metadata: "of the first" }];
  expect(await consumer.commit(recorder.assignment.generation, commit)).toEqual({ outcome: "committed" });
  await plain.deleteTopics({ topics: [topic] });
  await recorder.until("the report", () => recorder.problems.length > 0);
  expect(recorder.problems).toEqual([{ topic, partition: -1, problem: "missing-topic" }]);
  await admin.createTopic(topic, 1);
  await fill(topic, 2, "successor-");
  await recorder.until("the successor", () => recorder.recordCount === 7);
  expect(recorder.assignment.partitions[0]).toMatchObject({ committed: null, metadata: "" });
  const ids = recorder.assignments.flatMap(({ partitions }) => partitions.map(({ topicId }) => topicId));
  expect(new Set(ids).size).toBe(2);
  expect(ids[0]).toMatch(/^[0-9a-f]{32}$/);
  expect(recorder.values(0).slice(5)).toEqual(["successor-0", "successor-1"]);
  expect(recorder.fatals).toEqual([]);
});

test("R19: a node of another cell cannot join the group while the first cell uses it, and warns with the reason", async () => {
  const topic = await newTopic(1);
  const a = new Recorder();
  const first = consumerOf("one-cell", [topic], { cellTag: "a".repeat(32) });
  await first.start(a);
  await a.until("an assignment", () => a.assignments.length === 1);
  const b = new Recorder();
  void consumerOf("one-cell", [topic], { cellTag: "b".repeat(32) }).start(b);
  await b.until("a warning", () => b.warnings.some((text) => text.includes("is in use by another cell")));
  expect(b.assignments).toEqual([]);
  expect(a.assignments.length).toBe(1); // no rebalance in the first cell
  await first.stop();
  await b.until("its turn", () => b.assignments.length === 1);
});

test("added partitions are read within seconds, although kafkajs looks for them only once a minute", async () => {
  const topic = await newTopic(1);
  const recorder = new Recorder();
  await consumerOf("grows", [topic]).start(recorder);
  await recorder.until("an assignment", () => recorder.assignments.length === 1);
  await plain.createPartitions({ topicPartitions: [{ topic, count: 3 }] });
  await recorder.until("all of them", () => recorder.owned().length === 3);
});
