import { expect, test } from "bun:test";
import { createClient } from "../../../../src/sdk/client/index.ts";
import { nodeConfig } from "../../../../src/config/node-config.ts";
import type { Task } from "../../../../src/definitions.ts";
import { startNode } from "../../../../src/node/lifecycle/node.ts";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import { resolveTasks } from "../../../../src/tasks/loading/resolve.ts";
import { createLogger } from "../../../../src/util/log.ts";
import { LOCAL } from "../../../support/embedded-cell.ts";
import { adminOf } from "../../../support/foreign-client.ts";
import { startKafkaCluster } from "../../../support/servers/kafka.ts";
import { waitUntil } from "../../../support/servers/processes.ts";

const WAIT_MS = 180_000;
const QUEUES = Array.from({ length: 39 }, (_, at) => `queue-${at}`);
/** Kafka's own defaults. */
const PROPERTIES = {
  "default.replication.factor": "1",
  "min.insync.replicas": "1",
  "broker.session.timeout.ms": "9000",
};

test("on three brokers, 39 queues start with no command in at most 220 partitions, and lose no send when a broker stops", async () => {
  await using cluster = await startKafkaCluster({ brokers: 3, heapMb: 384, properties: PROPERTIES });
  const kafkaBrokers = cluster.brokers.split(",");
  const runs: string[] = [];
  const logged: string[] = [];
  const logger = createLogger({ level: "warn", plain: false, write: (line) => logged.push(line), now: Date.now });
  const small = { initialPartitions: 1, deadTopic: "shop.dead", parkedTopic: "shop.parked" };
  const exported = QUEUES.map((topic) => ({
    ...small,
    topic,
    onUnknown: "park",
    execute: ({ id }: Task<unknown>) => void runs.push(id),
    check: ({ id }: Task<unknown>) => (runs.includes(id) ? "executed" : "not-executed"),
    onFailed() {},
  }));
  const own = { nodeId: "a", singleNode: true, peerListen: LOCAL, httpListen: null };
  const config = nodeConfig({ ...own, kafkaBrokers, coordinator: "kafka" });
  await using stack = new AsyncDisposableStack();
  stack.adopt(await startNode(config, resolveTasks([{ name: "shop", exported }]), { logger }), async (node) => {
    await node.stop();
  });
  expect(logged.join()).not.toMatch(/can lose|does not exist/);

  {
    await using admin = await adminOf({ kafka: cluster.servers[0]! });
    const topics = (await admin.listTopics()).filter((name) => !name.startsWith("__"));
    const partitions = (await admin.fetchTopicMetadata({ topics })).topics.flatMap((topic) => topic.partitions);
    expect(topics).toEqual(expect.arrayContaining(QUEUES));
    expect(partitions.length).toBeLessThanOrEqual(220);
    expect(new Set(partitions.map(({ replicas }) => replicas.length))).toEqual(new Set([3]));
    const log = stack.adopt(openKafkaTaskLog({ brokers: kafkaBrokers, clientId: "test", onWarning() {} }), (it) =>
      it.close(),
    );
    const settings = (await log.admin().describeDurability(["queue-0"])).get("queue-0");
    expect(settings).toMatchObject({
      retentionMs: -1,
      keepsFinishedMs: 604_800_000,
      recordBytesMax: 1_048_588,
      cleanupPolicy: "delete",
    });
  }

  const client = stack.adopt(createClient({ kafkaBrokers, timeoutMs: WAIT_MS }), (it) => it.close());
  const sent: string[] = [];
  const sendToAll = async (round: string, more: { runAt?: number } = {}): Promise<void> => {
    const sends = QUEUES.map((topic) => client.send(topic, {}, { id: `${topic}-${round}`, ...more }));
    sent.push(...(await Promise.all(sends)).map(({ id }) => id));
  };
  await sendToAll("before");
  await Promise.all([sendToAll("during"), cluster.servers[1]!.kill("SIGKILL")]);
  await sendToAll("after");
  await sendToAll("delayed", { runAt: Date.now() + 5_000 });
  await waitUntil(
    () => `all runs, after ${runs.length}`,
    () => runs.length >= sent.length,
    WAIT_MS,
  );
  expect(runs.toSorted()).toEqual(sent.toSorted());
}, 600_000);
