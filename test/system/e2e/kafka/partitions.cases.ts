import { isLater, partitionOf, topicIndexOf } from "../../../../src/core/protocol/identity.ts";
import { defineCase } from "../harness/case.ts";
import type { LiveCell } from "../harness/cell.ts";
import { expectAllDone } from "../harness/expectations.ts";
import type { World } from "../harness/world.ts";

/** Together with ".parked", the name has 249 characters, the most that Kafka allows. */
const NAME_LENGTH = 242;

/** At full size the nodes' list of partitions is larger than 1 MB, ZooKeeper's limit for one request. */
defineCase({
  name: "many-partitions",
  title: "thousands of partitions with very long names",
  full: { partitions: 2_100 },
  small: { partitions: 1_000 },
  async run(world, { partitions }) {
    // So many partitions keep the broker busy for seconds. Kafka must not take it for dead in that time.
    const servers = await world.ownServers({ heapMb: 1_536, properties: { "broker.session.timeout.ms": "30000" } });
    const topics = ["a", "b"].map((letter) => letter.repeat(NAME_LENGTH));
    const cell = await world.cell({ servers, topics, plainTopicNames: true, partitions, tasks: { check: "truth" } });
    for (const topic of topics) await cell.load(partitions, undefined, topic);
    world.did(`2 topics of ${partitions} partitions, a task in each; 2 nodes; kill -9 of both; another task in each`);
    await cell.start(2);
    await cell.committed(300_000);
    await cell.watermarksWritten();
    await cell.killAll();
    for (const topic of topics) await cell.load(partitions, undefined, topic);
    await cell.restartAll();
    await expectAllDone(world, cell, { limitMs: 300_000 });
    world.expectEqual("alarms", cell.alarms().length, 0);
  },
});

const TOPICS = ["first", "second", "third"];

defineCase({
  name: "even-spread",
  title: "the nodes restart one after another, and each topic stays spread evenly",
  full: { nodes: 4, partitions: 12 },
  small: { nodes: 3, partitions: 6 },
  async run(world, { nodes, partitions }) {
    const cell = await world.cell({ topics: TOPICS, partitions });
    const started = await cell.start(nodes);
    await cell.joined();
    for (const node of started) {
      await node.drain();
      await cell.restart(node);
      await cell.joined();
    }
    world.did(`${nodes} nodes, ${TOPICS.length} topics of ${partitions} partitions; each node restarted, one by one`);
    await cell.waitFor("all partitions to have an owner", async () => (await sharesOf(cell)).flat().length > 0, 30_000);
    const shares = (await sharesOf(cell)).flat();
    const share = partitions / nodes;
    world.expectEqual("least partitions of a topic on one node", Math.min(...shares), share);
    world.expectEqual("most partitions of a topic on one node", Math.max(...shares), share);
  },
});

/** Returns the number of partitions per node and topic, or [] while a partition has no owner. */
async function sharesOf(cell: LiveCell): Promise<number[][]> {
  const owned = (await cell.statuses()).map(({ core }) =>
    core.partitions.map(({ pid }) => pid).filter((pid) => !isLater(pid)),
  );
  const count = new Set(owned.flat().map((pid) => `${topicIndexOf(pid)}/${partitionOf(pid)}`)).size;
  if (count < TOPICS.length * cell.partitions) return [];
  return owned.map((pids) => TOPICS.map((_, topic) => pids.filter((pid) => topicIndexOf(pid) === topic).length));
}

const FREE_TASKS = 50;
const FREE_MS_MAX = 10_000;

/** A task cannot be committed before all earlier tasks of its partition have ended. */
defineCase({
  name: "full-table",
  title: "partitions with a long task at their head fill the table",
  full: { partitions: 121, behind: 20_000, headMs: 120_000, tableSlotsMax: 0 },
  small: { partitions: 6, behind: 8_000, headMs: 20_000, tableSlotsMax: 32_768 },
  async run(world, { partitions, behind, headMs, tableSlotsMax }) {
    const blocked = partitions - 1;
    const bound = tableSlotsMax === 0 ? {} : { tableSlotsMax };
    const cell = await world.cell({
      partitions,
      options: { concurrency: 2 * partitions, handlerTimeoutMs: 2 * headMs, ...bound },
      tasks: { check: "truth" },
    });
    await cell.load(partitions, (index) => ({ ms: index < blocked ? headMs : 0 }));
    await cell.start(2);
    await cell.joined();
    await cell.started(partitions);
    const work = partitions * behind;
    await cell.load(work);
    world.did(`${blocked} partitions with a task of ${headMs / 1_000} s at their head, and ${behind} tasks behind it`);
    await Bun.sleep(headMs / 4);
    const before = cell.record.effects.size;
    const sinceMs = performance.now();
    await cell.load(partitions * FREE_TASKS);
    const isNewAndFree = (key: string): boolean => {
      const index = Number(key.split("-").at(-1));
      return index >= partitions + work && index % partitions === blocked;
    };
    const free = (): number => [...cell.record.effects.keys()].filter(isNewAndFree).length;
    await cell.waitFor("the tasks of the free partition", () => free() >= FREE_TASKS, headMs);
    world.note("tasks that had run before", before);
    world.speed.expectAtMost("ms for 50 tasks of the free partition", performance.now() - sinceMs, FREE_MS_MAX);
    await expectAllDone(world, cell, { limitMs: 4 * headMs + work });
  },
});

/** When only as many tasks were claimed as could start, it took 6 times as long without a check. */
const TIMES_MAX = 3;

defineCase({
  name: "slow-links",
  title: "nodes that are 100 ms apart, without a check and with one",
  full: { tasks: 20_000, linkDelayMs: 50 },
  small: { tasks: 5_000, linkDelayMs: 50 },
  async run(world, { tasks, linkDelayMs }) {
    const without = await secondsOf(world, tasks, linkDelayMs, "none");
    const withCheck = await secondsOf(world, tasks, linkDelayMs, "truth");
    world.did(`${tasks} tasks on 3 nodes, ${2 * linkDelayMs} ms apart; the same with a check`);
    world.note("seconds with a check", withCheck);
    world.speed.expectAtMost("times as long without a check", without / withCheck, TIMES_MAX);
  },
});

async function secondsOf(world: World, tasks: number, linkDelayMs: number, check: "none" | "truth"): Promise<number> {
  const cell = await world.cell({ linkDelayMs, tasks: { check } });
  await cell.start(3);
  await cell.joined();
  await cell.load(tasks);
  const sinceMs = performance.now();
  await cell.started(tasks);
  const seconds = (performance.now() - sinceMs) / 1_000;
  await expectAllDone(world, cell);
  await cell.drainAll();
  return seconds;
}
