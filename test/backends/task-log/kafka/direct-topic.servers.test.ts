import { afterAll, beforeAll, expect, test } from "bun:test";
import { type Admin, Kafka, logLevel } from "kafkajs";
import { VouchError } from "../../../../src/util/errors.ts";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import type { DirectTopic, TaskLog } from "../../../../src/backends/task-log/task-log.ts";
import { adminOf, createTopics } from "../../../support/foreign-client.ts";
import type { ClusterServers } from "../../../support/cluster-servers.ts";
import { type KafkaServer, startKafka } from "../../../support/servers/kafka.ts";
import { expectFasterThan } from "../../../support/speed.ts";

let kafka: KafkaServer;
let second: KafkaServer;
let log: TaskLog;
let admin: Admin & AsyncDisposable;

beforeAll(async () => {
  kafka = await startKafka();
  second = await startKafka({ joins: kafka });
  const brokers = [kafka.brokers, second.brokers];
  log = openKafkaTaskLog({ brokers, clientId: "journal", onWarning: () => undefined });
  admin = await adminOf({ kafka } as ClusterServers);
});

afterAll(async () => {
  await log.close();
  await admin.disconnect();
  await second.stop();
  await kafka.stop();
});

/** The first broker of `replicas` leads the topic. */
async function create(topic: string, ...replicas: number[]): Promise<DirectTopic> {
  await createTopics(admin, [{ topic, replicaAssignment: [{ partition: 0, replicas }] }]);
  return log.journal(topic, "shared");
}

const bytes = (content: string): Uint8Array => Buffer.from(content);

async function valuesFrom(journal: DirectTopic, position: number): Promise<string[]> {
  const { records } = await journal.read(position, 0);
  return records.map(({ value }) => Buffer.from(value!).toString());
}

/** Repeats the call until it succeeds. Returns the errors of the failed attempts. */
async function untilItWorks(call: () => Promise<unknown>): Promise<VouchError[]> {
  const errors: VouchError[] = [];
  for (;;) {
    try {
      await call();
      return errors;
    } catch (error) {
      if (!(error instanceof VouchError && error.retriable)) throw error;
      errors.push(error);
    }
  }
}

test("a transaction of another program hides no record [long]", async () => {
  const journal = await create("transaction", 1);
  await journal.append([bytes("before")]);
  const foreign = new Kafka({ brokers: [kafka.brokers], logLevel: logLevel.NOTHING });
  const producer = foreign.producer({ transactionalId: "foreign", maxInFlightRequests: 1 });
  await producer.connect();
  const transaction = await producer.transaction();
  await transaction.send({ topic: "transaction", messages: [{ value: "foreign" }] });
  expect(await journal.append([bytes("after")])).toBe(3);
  expect(await valuesFrom(journal, 0)).toEqual(["before", "foreign", "after"]);
  expect(await journal.ends()).toMatchObject({ logStart: 0, logEnd: 3 });
  await transaction.abort();
  await producer.disconnect();
  const { records, next } = await journal.read(3, 10_000);
  expect([records.length, next]).toEqual([0, 4]); // offset 3 has only the marker that ends the transaction
});

test("a position below the beginning of the log gives no records, and the read does not wait", async () => {
  const journal = await create("shortened", 1);
  await journal.append([bytes("0"), bytes("1"), bytes("2")]);
  await admin.fetchTopicOffsets("shortened"); // loads the metadata that the next call needs
  await admin.deleteTopicRecords({ topic: "shortened", partitions: [{ partition: 0, offset: "2" }] });
  expect(await journal.read(1, 50_000)).toMatchObject({ records: [], next: 1, logStart: 2, logEnd: 3 });
  expect(await valuesFrom(journal, 2)).toEqual(["2"]);
});

test("a topic that was deleted and created again has another id, and the same journal goes on with it", async () => {
  const journal = await create("replaced", 1);
  await journal.append([bytes("old"), bytes("old")]);
  const before = await journal.ends();
  expect(before.topicId).toMatch(/^[0-9a-f]{32}$/);
  const other = await create("kept", 1);
  const undisturbed = other.read(0, 1_000_000);
  await admin.deleteTopics({ topics: ["replaced"] });
  const refused = await journal.read(2, 50_000).catch((error: unknown) => error);
  expect(refused).toMatchObject({ code: "task-log", message: expect.stringMatching(/to do: create topic replaced$/) });
  await other.append([bytes("first")]);
  expect((await undisturbed).next).toBe(1);
  await create("replaced", 1);
  await untilItWorks(() => journal.append([bytes("new")]));
  const after = await journal.ends();
  expect([after.logEnd, after.topicId === before.topicId]).toEqual([1, false]);
  expect(await journal.read(2, 50_000)).toMatchObject({ records: [], logEnd: 1 });
});

test("a long poll holds up no read that begins later, and outlasts a closed topic", async () => {
  const [idle, busy] = await Promise.all([create("idle", 1), create("busy", 1)]);
  const waiting = idle.read(0, 1_000_000);
  await idle.ends();
  expect((await busy.read(0, 20)).records).toEqual([]);
  const twice = Promise.all([busy.read(0, 1_000_000), busy.read(0, 1_000_000)]);
  await busy.append([bytes("busy")]);
  expect((await twice).map(({ next }) => next)).toEqual([1, 1]);
  const closed = busy.read(1, 1_000).catch((error: unknown) => error);
  await busy.close();
  expect(await closed).toMatchObject({ code: "closed" });
  await idle.append([bytes("idle")]);
  expect((await waiting).next).toBe(1);
});

test("topics of one poll each get their first batch whole, however large it is", async () => {
  const topics = await Promise.all(["a", "b", "c"].map((name) => create(`large-${name}`, 1)));
  await Promise.all(topics.flatMap((topic, i) => [topic.append([new Uint8Array(50_000 + i)]), topic.ends()]));
  const parts = await Promise.all(topics.map((topic) => topic.read(0, 1, 100)));
  expect(parts.map(({ records }) => records[0]?.value?.length)).toEqual([50_000, 50_001, 50_002]);
});

test("when a broker dies, its journals go on with the next replica, or else wait for the broker [long]", async () => {
  const moved = await create("moved", 2, 1);
  const away = await create("away", 2);
  for (const journal of [moved, away]) {
    await journal.append([bytes("first")]);
    await journal.read(0, 0);
  }
  const reading = untilItWorks(async () => {
    const { records } = await moved.read(1, 2_000);
    if (records.length === 0) throw new VouchError("unavailable", "nothing yet");
  });
  const healthy = await create("healthy", 1);
  const undisturbed = healthy.read(0, 1_000_000);
  await second.kill("SIGKILL");
  for (const call of [away.read(0, 0), away.read(1, 1_000), away.ends()]) {
    expect(await call.catch((error: unknown) => error)).toMatchObject({ code: "unavailable", retriable: true });
  }
  await untilItWorks(() => moved.append([bytes("second")]));
  await reading;
  await healthy.append([bytes("first")]);
  expect((await undisturbed).next).toBe(1);
  expect(await valuesFrom(moved, 0)).toEqual(["first", "second"]);

  const appending = untilItWorks(() => away.append([bytes("second")]));
  await second.restart();
  await appending;
  await untilItWorks(() => away.ends());
  expect(await valuesFrom(away, 0)).toEqual(["first", "second"]);
});

test("close ends a read at once, even if the broker is silent", async () => {
  const journal = await create("silent", 2);
  await journal.read(0, 0);
  const reading = journal.read(0, 60_000).catch((error: unknown) => error);
  await second.kill("SIGSTOP");
  const startedMs = performance.now();
  await journal.close();
  expect(await reading).toMatchObject({ code: "closed" });
  expectFasterThan(performance.now() - startedMs, 1_000);
  await second.kill("SIGCONT");
});
