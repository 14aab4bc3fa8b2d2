/** The steps of "Moving to another Kafka cluster" in docs/operate/changes.md, with tasks that have no id of their own. */
import { expect, test } from "bun:test";
import { EmbeddedCell, tasksOf } from "../../../support/embedded-cell.ts";
import { adminOf, createTaskTopics, createTopics } from "../../../support/foreign-client.ts";
import { type KafkaServer, startKafka } from "../../../support/servers/kafka.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { startZooKeeper } from "../../../support/servers/zookeeper.ts";
import { type PositionedMessage, readRecords, writeRecords } from "../outside/copy-records.ts";

const EACH = 100;
/** The retention has deleted this many records, so their mirror has other offsets. */
const EXPIRED = 77;

test.each(["zookeeper", "kafka"] as const)(
  "a cell with %s moves, and repeats and skips no task",
  async (coordinator) => {
    await using former = await startKafka();
    await using next = await startKafka();
    await using zookeeper = coordinator === "zookeeper" ? await startZooKeeper() : null;
    await using here = await EmbeddedCell.open();
    const ran: unknown[] = [];
    const work = async (kafka: KafkaServer, from: number, startAt: "earliest" | "committed"): Promise<void> => {
      const tasks = tasksOf({ startAt, execute: ({ payload }) => ran.push(payload) });
      const node = await here.start(tasks, {
        coordinator,
        kafkaBrokers: [kafka.brokers],
        zookeeper: zookeeper?.address ?? "",
        drainTimeoutMs: 30_000,
      });
      const records = Array.from({ length: EACH }, (_, index) => ({ value: Buffer.from(String(from + index)) }));
      await writeRecords(kafka, "orders", records as PositionedMessage[], false);
      await waitUntil("the last task", () => ran.includes(from + EACH - 1), 90_000);
      await node.stop();
    };
    await using formerAdmin = await adminOf({ kafka: former });
    await createTaskTopics(formerAdmin, [{ topic: "orders", numPartitions: 1 }]);
    await work(former, 0, "earliest");

    await using admin = await adminOf({ kafka: next });
    for (const topic of coordinator === "kafka" ? ["orders"] : ["orders", "vouch.journal"]) {
      await (topic === "orders" ? createTaskTopics : createTopics)(admin, [{ topic, numPartitions: 1 }]);
      await writeRecords(next, topic, (await readRecords(former, topic)).slice(topic === "orders" ? EXPIRED : 0), true);
    }
    await admin.setOffsets({ groupId: "vouch", topic: "orders", partitions: await admin.fetchTopicOffsets("orders") });
    await work(next, EACH, coordinator === "kafka" ? "committed" : "earliest");
    expect([ran.length, new Set(ran).size]).toEqual([2 * EACH, 2 * EACH]);
  },
);
