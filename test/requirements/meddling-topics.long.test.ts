/**
 * The cell's topic is deleted and created again, loses its last records, or gets more partitions. A partition whose
 * offsets now belong to other records stops until a person acts.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readFileSync, rmSync, truncateSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { openKafkaTaskLog } from "../../src/task-log/kafka/index.ts";
import { type Cluster, type NewTask, type TestNode, withCluster } from "../support/cluster.ts";
import { sharedServers } from "../support/cluster-servers.ts";
import { addPartitions, createTopicAgain, deleteTopic, foreignCommit } from "../support/foreign-client.ts";
import { cutPower, flushed } from "../support/power-cut.ts";
import { type KafkaServer, startKafka } from "../support/servers/kafka.ts";

const SETTING = { nodes: 2, partitions: 2 } as const;

let kafka: KafkaServer;

beforeAll(async () => {
  kafka = await startKafka();
}, 240_000);
afterAll(() => kafka?.stop(), 30_000);

/** Produces the tasks one by one, so that each task is a record batch of its own. */
async function produceNamed(cluster: Cluster, prefix: string, partition: number, count: number): Promise<void> {
  for (let i = 0; i < count; i++) await produceAnyway(cluster, { partition, id: `${prefix}-${partition}-${i}` });
}

/** Tries twice: after a change of the topic, Kafka refuses the producer's first record and accepts the next one. */
async function produceAnyway(cluster: Cluster, task: NewTask): Promise<void> {
  await cluster.produce([task]).catch(() => cluster.produce([task]));
}

const effectsOf = (cluster: Cluster, prefix: string): number =>
  cluster.effects().filter(({ kind, taskId }) => kind === "effect" && taskId.startsWith(prefix)).length;

async function untilStopped(
  cluster: Cluster,
  partitions: readonly number[],
  why: string,
  nodes: readonly TestNode[] = cluster.alive(),
): Promise<string> {
  let text = "";
  await cluster.waitFor(`partitions ${partitions.join()} to stop: ${why}`, async () => {
    const answers = await Promise.all(nodes.map((node) => node.readyz()));
    text = answers.map(({ failing }) => failing["partitions"] ?? "").join("; ");
    return text.includes(why) && partitions.every((partition) => text.includes(`${cluster.topic}/${partition}: `));
  });
  return text;
}

/** Does what the alarm tells a person to do. */
async function beginAgain(cluster: Cluster, offsets: readonly { partition: number; offset: number }[]): Promise<void> {
  await cluster.drainAll();
  await foreignCommit(cluster, offsets);
  await cluster.addNodes(2, { options: { dedupEpoch: 1 } });
}

test("E18: a topic is deleted and created again, and its partitions stop until a person sets their offsets", async () => {
  await withCluster(SETTING, async (cluster) => {
    for (const partition of [0, 1]) await produceNamed(cluster, "old", partition, 5);
    await cluster.settled();
    await deleteTopic(cluster);
    await createTopicAgain(cluster);
    // Produce more records than the old topic had, so that all old offsets exist again.
    for (const partition of [0, 1]) await produceNamed(cluster, "new", partition, 9);
    const why = `topic ${cluster.topic} was deleted and created again (its id was `;
    const text = await untilStopped(cluster, [0, 1], why);
    expect(text).toContain("stop all nodes, set the group's offsets to where to begin (kafka-consumer-groups.sh");
    expect(text).toContain(
      `--group ${cluster.group} --topic ${cluster.topic}), and start them with a higher --dedup-epoch`,
    );
    expect(effectsOf(cluster, "new")).toBe(0);
    await Promise.all(cluster.nodes.map((node) => node.restart()));
    await untilStopped(cluster, [0, 1], why);
    expect(effectsOf(cluster, "new")).toBe(0);

    await beginAgain(cluster, [
      { partition: 0, offset: 0 },
      { partition: 1, offset: 0 },
    ]);
    await cluster.settled();
    expect(cluster.judgement()).toMatchObject({ executed: 28, executedTwice: 0, lost: 0 });
  });
}, 240_000);

/** Leaves only the first `batches` record batches of a partition, as if the disk had lost the rest. */
async function cutLog(topic: string, partition: number, batches: number): Promise<void> {
  const folder = join(kafka.dataFolder, `${topic}-${partition}`);
  const segment = join(folder, "00000000000000000000.log");
  const bytes = readFileSync(segment);
  let at = 0;
  for (let i = 0; i < batches; i++) at += 12 + bytes.readInt32BE(at + 8);
  truncateSync(segment, at);
  for (const name of await readdir(folder)) {
    if (/\.(index|timeindex|snapshot)$/.test(name)) rmSync(join(folder, name));
  }
}

test("E18: a log loses its end and is written again: its partition stops, and the other one goes on", async () => {
  const { zookeeper } = await sharedServers();
  await withCluster({ ...SETTING, servers: { kafka, zookeeper } }, async (cluster) => {
    for (const partition of [0, 1]) await produceNamed(cluster, "old", partition, 10);
    await cluster.settled();
    // Stop the broker cleanly, and then make its disk look as if the broker had crashed.
    await kafka.kill("SIGTERM");
    rmSync(join(kafka.dataFolder, ".kafka_cleanshutdown"), { force: true });
    await cutLog(cluster.topic, 0, 5);
    await kafka.restart();
    const [cut] = await cluster.offsets();
    expect([cut?.committed, cut?.logEnd]).toEqual([10, 5]);
    // Offsets 5 to 9 are new records now. A node that did not notice the loss would skip them and go on at offset 10.
    await produceNamed(cluster, "new", 0, 7);
    await produceNamed(cluster, "more", 1, 5);
    await cluster.waitFor("the other partition", () => effectsOf(cluster, "more") === 5);
    const text = await untilStopped(cluster, [0], "the log lost its end (");
    expect(text).toContain("Restore the log; or, to work on what it holds now, stop all nodes, set the group's offset");
    expect(text).not.toContain(`${cluster.topic}/1: `);
    expect(effectsOf(cluster, "new")).toBe(0);
    await cluster.drainAll();
    await Promise.all(cluster.nodes.map((node) => node.restart()));
    await untilStopped(cluster, [0], "offsets up to 10 were read in leader epoch 0");
    expect(effectsOf(cluster, "new")).toBe(0);

    await beginAgain(cluster, [{ partition: 0, offset: 5 }]);
    await cluster.settled();
    expect(cluster.judgement()).toMatchObject({ executed: 32, executedTwice: 0, lost: 0 });
  });
}, 240_000);

test("J10: the journal loses its newest records: the nodes write them again, and repeated tasks are dropped", async () => {
  const { zookeeper } = await sharedServers();
  await withCluster({ ...SETTING, servers: { kafka, zookeeper } }, async (cluster) => {
    await produceNamed(cluster, "old", 0, 10);
    await cluster.settled();
    await kafka.kill("SIGTERM");
    rmSync(join(kafka.dataFolder, ".kafka_cleanshutdown"), { force: true });
    await cutLog(`${cluster.group}.journal`, 0, 1);
    await kafka.restart();
    const again = async (): Promise<void> => {
      await produceNamed(cluster, "old", 0, 10);
      await cluster.settled();
      expect(effectsOf(cluster, "old")).toBe(10);
    };
    await again();
    // Nodes that start now know only what the journal has.
    await cluster.drainAll();
    await Promise.all(cluster.nodes.map((node) => node.restart()));
    await again();
  });
}, 240_000);

test("E18: a power cut takes the log's end and the group's offsets: the partition stops, and the other one goes on", async () => {
  const { zookeeper } = await sharedServers();
  await withCluster({ ...SETTING, servers: { kafka, zookeeper } }, async (cluster) => {
    const named = (prefix: string, partition: number, count: number): Promise<unknown> =>
      cluster.produce(Array.from({ length: count }, (_, i) => ({ partition, id: `${prefix}-${i}` })));
    await Promise.all([named("old", 0, 10), named("other", 1, 10)]);
    await cluster.settled();
    const disk = await flushed(kafka, [`${cluster.topic}-0`]);
    await Promise.all([named("gone", 0, 50), named("kept", 1, 5)]);
    await cluster.settled();
    await cluster.drainAll();
    await cutPower(kafka, disk);
    await produceAnyway(cluster, { partition: 0, id: "new-first" });
    await Promise.all([named("new", 0, 59), named("more", 1, 5)]);
    expect((await cluster.offsets()).map(({ committed, logEnd }) => [committed, logEnd])).toEqual([
      [10, 70],
      [10, 20],
    ]);

    await Promise.all(cluster.nodes.map((node) => node.restart()));
    await cluster.waitFor("the other partition", async () => (await cluster.offsets())[1]?.committed === 20);
    const why = "this cell has read offsets up to 60, and the record at 10 was written after that";
    const text = await untilStopped(cluster, [0], `the log lost its end (${why})`);
    expect(text).toContain(
      "set the group's offset in this partition to 10, and start them with a higher --dedup-epoch",
    );
    expect(text).not.toContain(`${cluster.topic}/1: `);
    expect((await cluster.offsets())[0]?.committed).toBe(10);
    expect([effectsOf(cluster, "new"), effectsOf(cluster, "more")]).toEqual([0, 5]);
    expect(cluster.judgement()).toMatchObject({ executed: 80, executedTwice: 0 });
    expect(cluster.counter("parked")).toBe(0);
  });
}, 240_000);

test("E18: a node reaches another Kafka cluster that has a topic of the same name, and does nothing", async () => {
  await withCluster(SETTING, async (cluster) => {
    for (const partition of [0, 1]) await produceNamed(cluster, "old", partition, 5);
    await cluster.settled();
    const elsewhere = openKafkaTaskLog({ brokers: [kafka.brokers], clientId: "other", onWarning: () => undefined });
    try {
      await elsewhere.admin().createTopic(cluster.topic, 2);
      const task = (i: number) => ({ partition: i % 2, value: "{}", headers: { "task-id": `x${i}` } });
      await elsewhere.producer().send(
        cluster.topic,
        Array.from({ length: 9 }, (_, i) => task(i)),
      );
    } finally {
      await elsewhere.close();
    }
    const cell = [...cluster.nodes];
    const lost = await cluster.addNode({ identity: { kafkaBrokers: kafka.brokers }, waitUntilReady: false });
    await untilStopped(cluster, [0], "or is this another Kafka cluster?", [lost]);
    for (const partition of [0, 1]) await produceNamed(cluster, "more", partition, 5);
    await cluster.waitFor("the cell's work", () => effectsOf(cluster, "more") === 10);
    await lost.kill();
    await cluster.ready(cell);
    await cluster.settled();
    expect(cluster.judgement()).toMatchObject({ executed: 20, executedTwice: 0, lost: 0 });
    expect(cluster.judgement().starts).toBe(20);
  });
}, 240_000);

test("E15: partitions are added to a cell that began at the end of the log, and they are read from their beginning", async () => {
  await withCluster({ ...SETTING, options: { startAt: "latest" } }, async (cluster) => {
    for (const partition of [0, 1]) await produceNamed(cluster, "before", partition, 5);
    await cluster.produce([{ partition: 0, id: "running", work: { gate: "end" } }]);
    await cluster.waitFor("its run", () => cluster.starts("running").length === 1);
    await addPartitions(cluster, 5);
    await cluster.waitFor("the new partitions to have leaders", async () => (await cluster.offsets()).length === 5);
    for (const partition of [2, 3, 4]) await produceNamed(cluster, "added", partition, 5);
    await cluster.waitFor("the tasks in them", () => effectsOf(cluster, "added") === 15);
    expect(cluster.starts("running").length).toBe(1);
    cluster.openGate("end");
    await cluster.settled();
    expect(cluster.judgement()).toMatchObject({ executed: 26, executedTwice: 0, lost: 0 });
    expect(cluster.checks()).toEqual([]);
    const owners = await Promise.all([0, 1, 2, 3, 4].map((partition) => cluster.owner(partition)));
    expect(new Set(owners).size).toBe(2);
  });
}, 240_000);
