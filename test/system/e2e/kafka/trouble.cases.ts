import { AclResourceTypes } from "kafkajs";
import { adminOf, createTaskTopics, deleteRecordsBelow } from "../../../support/foreign-client.ts";
import { flushed } from "../../../support/power-cut.ts";
import { AUTHORIZER, forbidReading } from "../../../support/acls.ts";
import { defineCase } from "../harness/case.ts";
import { expectAllDone } from "../harness/expectations.ts";
import { addBrokers, lacksLeader } from "../outside/more-brokers.ts";
import { openTransaction } from "../outside/transaction.ts";

const WAIT_MS = 60_000;

/** After the power cut, new records get the offsets of lost records. The cell must still run the new ones. */
defineCase({
  name: "power-cut",
  title: "a power cut of the broker: the log and the group's offsets lose their end",
  full: { kept: 100, lost: 5_000, written: 6_000 },
  small: { kept: 10, lost: 50, written: 60 },
  async run(world, { kept, lost, written }) {
    const servers = await world.ownServers();
    const cell = await world.cell({ partitions: 1, servers });
    await cell.load(kept);
    await cell.start(3);
    await cell.committed();
    const disk = await flushed(servers.kafka, [`${cell.topic}-0`]);
    await cell.load(lost);
    await cell.committed();
    await cell.watermarksWritten();
    await cell.cutPower(disk);
    await cell.load(written);
    world.did(`1 partition, ${kept + lost} tasks done; a power cut loses the last ${lost}; ${written} new tasks`);

    const isOver = async (): Promise<boolean> => cell.alarms().length > 0 || (await cell.progress()).lag === 0;
    await cell.secondsUntil(isOver, WAIT_MS);
    const [offset] = await cell.offsets();
    const committed = Math.max(0, (offset?.committed ?? 0) - kept);
    const done = cell.record.effects.size - kept - lost;
    world.expectEqual("new tasks taken for committed", Math.max(0, committed - done), 0);
    world.expectAtLeast("alarms about the partition", cell.alarms().length, 1);
  },
});

/** While one topic cannot be read, the tasks of the other topic must still run. */
defineCase({
  name: "unreadable-after-crash",
  title: "all nodes are lost, and then one topic cannot be read",
  full: { tasks: 20_000, handlerMs: 20, limitMs: 60_000 },
  small: { tasks: 600, handlerMs: 100, limitMs: 30_000 },
  async run(world, { tasks, handlerMs, limitMs }) {
    const servers = await world.ownServers({ properties: AUTHORIZER });
    // With few handlers, tasks are left when the nodes are killed.
    const options = { concurrency: 10 };
    const cell = await world.cell({ servers, topics: ["free", "unread"], tasks: { check: "truth" }, options });
    const [free, unread] = cell.topics as [string, string];
    await using admin = await adminOf(servers);
    for (const topic of cell.topics) await cell.load(tasks, () => ({ ms: handlerMs }), topic);
    await cell.start(3);
    await cell.started(tasks / 4);
    const running = await cell.killAll();
    world.did(`2 topics of ${tasks} tasks; kill -9 of 3 nodes with ${running} handlers; then one topic cannot be read`);

    const allow = await forbidReading(admin, AclResourceTypes.TOPIC, unread);
    await cell.restartAll();
    await cell.waitFor("all tasks of the other topic", () => cell.effectsIn(free) >= tasks, limitMs + 10 * tasks);
    world.expectAtLeast("partitions that a status names", new Set(await cell.unreadable()).size, 1);
    await allow();
    await expectAllDone(world, cell);
  },
});

defineCase({
  name: "broker-away",
  title: "one of three brokers is away, and a node joins",
  full: { tasks: 20_000, handlerMs: 10 },
  small: { tasks: 600, handlerMs: 10 },
  async run(world, { tasks, handlerMs }) {
    const servers = await world.ownServers();
    await using brokers = await addBrokers(servers.kafka, 2);
    const { admin, other } = brokers;
    // With one replica, the partitions of the killed broker have no leader.
    await createTaskTopics(admin, [{ topic: "orders", numPartitions: 8, replicationFactor: 1 }]);
    const cell = await world.cell({ servers, topics: ["orders"], plainTopicNames: true, partitions: 8 });
    await cell.load(tasks, () => ({ ms: handlerMs }));
    const { topics } = await admin.fetchTopicMetadata({ topics: [cell.topic] });
    const led = topics[0]!.partitions.filter(({ leader }) => leader === 2);
    const expected = led
      .map(({ partitionId }) => `${cell.topic}/${partitionId}`)
      .sort()
      .join(" ");
    const away = led.length;
    await other.kill("SIGKILL");
    // Until Kafka misses the broker, it gives it partitions of the topics that the nodes create, such as `.later`.
    await cell.waitFor("Kafka to miss the broker", () => lacksLeader(servers.kafka, cell.topic), WAIT_MS);
    world.did(`${tasks} tasks in 8 partitions; the broker of ${away} of them is killed; 2 nodes start, then a third`);
    await cell.start(2);
    await cell.joined();
    await cell.start(1);
    const readable = (tasks * (8 - away)) / 8;
    await cell.waitFor("all tasks that have a leader", () => cell.record.effects.size >= readable, WAIT_MS + tasks);
    // While a partition moves to the third node, no node names it, or two do.
    let named = "";
    await cell.secondsUntil(async () => {
      named = (await cell.unreadable())
        .map((text) => text.split(" ")[0]!)
        .sort()
        .join(" ");
      return named === expected;
    }, WAIT_MS);
    world.expectEqual("partitions that a status names", named, expected);
    await other.restart();
    await expectAllDone(world, cell);
    await cell.secondsUntil(async () => (await cell.unreadable()).length === 0, WAIT_MS);
    world.expectEqual("partitions that a status names at the end", (await cell.unreadable()).length, 0);
  },
});

const NEARLY_ALL = 0.7;

defineCase({
  name: "missing-rights",
  title: "the right to read is missing for a while: on one topic, then on the group",
  full: { perSecond: 200, missingMs: 30_000 },
  small: { perSecond: 50, missingMs: 5_000 },
  async run(world, { perSecond, missingMs }) {
    const servers = await world.ownServers({ properties: AUTHORIZER });
    const cell = await world.cell({ servers, topics: ["free", "forbidden"] });
    const [free, forbidden] = cell.topics as [string, string];
    await using admin = await adminOf(servers);
    await cell.start(2);
    await cell.joined();
    await cell.load(100, undefined, forbidden);
    cell.feed(perSecond, () => ({}));
    await cell.started(100);
    world.did(`2 nodes, 2 topics, ${perSecond} tasks/s; a right is missing for ${missingMs / 1_000} s, twice`);

    const before = cell.effectsIn(free);
    const allowTopic = await forbidReading(admin, AclResourceTypes.TOPIC, forbidden);
    await cell.load(100, undefined, forbidden);
    await Bun.sleep(missingMs);
    const share = (cell.effectsIn(free) - before) / ((perSecond * missingMs) / 1_000);
    world.speed.expectAtLeast("share of the other topic's tasks that ran meanwhile", share, NEARLY_ALL);
    await cell.waitFor("a status to name a partition", async () => (await cell.unreadable()).length > 0, WAIT_MS);
    const more = cell.produced + perSecond;
    await cell.waitFor("new tasks of the other topic", () => cell.effectsIn(free) >= more, WAIT_MS);
    await allowTopic();

    const allowGroup = await forbidReading(admin, AclResourceTypes.GROUP, cell.name);
    await Bun.sleep(missingMs);
    await allowGroup();
    await cell.stopFeeding();
    await expectAllDone(world, cell);
  },
});

const ALARM_MS = 60_000;

defineCase({
  name: "deleted-records",
  title: "waiting records of one partition are deleted, and at once the broker is away",
  full: { tasks: 20_000, awayMs: 10_000 },
  small: { tasks: 2_000, awayMs: 1_000 },
  async run(world, { tasks, awayMs }) {
    const servers = await world.ownServers();
    const options = { concurrency: 8, recordBytesMax: 2 ** 20 };
    const cell = await world.cell({ servers, partitions: 2, options });
    await cell.load(tasks, () => ({ ms: 20, padding: "x".repeat(10_000) }));
    await cell.start(2);
    await cell.started(20);
    await deleteRecordsBelow(cell, 0, tasks / 2);
    // Use SIGTERM. After SIGKILL the broker would have the deleted records again.
    await servers.kafka.kill("SIGTERM");
    world.did(`${tasks} tasks in 2 partitions; one loses its waiting tasks; the broker is away for ${awayMs} ms`);
    await Bun.sleep(awayMs);
    await servers.kafka.restart();
    const seconds = await cell.secondsUntil(() => cell.alarms().length > 0, ALARM_MS);
    world.speed.expectAtMost("seconds until an alarm names the partition", seconds, ALARM_MS / 1_000 - 1);
    const others = cell.allProduced().filter((_, index) => index % 2 === 1);
    const ran = (): boolean => others.every((key) => cell.record.effects.has(key));
    await cell.waitFor("all tasks of the other partition", ran, ALARM_MS + 10 * tasks);
    world.expectEqual("twice", (await cell.count()).twice, 0);
  },
});

defineCase({
  name: "open-transaction",
  title: "tasks behind a transaction that stays open",
  full: { tasks: 35_000 },
  small: { tasks: 1_000 },
  async run(world, { tasks }) {
    const cell = await world.cell({ partitions: 1 });
    await cell.start(2);
    await cell.joined();
    const abort = await openTransaction(cell.servers, cell.topic);
    await cell.load(tasks);
    world.did(`${tasks} tasks behind a transaction that a producer left open`);
    const told = async (): Promise<boolean> => (await cell.unreadable()).some((text) => text.includes("transaction"));
    const began = performance.now();
    await cell.waitFor("a status to name the transaction", told, WAIT_MS);
    world.speed.expectAtMost("seconds until a status names it", (performance.now() - began) / 1_000, 20);
    const partitions = (await cell.statuses()).flatMap(({ core }) => core.partitions);
    const lag = partitions.reduce((sum, { logEnd, position }) => sum + logEnd - position, 0);
    world.expectEqual("lag", lag, tasks + 1);
    world.expectEqual("executed meanwhile", cell.record.effects.size, 0);
    await abort();
    // Wait for the handlers first: right after the abort the lag can be 0 although tasks are left.
    await cell.started(tasks);
    await expectAllDone(world, cell);
    await cell.secondsUntil(async () => (await cell.unreadable()).length === 0, WAIT_MS);
    world.expectEqual("partitions that a status names at the end", (await cell.unreadable()).length, 0);
  },
});
