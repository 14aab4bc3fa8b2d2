import { expect, test } from "bun:test";
import { AclResourceTypes, Kafka, logLevel } from "kafkajs";
import { DEAD_LETTER_UNREAD } from "../../../../src/node/operations/failed/failure-index.ts";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import { AUTHORIZER, forbidReading } from "../../../support/acls.ts";
import { startKafka } from "../../../support/servers/kafka.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { failures, openFailed } from "./support.ts";
import { DEAD_LETTER_GONE } from "../../../../src/util/stored-texts.ts";

const WAIT_MS = 60_000;

test("on Kafka: a missing ACL is reported, deleted dead letters are gone, and a new .later is read from its start", async () => {
  await using kafka = await startKafka({ properties: AUTHORIZER });
  await using stack = new AsyncDisposableStack();
  const admin = new Kafka({ brokers: [kafka.brokers], logLevel: logLevel.NOTHING }).admin();
  await admin.connect();
  stack.defer(() => admin.disconnect());
  const log = openKafkaTaskLog({ brokers: [kafka.brokers], clientId: "test", onWarning: () => undefined });
  await using cell = await openFailed({}, log);
  const counts = (wanted: Record<string, number>): Promise<unknown> =>
    waitUntil(JSON.stringify(wanted), async () => Bun.deepEquals(await cell.counts(), wanted), WAIT_MS);

  await cell.fail(failures(900));
  const allow = await forbidReading(admin, AclResourceTypes.TOPIC, "orders.dead");
  const probe = log.journal("orders.dead");
  await waitUntil("the refusal", () => probe.read(0, 0).then(() => false, Boolean), WAIT_MS);
  expect(await cell.report()).toMatchObject({
    groups: [{ error: DEAD_LETTER_UNREAD, count: 900 }],
    troubles: [expect.stringContaining("allow this user Read on topic orders.dead")],
  });
  await allow();
  await counts({ "Error: broken": 900 });

  await admin.deleteTopicRecords({ topic: "orders.dead", partitions: [{ partition: 1, offset: "2" }] });
  const { tasks } = await cell.failed.page({ topic: "orders", limit: 9 });
  expect(tasks.filter(({ error }) => error === "").map(({ id }) => id)).toEqual(["order-1", "order-4"]);
  await counts({ "Error: broken": 898, [DEAD_LETTER_GONE]: 2 });

  await admin.deleteTopics({ topics: ["orders.later"] });
  await waitUntil("the deletion", async () => (await log.admin().describeTopic("orders.later")) === null, WAIT_MS);
  await log.admin().createTopic("orders.later", 4);
  await cell.fail(failures(1_000, (i) => ({ id: `new-${i}`, error: "new" })));
  await counts({ "Error: new": 1_000 });
});
