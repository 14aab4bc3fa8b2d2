/** What the Kafka coordinator needs from real brokers: the topic's settings and id, and a way past a lost broker. */
import { expect, test } from "bun:test";
import { ConfigResourceTypes, Kafka, logLevel } from "kafkajs";
import { readCell } from "../../../../src/backends/coordinator/kafka/kafka-coordinator.ts";
import { TestNode } from "../../conformance/coordinator-nodes.ts";
import { type KafkaSpec, openTaskLog } from "../../conformance/coordinator-spec.ts";
import { sharedServers } from "../../../support/cluster-servers.ts";
import { adminOf, createTopics, deleteTopic } from "../../../support/foreign-client.ts";
import { startKafkaCluster } from "../../../support/servers/kafka.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { expectFasterThan } from "../../../support/speed.ts";

const WAIT_MS = 120_000;

function specOn(brokers: string, sessionMs: number): KafkaSpec {
  const cell = `coordinator-${crypto.randomUUID()}.cell`;
  return { kind: "kafka", log: { brokers: brokers.split(",") }, cell, sessionMs, leaseMs: sessionMs / 2 };
}

const failureOf = ({ events }: TestNode): string =>
  events.flatMap((event) => (event.type === "failed" ? event.message : [])).join();

test("K4: a topic with Kafka's default retention is refused, and nothing is written into it", async () => {
  const servers = await sharedServers();
  const spec = specOn(servers.kafka.brokers, 30_000);
  await using admin = await adminOf(servers);
  await createTopics(admin, [{ topic: spec.cell, numPartitions: 2 }]);
  await using node = new TestNode(spec, "a");
  const message = await node.start().then(() => "started", String);
  expect(message).toContain("expected 1 partition, got 2: Kafka cannot remove partitions, so delete the topic");
  expect(message).toContain("expected retention.ms=-1, or at least 2592000000 (30 days), got ");
  expect((await admin.fetchTopicOffsets(spec.cell)).map(({ high }) => high)).toEqual(["0", "0"]);
});

test("K4, K5: a node creates its topic with small segments, and stops when the topic is replaced", async () => {
  const servers = await sharedServers();
  const spec = specOn(servers.kafka.brokers, 6_000);
  const topic = spec.cell;
  await using admin = await adminOf(servers);
  await using node = await TestNode.start(spec, "a");
  const wanted = {
    "cleanup.policy": "delete",
    "retention.ms": "-1",
    "retention.bytes": "67108864",
    "segment.bytes": "67108864",
  };
  const { resources } = await admin.describeConfigs({
    includeSynonyms: false,
    resources: [{ type: ConfigResourceTypes.TOPIC, name: topic, configNames: Object.keys(wanted) }],
  });
  const entries = resources[0]!.configEntries.map(({ configName, configValue }) => [configName, configValue]);
  expect(Object.fromEntries(entries)).toEqual(wanted);

  await deleteTopic({ servers, topic });
  await waitUntil("the end of the session", () => node.sessionStates().includes("lost"), WAIT_MS);
  await waitUntil(
    "the advice",
    () => node.warnings().join().includes("restore it as docs/operate/data-loss.md"),
    WAIT_MS,
  );
  expect(node.warnings().join()).not.toContain("create topic");
  await createTopics(admin, [{ topic, numPartitions: 1 }]);
  await waitUntil("the failure", () => failureOf(node) !== "", WAIT_MS);
  expect(failureOf(node)).toContain(`"uuid":"${node.coordinator.clusterUuid()}"`);
  await using stack = new AsyncDisposableStack();
  const taskLog = stack.adopt(openTaskLog(spec.log), (each) => each.close());
  expect(await readCell({ taskLog, topic, sessionMs: 30_000 })).toBeNull();
});

test("K2: the cell goes on soon after Kafka has replaced a killed or frozen leader of its partition [long]", async () => {
  await using cluster = await startKafkaCluster({ brokers: 3, properties: { "broker.session.timeout.ms": "9000" } });
  const spec = specOn(cluster.brokers, 6_000);
  await using stack = new AsyncDisposableStack();
  const nodes: TestNode[] = [];
  for (const nodeId of ["a", "b", "c"]) nodes.push(stack.use(await TestNode.start(spec, nodeId)));
  const partitionAt = async (brokers: string) => {
    const admin = new Kafka({ brokers: [brokers], logLevel: logLevel.NOTHING }).admin();
    await admin.connect();
    try {
      return (await admin.fetchTopicMetadata({ topics: [spec.cell] })).topics[0]!.partitions[0]!;
    } finally {
      await admin.disconnect();
    }
  };
  let epoch = await nodes[0]!.win();
  // Never a broker that was frozen: for a moment it still says that it leads, with all replicas in sync.
  let witness = cluster.servers[0]!;

  for (const [round, signal] of (["SIGSTOP", "SIGKILL"] as const).entries()) {
    const partition = () => partitionAt(witness.brokers);
    await waitUntil(
      "three replicas in sync",
      async () => (await partition().catch(() => null))?.isr.length === 3,
      WAIT_MS,
    );
    const { leader } = await partition();
    const victim = cluster.servers.find(({ nodeId }) => nodeId === leader)!;
    witness = cluster.servers.find((server) => server !== victim)!;
    await nodes[1]!.coordinator.changePauses((record) => ({ ...record, confirmed: [["b", round]] }));
    const failedAtMs = performance.now();
    await victim.kill(signal);
    try {
      await waitUntil("lost sessions", () => nodes.every(({ coordinator }) => coordinator.remainingMs() <= 0), WAIT_MS);
      const isBack = () => nodes.every((node) => node.sessionStates().at(-1) === "connected");
      await waitUntil("the end of the sessions", () => !isBack(), WAIT_MS);
      await waitUntil("new sessions", isBack, WAIT_MS);
      const next = await nodes[round + 1]!.win();
      const tookMs = Math.round(performance.now() - failedAtMs);
      console.log(`${signal} of the partition's leader: the cell has a new leader after ${tookMs} ms`);
      expectFasterThan(tookMs, 20_000);
      expect((await partitionAt(witness.brokers)).leader).not.toBe(leader);
      expect(next).toBe(++epoch);
      expect((await nodes[2]!.coordinator.readPauses()).confirmed).toEqual([["b", round]]);
    } finally {
      if (signal === "SIGSTOP") await victim.kill("SIGCONT");
    }
  }
  expect(nodes.map(failureOf)).toEqual(["", "", ""]);
}, 900_000);
