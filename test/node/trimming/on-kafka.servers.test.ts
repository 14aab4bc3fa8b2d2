/** A real node trims on a real Kafka. `on-kafka.long.test.ts` has the cases in which a retention would lose tasks. */
import { expect, test } from "bun:test";
import { markedTopicSettings } from "../../../src/backends/task-log/keeping-time.ts";
import { sharedServers } from "../../support/cluster-servers.ts";
import { adminOf, createTopics } from "../../support/foreign-client.ts";
import { KafkaTopic, untilAlarm } from "./kafka-cell.ts";

const HOUR_MS = 3_600_000;

test("the leader deletes what has run, but no task that waits, and no record that is young", async () => {
  const servers = await sharedServers();
  await using cell = new KafkaTopic(servers.kafka, "trimmed");
  await using other = await adminOf(servers);
  const configEntries = Object.entries(markedTopicSettings(2_000)).map(([name, value]) => ({
    name,
    value: `${value}`,
  }));
  await createTopics(other, [{ topic: cell.topic, numPartitions: 1, configEntries }]);
  await cell.send(30, { timestampMs: Date.now() - HOUR_MS });
  await cell.send(10, { timestampMs: Date.now() + HOUR_MS / 2 });
  const unblocked = Promise.withResolvers<void>();
  const node = await cell.start({ execute: ({ offset }) => (offset === 10 ? unblocked.promise : undefined) });
  await cell.untilStart(10);
  await untilAlarm(node, `group ${cell.topic} has not finished offset 10 of partition 0`);
  expect(await cell.offsets()).toMatchObject({ logStart: 10, logEnd: 40 });
  unblocked.resolve();
  await cell.untilStart(30);
  expect(await cell.offsets()).toMatchObject({ logStart: 30, committed: 40 });
});
