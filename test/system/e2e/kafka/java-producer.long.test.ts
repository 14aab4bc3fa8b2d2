/** The nodes must run exactly the tasks that Kafka's own Java consumer sees. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { judge } from "../../../../src/cli/demo/proof.ts";
import { type ClusterServers, startServers, TICK_MS } from "../../../support/cluster-servers.ts";
import { configure } from "../../../support/foreign-client.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { type LiveCell, withCell } from "../harness/cell.ts";
import { javaClient, type SeenRecord } from "../outside/java-client.ts";

let servers: ClusterServers;
beforeAll(async () => {
  const properties = {
    // With these times Kafka ends open transactions and compacts topics while a test waits.
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "500",
    "log.cleaner.backoff.ms": "200",
    "log.initial.task.delay.ms": "100",
  };
  servers = await startServers(TICK_MS, { properties });
});
afterAll(async () => {
  await Promise.all([servers.kafka.stop(), servers.zookeeper.stop()]);
});

const SETTING = { nodes: 0, partitions: 4 };

const client = (...steps: readonly string[][]): Promise<readonly SeenRecord[]> =>
  javaClient(servers.kafka.brokers, ...steps);

async function expectExactly(cell: LiveCell, seen: readonly SeenRecord[]): Promise<void> {
  await cell.settled();
  const ids = seen.map(({ id }) => id);
  expect(ids.length).toBeGreaterThan(0);
  const once = { tasks: ids.length, executed: ids.length, executedTwice: 0, lost: 0, foreign: 0, withoutStart: 0 };
  expect(judge(cell.effects(), ids)).toMatchObject(once);
  expect(cell.alive().length).toBe(2);
  for (const { committed, logEnd } of await cell.offsets()) expect(committed).toBe(logEnd);
  expect(cell.counter("parked")).toBe(0);
}

test("R14: records of aborted transactions never run, and the committed offsets go past them", async () => {
  await withCell({ ...SETTING, servers }, async (cell) => {
    const { topic } = cell;
    await client(["transactions", topic, "zstd", "30", "before-"], ["transactions", topic, "lz4", "30", "then-"]);
    await cell.addNodes(2);
    await client(
      ["transactions", topic, "none", "10", "running-"],
      ["open", topic, "open-"],
      ["records", topic, "none", "40", "behind-"],
    );
    const ends = (await cell.offsets()).map(({ logEnd }) => logEnd);
    await waitUntil(
      "the broker's end of the open transaction",
      async () => (await cell.offsets()).every(({ logEnd }, partition) => logEnd > ends[partition]!),
      20_000,
      100,
    );
    const seen = await client(["read", topic]);
    expect(seen.filter(({ id }) => id.startsWith("aborted-"))).toEqual([]);
    expect(seen.length).toBe(70 * 4 + 70 + 40);
    await expectExactly(cell, seen);
    expect(cell.effects().filter(({ taskId }) => taskId.startsWith("aborted-"))).toEqual([]);
  });
});

test("R14: a topic is compacted: the remaining tasks run, and the committed offsets cross the gaps", async () => {
  await withCell({ ...SETTING, servers }, async (cell) => {
    const { topic } = cell;
    await configure(servers, topic, {
      "cleanup.policy": "compact",
      "min.cleanable.dirty.ratio": "0.01",
      "segment.ms": "200",
      "max.compaction.lag.ms": "200",
      "min.compaction.lag.ms": "0",
    });
    const keyed = (count: number, prefix: string): string[] => ["keyed", topic, String(count), "120", prefix];
    await client(keyed(3_000, "first-"));
    await waitUntil(
      "the removal of most of each partition",
      async () => {
        // Kafka compacts a segment only after another record has arrived, so keep producing.
        const seen = await client(keyed(40, `next${Date.now()}-`), ["read", topic]);
        return (await cell.offsets()).every(({ partition, logEnd }) => {
          return seen.filter((each) => each.partition === partition).length < logEnd / 3;
        });
      },
      60_000,
      300,
    );
    // Stop the compaction, so that the nodes see the same records as the Java client.
    await configure(servers, topic, { "cleanup.policy": "delete", "retention.ms": "-1" });
    const left = await client(["read", topic]);
    await cell.addNodes(2);
    await expectExactly(cell, left);
  });
});
