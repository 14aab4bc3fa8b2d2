import { afterAll, beforeAll, expect, test } from "bun:test";
import { AclOperationTypes, AclResourceTypes, type Admin, Kafka, logLevel } from "kafkajs";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import type { TaskAdmin } from "../../../../src/backends/task-log/task-log.ts";
import { AUTHORIZER, forbid } from "../../../support/acls.ts";
import { startKafka } from "../../../support/servers/kafka.ts";
import { waitUntil } from "../../../support/servers/processes.ts";

const WAIT_MS = 30_000;

const stack = new AsyncDisposableStack();
let admin: TaskAdmin;
let client: Kafka;
let other: Admin;

beforeAll(async () => {
  const kafka = stack.use(await startKafka({ properties: AUTHORIZER }));
  const log = openKafkaTaskLog({ brokers: [kafka.brokers], clientId: "test", onWarning: () => undefined });
  stack.defer(() => log.close());
  admin = log.admin();
  client = new Kafka({ brokers: [kafka.brokers], logLevel: logLevel.NOTHING });
  other = client.admin();
  await other.connect();
  stack.defer(() => other.disconnect());
});

afterAll(() => stack.disposeAsync());

/** The broker learns of a changed ACL a moment after the controller has responded. */
async function errorOf(question: () => Promise<unknown>): Promise<string> {
  let error = "";
  const fails = async () => (error = await question().then(() => "", String)) !== "";
  await waitUntil("an error", fails, WAIT_MS);
  return error;
}

test("a topic that the client may not describe gives an error, and other topics are still described", async () => {
  for (const topic of ["free", "hidden"]) await admin.createTopic(topic, 2);
  expect(await admin.groupOffsets("group", "free")).toHaveLength(2);

  const allow = await forbid(other, AclOperationTypes.DESCRIBE, AclResourceTypes.TOPIC, "hidden");
  expect(await errorOf(() => admin.groupOffsets("group", "hidden"))).toContain("Not authorized to access topics");
  expect(await admin.groupOffsets("group", "free")).toHaveLength(2);
  await allow();
  const isDescribed = async () => (await admin.groupOffsets("group", "hidden").catch(() => [])).length === 2;
  await waitUntil("the topic again", isDescribed, WAIT_MS);
});

test("the error names a missing ACL for the group, or for creating a topic", async () => {
  await admin.createTopic("read", 1);
  await forbid(other, AclOperationTypes.DESCRIBE, AclResourceTypes.GROUP, "closed");
  expect(await errorOf(() => admin.groupOffsets("closed", "read"))).toContain("Read on group closed");

  await forbid(other, AclOperationTypes.CREATE, AclResourceTypes.TOPIC, "new");
  const allow = await forbid(other, AclOperationTypes.CREATE, AclResourceTypes.CLUSTER, "kafka-cluster");
  expect(await errorOf(() => admin.createTopic("new", 1))).toContain("Create on new");
  await allow();
});

test("an open transaction does not hide that a topic has records", async () => {
  await admin.createTopic("busy", 1);
  const producer = client.producer({ transactionalId: "open", maxInFlightRequests: 1, retry: { retries: 30 } });
  await producer.connect();
  const transaction = await producer.transaction();
  await transaction.send({ topic: "busy", messages: [{ value: "{}" }] });
  const offsets = await admin.groupOffsets("group", "busy");
  await transaction.abort();
  await producer.disconnect();
  expect(offsets).toMatchObject([{ logStart: 0, logEnd: 1 }]);
});
