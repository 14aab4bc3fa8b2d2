/** A broker as companies configure it, with Java clients beside Vouch. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { CompressionTypes, Kafka, logLevel, Partitioners } from "kafkajs";
import { type ClusterServers, startServers, TICK_MS } from "../../../support/cluster-servers.ts";
import { groupMembers } from "../../../support/foreign-client.ts";
import { withCell } from "../harness/cell.ts";
import { javaClient, startJavaProgram } from "../outside/java-client.ts";
import { expectSameAsJava, QUICK_CLEANER } from "../outside/random-log.ts";

const HOUR_MS = 3_600_000;

let servers: ClusterServers;
beforeAll(async () => {
  const properties = {
    ...QUICK_CLEANER,
    "log.message.timestamp.before.max.ms": `${HOUR_MS}`,
    "quota.window.num": "4",
    "group.consumer.session.timeout.ms": "6000",
    "group.consumer.min.session.timeout.ms": "6000",
    "group.consumer.heartbeat.interval.ms": "500",
    "group.consumer.min.heartbeat.interval.ms": "500",
  };
  servers = await startServers(TICK_MS, { properties });
});
afterAll(() => Promise.all([servers.kafka.stop(), servers.zookeeper.stop()]));

test("on a random log with transactions, compaction and every codec, Vouch reads what the Java consumer reads [long]", () =>
  expectSameAsJava(servers.kafka.brokers, 1, 150));

test.concurrent(
  "a delayed task grows older than the broker accepts: it runs, and its requeued record keeps the old time [long]",
  async () => {
    await withCell(
      { servers, nodes: 1, partitions: 1, options: { singleNode: true, retryInPlaceMs: 1_000 } },
      async (cell) => {
        const timestampMs = Date.now() - HOUR_MS + 10_000;
        const headers = { "run-at": String(Date.now() + 14_000) };
        await cell.produce([{ partition: 0, id: "old", timestampMs, headers }]);
        await cell.waitFor("the task", () => cell.executed().length > 0, 90_000);
        expect(cell.executed()).toEqual(["old"]);
        expect(cell.output()).not.toContain("must wait");

        const copies = (await cell.readSideTopic("later")).filter(({ value }) => value !== null);
        expect(copies.at(-1)!.headers["vouch-timestamp"]).toBe(String(timestampMs));
        expect(copies.at(-1)!.timestampMs).toBeGreaterThan(timestampMs + HOUR_MS);
      },
    );
  },
);

test.concurrent(
  "a node reaches its fetch quota: it waits, its status names the quota, and all tasks run [long]",
  async () => {
    await javaClient(servers.kafka.brokers, ["quota", "vouch-limited", "102400"]);
    await withCell({ servers, nodes: 0, partitions: 2 }, async (cell) => {
      const value = JSON.stringify({ filler: "x".repeat(2_000) });
      const ids = Array.from({ length: 400 }, (_, index) => `task-${index}`);
      for (let from = 0; from < ids.length; from += 10)
        await cell.produce(ids.slice(from, from + 10).map((id, index) => ({ partition: index % 2, id, value })));
      const node = await cell.addNode({ options: { singleNode: true }, identity: { nodeId: "limited" } });
      const alarms = new Set<string>();
      const isDone = async (): Promise<boolean> => {
        for (const { message } of (await node.status())?.raised ?? []) alarms.add(message);
        return cell.executed().length >= ids.length;
      };
      await cell.waitFor("every task", isDone, 150_000);
      expect(cell.executed().toSorted()).toEqual(ids.toSorted());
      expect([...alarms].filter((alarm) => /quota|journal|later/.test(alarm))).toEqual([
        "Kafka makes this node wait: client vouch-limited has reached its quota (consumer_byte_rate or request_percentage)",
      ]);
      expect(cell.output()).not.toMatch(/"alarm":"(journal|later)"|cannot be read|must wait/);
    });
  },
);

test.concurrent(
  "a program with group.protocol=consumer and a cell never share a group, whichever came first [long]",
  async () => {
    await withCell({ servers, nodes: 0, partitions: 2, options: { singleNode: true } }, async (cell) => {
      const startOther = () => startJavaProgram("JavaClient", [servers.kafka.brokers, "member", cell.topic, cell.name]);
      await using first = await startOther();
      await first.waitForOutput(/assigned/, 90_000);
      await cell.produceMany("task", 2);
      const node = await cell.startNode();
      await cell.waitFor("the refusal", () =>
        node.log().includes("another program uses the group with group.protocol=consumer"),
      );
      expect(cell.effects()).toEqual([]);

      await first.stop();
      await cell.waitFor("both tasks", () => cell.executed().length === 2, 90_000);
      await using second = await startOther();
      await second.waitForOutput(/Exception|assigned/, 90_000);
      expect(second.output()).toContain("Cannot upgrade");
      expect(await groupMembers(cell)).toEqual({ state: "Stable", members: 1 });
    });
  },
);

test.concurrent("a compressed backlog takes about --record-bytes-max, and each task runs once [long]", async () => {
  const partitions = 8;
  const each = 30;
  const recordBytesMax = 4 * 2 ** 20;
  await withCell({ servers, nodes: 0, partitions }, async (cell) => {
    const value = JSON.stringify({ ms: 100, filler: "x".repeat(100_000) });
    const ids = Array.from({ length: partitions * each }, (_, index) => `task-${index}`);
    const messages = ids.map((id, index) => ({ partition: index % partitions, headers: { "task-id": id }, value }));
    const kafka = new Kafka({ brokers: [servers.kafka.brokers], logLevel: logLevel.NOTHING, retry: { retries: 10 } });
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
    await producer.connect();
    await producer.send({ topic: cell.topic, compression: CompressionTypes.GZIP, messages });
    await producer.disconnect();
    const node = await cell.addNode({ options: { singleNode: true, recordBytesMax } });
    let held = 0;
    const isDone = async (): Promise<boolean> => {
      held = Math.max(held, (await node.status())?.records.bytes ?? 0);
      return cell.executed().length >= ids.length;
    };
    await cell.waitFor("all tasks", isDone, 120_000);
    expect(cell.executed().toSorted()).toEqual(ids.toSorted());
    expect(held).toBeLessThan(1.25 * recordBytesMax + partitions * value.length);
  });
});
