/**
 * The cell's topic is deleted and created again, loses its last records, or gets more partitions. A partition whose
 * offsets now belong to other records stops until an operator acts.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readFileSync, rmSync, truncateSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import { sharedServers } from "../../../support/cluster-servers.ts";
import { addPartitions, createTopicAgain, deleteTopic, foreignCommit } from "../../../support/foreign-client.ts";
import { cutPower, flushed } from "../../../support/power-cut.ts";
import { type KafkaServer, startKafka } from "../../../support/servers/kafka.ts";
import { type LiveCell, type TestNode, withCell } from "../harness/cell.ts";
import type { NewTask } from "../harness/topics.ts";

const SETTING = { nodes: 2, partitions: 2 } as const;

let kafka: KafkaServer;

beforeAll(async () => {
  kafka = await startKafka();
});
afterAll(() => kafka?.stop());

/** Produces the tasks one by one, so that each task is a record batch of its own. */
async function produceNamed(cell: LiveCell, prefix: string, partition: number, count: number): Promise<void> {
  for (let i = 0; i < count; i++) await produceAnyway(cell, { partition, id: `${prefix}-${partition}-${i}` });
}

/** Tries twice: after a change of the topic, Kafka refuses the producer's first record and accepts the next one. */
async function produceAnyway(cell: LiveCell, task: NewTask): Promise<void> {
  await cell.produce([task]).catch(() => cell.produce([task]));
}

const effectsOf = (cell: LiveCell, prefix: string): number =>
  cell.executed().filter((id) => id.startsWith(prefix)).length;

async function untilStopped(
  cell: LiveCell,
  partitions: readonly number[],
  why: string,
  nodes: readonly TestNode[] = cell.alive(),
): Promise<string> {
  let text = "";
  await cell.waitFor(`partitions ${partitions.join()} to stop: ${why}`, async () => {
    const answers = await Promise.all(nodes.map((node) => node.readyz()));
    text = answers.map(({ failing }) => failing["partitions"] ?? "").join("; ");
    return text.includes(why) && partitions.every((partition) => text.includes(`${cell.topic}/${partition}: `));
  });
  return text;
}

/** Does what the alarm tells an operator to do. */
async function beginAgain(cell: LiveCell, offsets: readonly { partition: number; offset: number }[]): Promise<void> {
  await cell.drainCleanly();
  await foreignCommit(cell, offsets);
  await cell.addNodes(2, { options: { dedupEpoch: 1 } });
}

test("a topic is deleted and created again, and its partitions stop until an operator sets their offsets", async () => {
  await withCell(SETTING, async (cell) => {
    for (const partition of [0, 1]) await produceNamed(cell, "old", partition, 5);
    await cell.settled();
    await deleteTopic(cell);
    await createTopicAgain(cell);
    // Produce more records than the old topic had, so that all old offsets exist again.
    for (const partition of [0, 1]) await produceNamed(cell, "new", partition, 9);
    const why = `topic ${cell.topic} was deleted and created again (its id was `;
    const text = await untilStopped(cell, [0, 1], why);
    expect(text).toContain("stop all nodes, set the group's offsets to where to begin (kafka-consumer-groups.sh");
    expect(text).toContain(`--group ${cell.name} --topic ${cell.topic}), and start them with a higher --dedup-epoch`);
    expect(effectsOf(cell, "new")).toBe(0);
    await Promise.all(cell.nodes.map((node) => node.restart()));
    await untilStopped(cell, [0, 1], why);
    expect(effectsOf(cell, "new")).toBe(0);

    await beginAgain(cell, [
      { partition: 0, offset: 0 },
      { partition: 1, offset: 0 },
    ]);
    await cell.settled();
    expect(cell.judgement()).toMatchObject({ executed: 28, executedTwice: 0, lost: 0 });
  });
});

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

test("a log loses its end and is written again: its partition stops, and the other one goes on", async () => {
  const { zookeeper } = await sharedServers();
  await withCell({ ...SETTING, servers: { kafka, zookeeper } }, async (cell) => {
    for (const partition of [0, 1]) await produceNamed(cell, "old", partition, 10);
    await cell.settled();
    // Stop the broker cleanly, and then make its disk look as if the broker had crashed.
    await kafka.kill("SIGTERM");
    rmSync(join(kafka.dataFolder, ".kafka_cleanshutdown"), { force: true });
    await cutLog(cell.topic, 0, 5);
    await kafka.restart();
    const [cut] = await cell.offsets();
    expect([cut?.committed, cut?.logEnd]).toEqual([10, 5]);
    // Offsets 5 to 9 are new records now. A node that did not notice the loss would skip them and go on at offset 10.
    await produceNamed(cell, "new", 0, 7);
    await produceNamed(cell, "more", 1, 5);
    await cell.waitFor("the other partition", () => effectsOf(cell, "more") === 5);
    const text = await untilStopped(cell, [0], "the log lost its end (");
    expect(text).toContain("Restore the log; or, to work on what it holds now, stop all nodes, set the group's offset");
    expect(text).not.toContain(`${cell.topic}/1: `);
    expect(effectsOf(cell, "new")).toBe(0);
    await cell.drainCleanly();
    await cell.restartAll();
    await untilStopped(cell, [0], "offsets up to 10 were read in leader epoch 0");
    expect(effectsOf(cell, "new")).toBe(0);

    await beginAgain(cell, [{ partition: 0, offset: 5 }]);
    await cell.settled();
    expect(cell.judgement()).toMatchObject({ executed: 32, executedTwice: 0, lost: 0 });
  });
});

test("J10: the journal loses its newest records: the nodes write them again, and repeated tasks are dropped", async () => {
  const { zookeeper } = await sharedServers();
  await withCell({ ...SETTING, servers: { kafka, zookeeper } }, async (cell) => {
    await produceNamed(cell, "old", 0, 10);
    await cell.settled();
    await kafka.kill("SIGTERM");
    rmSync(join(kafka.dataFolder, ".kafka_cleanshutdown"), { force: true });
    await cutLog(`${cell.name}.journal`, 0, 1);
    await kafka.restart();
    const again = async (): Promise<void> => {
      await produceNamed(cell, "old", 0, 10);
      await cell.settled();
      expect(effectsOf(cell, "old")).toBe(10);
    };
    await again();
    // Nodes that start now know only what the journal has.
    await cell.drainCleanly();
    await cell.restartAll();
    await again();
  });
});

test("a power cut takes the log's end and the group's offsets: the partition stops, and the other one goes on", async () => {
  const { zookeeper } = await sharedServers();
  await withCell({ ...SETTING, servers: { kafka, zookeeper } }, async (cell) => {
    const named = (prefix: string, partition: number, count: number): Promise<unknown> =>
      cell.produce(Array.from({ length: count }, (_, i) => ({ partition, id: `${prefix}-${i}` })));
    await Promise.all([named("old", 0, 10), named("other", 1, 10)]);
    await cell.settled();
    const disk = await flushed(kafka, [`${cell.topic}-0`]);
    await Promise.all([named("gone", 0, 50), named("kept", 1, 5)]);
    await cell.settled();
    await cell.drainCleanly();
    await cutPower(kafka, disk);
    await produceAnyway(cell, { partition: 0, id: "new-first" });
    await Promise.all([named("new", 0, 59), named("more", 1, 5)]);
    expect((await cell.offsets()).map(({ committed, logEnd }) => [committed, logEnd])).toEqual([
      [10, 70],
      [10, 20],
    ]);

    await Promise.all(cell.nodes.map((node) => node.restart()));
    const isDone = async () => (await cell.offsets())[1]?.committed === 20 && !(await cell.hasDivertedTasks());
    await cell.waitFor("the other partition", isDone);
    const why = "this cell has read offsets up to 60, and the record at 10 was written after that";
    const text = await untilStopped(cell, [0], `the log lost its end (${why})`);
    expect(text).toContain(
      "set the group's offset in this partition to 10, and start them with a higher --dedup-epoch",
    );
    expect(text).not.toContain(`${cell.topic}/1: `);
    expect((await cell.offsets())[0]?.committed).toBe(10);
    expect([effectsOf(cell, "new"), effectsOf(cell, "more")]).toEqual([0, 5]);
    expect(cell.judgement()).toMatchObject({ executed: 80, executedTwice: 0 });
    expect(cell.counter("parked")).toBe(0);
  });
});

test("a node reaches another Kafka cluster that has a topic of the same name, and does nothing", async () => {
  await withCell(SETTING, async (cell) => {
    for (const partition of [0, 1]) await produceNamed(cell, "old", partition, 5);
    await cell.settled();
    const elsewhere = openKafkaTaskLog({ brokers: [kafka.brokers], clientId: "other", onWarning: () => undefined });
    try {
      await elsewhere.admin().createTopic(cell.topic, 2);
      const task = (i: number) => ({ partition: i % 2, value: "{}", headers: { "task-id": `x${i}` } });
      await elsewhere.producer().send(
        cell.topic,
        Array.from({ length: 9 }, (_, i) => task(i)),
      );
    } finally {
      await elsewhere.close();
    }
    const own = [...cell.nodes];
    const lost = await cell.startNode({ identity: { kafkaBrokers: kafka.brokers } });
    await untilStopped(cell, [0], "or is this another Kafka cluster?", [lost]);
    for (const partition of [0, 1]) await produceNamed(cell, "more", partition, 5);
    await cell.waitFor("the cell's work", () => effectsOf(cell, "more") === 10);
    await lost.kill();
    await cell.ready(own);
    await cell.settled();
    expect(cell.judgement()).toMatchObject({ executed: 20, executedTwice: 0, lost: 0 });
    expect(cell.judgement().starts).toBe(20);
  });
});

test("partitions are added to a cell that began at the end of the log, and they are read from their beginning", async () => {
  await withCell({ ...SETTING, options: { startAt: "latest" } }, async (cell) => {
    for (const partition of [0, 1]) await produceNamed(cell, "before", partition, 5);
    await cell.produce([{ partition: 0, id: "running", work: { gate: "end" } }]);
    await cell.waitFor("its run", () => cell.starts("running").length === 1);
    await addPartitions(cell, 5);
    await cell.waitFor("the new partitions to have leaders", async () => (await cell.offsets()).length === 5);
    for (const partition of [2, 3, 4]) await produceNamed(cell, "added", partition, 5);
    await cell.waitFor("the tasks in them", () => effectsOf(cell, "added") === 15);
    expect(cell.starts("running").length).toBe(1);
    cell.openGate("end");
    await cell.settled();
    expect(cell.judgement()).toMatchObject({ executed: 26, executedTwice: 0, lost: 0 });
    expect(cell.checks()).toEqual([]);
    const owners = await Promise.all([0, 1, 2, 3, 4].map((partition) => cell.owner(partition)));
    expect(new Set(owners).size).toBe(2);
  });
});

test("a topic with an order raises its alarm when a task keeps its key, and when it gains partitions", async () => {
  const setting = { ...SETTING, tasks: { order: "key" } } as const;
  await withCell(
    { ...setting, options: { uncommittedSpanMax: 100, claimBatchMax: 50, concurrency: 10, handlerTimeoutMs: 200_000 } },
    async (cell) => {
      const logged = (text: string) => () => cell.logLines().some((line) => line.includes(text));
      const others = Array.from({ length: 60 }, (_, i) => ({ partition: 0, id: `other-${i}`, key: "b" }));
      const next = { partition: 0, id: "next", key: "a" };
      await cell.produce([{ partition: 0, id: "first", key: "a", work: { gate: "end" } }, next, ...others]);
      await cell.waitFor("the other key", () => effectsOf(cell, "other") === 60);
      await cell.waitFor("the alarm about the task", logged("first has kept its key"), 120_000);
      await addPartitions(cell, 3);
      await cell.waitFor("the alarm about the partition", logged("has gained partition 2, so producers move keys"));
      await produceAnyway(cell, { partition: 2, id: "added-0", key: "c" });
      await cell.waitFor("the task in the new partition", () => effectsOf(cell, "added") === 1);
      expect(cell.executed()).not.toContain("next");
      cell.openGate("end");
      await cell.settled();
      expect(cell.judgement()).toMatchObject({ executed: 63, executedTwice: 0, lost: 0 });
    },
  );
});
