import { defineCase } from "../harness/case.ts";
import type { LiveCell } from "../harness/cell.ts";
import { expectAllDone, IN_DOUBT_MAX, IN_DOUBT_PER_HANDLER } from "../harness/expectations.ts";

interface StopSize {
  readonly tasks: number;
  readonly runMs: number;
  readonly handlerMs: number;
  readonly graceMs?: number;
}

interface UncleanStop {
  readonly name: string;
  readonly title: string;
  readonly full: StopSize;
  readonly small: StopSize;
  readonly ownServers?: boolean;
  readonly stop: (cell: LiveCell, graceMs?: number) => Promise<unknown>;
}

function uncleanStop({ stop, ownServers = false, ...about }: UncleanStop): void {
  defineCase({
    ...about,
    async run(world, { tasks, runMs, handlerMs, graceMs }) {
      const servers = ownServers ? { servers: await world.ownServers() } : {};
      const cell = await world.cell({ options: { concurrency: 10 }, ...servers });
      await cell.load(tasks, () => ({ ms: handlerMs }));
      await cell.start(3);
      await cell.started(10);
      await Bun.sleep(runMs);
      await stop(cell, graceMs);
      const running = cell.running();
      world.did(`3 nodes, ${tasks} tasks of ${handlerMs} ms; ${about.title} (${running} had not ended); started again`);
      await cell.restartAll({ handlerMs: 0 });
      await expectAllDone(world, cell, { parkedMax: IN_DOUBT_MAX });
    },
  });
}

uncleanStop({
  name: "kill-all",
  title: "kill -9 of all nodes while tasks wait, no check",
  full: { tasks: 90_000, runMs: 5_000, handlerMs: 300 },
  small: { tasks: 1_500, runMs: 1_500, handlerMs: 300 },
  stop: (cell) => cell.killAll(),
});

uncleanStop({
  name: "shutdown",
  title: "SIGTERM to Kafka, ZooKeeper and all nodes at once",
  full: { tasks: 12_000, runMs: 5_000, handlerMs: 100, graceMs: 90_000 },
  small: { tasks: 1_500, runMs: 1_500, handlerMs: 100, graceMs: 5_000 },
  ownServers: true,
  async stop(cell, graceMs) {
    const { kafka, zookeeper } = cell.servers;
    await Promise.all([cell.drainAll(graceMs), kafka.kill("SIGTERM"), zookeeper.kill("SIGTERM")]);
    await Promise.all([kafka.restart(), zookeeper.restart()]);
  },
});

uncleanStop({
  name: "kill-then-drain",
  title: "kill -9 of one node, SIGTERM to the others after 1 s",
  full: { tasks: 12_000, runMs: 5_000, handlerMs: 100, graceMs: 90_000 },
  small: { tasks: 1_500, runMs: 1_500, handlerMs: 100, graceMs: 5_000 },
  async stop(cell, graceMs) {
    await cell.nodes[0]!.kill("SIGKILL");
    await Bun.sleep(1_000);
    await cell.drainAll(graceMs);
  },
});

uncleanStop({
  name: "drain-cut-short",
  title: "SIGTERM to all nodes, SIGKILL before their handlers have ended",
  full: { tasks: 12_000, runMs: 5_000, handlerMs: 20_000, graceMs: 10_000 },
  small: { tasks: 1_500, runMs: 500, handlerMs: 4_000, graceMs: 1_000 },
  stop: (cell, graceMs) => cell.drainAll(graceMs),
});

defineCase({
  name: "drain-all",
  title: "SIGTERM to all nodes while tasks wait, some for a retry; no check",
  full: { tasks: 12_000, runMs: 5_000, backoffMs: 10_000 },
  small: { tasks: 1_500, runMs: 1_500, backoffMs: 3_000 },
  async run(world, { tasks, runMs, backoffMs }) {
    // The long back-off keeps failed tasks waiting until the nodes stop.
    const cell = await world.cell({ tasks: { retry: { delaysMs: [backoffMs] } }, options: { concurrency: 10 } });
    await cell.load(tasks, (index) => ({ ms: 100, throws: index % 20 === 0 ? 1 : 0 }));
    await cell.start(3);
    await cell.started(10);
    await Bun.sleep(runMs);
    await cell.joined(); // a process that is still loading cannot drain
    const codes = await cell.drainAll();
    const { starts, effects } = cell.record;
    const waiting = [...starts.keys()].filter((task) => !effects.has(task));
    const retries = `${waiting.length} wait for a retry`;
    world.did(`3 nodes, ${tasks} tasks of 100 ms, 5 % throw once; SIGTERM to all (${retries}), started again`);
    world.expectEqual("exit codes", codes.join(" "), "0 0 0");
    await cell.restartAll({ handlerMs: 0 });
    // A retry after more than 5 s waits in `.later`, so the commits do not show when all have ended.
    await cell.waitFor("the retries", () => cell.record.effects.size === tasks, 120_000);
    await expectAllDone(world, cell);
    const retried = waiting.filter((task) => cell.record.starts.get(task) === 2);
    world.expectEqual("retried as attempt 2", retried.length, waiting.length);
  },
});

defineCase({
  name: "long-drain",
  title: "nodes are restarted one after another while handlers run for longer than --drain-timeout-ms",
  full: { tasks: 300, handlerMs: 45_000, drainTimeoutMs: 30_000 },
  small: { tasks: 60, handlerMs: 6_500, drainTimeoutMs: 5_000 },
  async run(world, { tasks, handlerMs, drainTimeoutMs }) {
    const cell = await world.cell({ options: { concurrency: 10, drainTimeoutMs } });
    await cell.load(tasks, () => ({ ms: handlerMs }));
    const nodes = await cell.start(3);
    const codes: number[] = [];
    for (const node of nodes) {
      await cell.keepWorking(node, handlerMs);
      codes.push(await node.drain());
      await cell.restart(node);
    }
    world.did(`3 nodes, ${tasks} tasks of ${handlerMs} ms; each node stopped with SIGTERM and started again`);
    world.expectEqual("exit codes", codes.join(" "), "0 0 0");
    await expectAllDone(world, cell, { limitMs: 600_000 });
  },
});

const CONCURRENCY = 10;
const DROPPED_MAX = IN_DOUBT_PER_HANDLER * CONCURRENCY;

defineCase({
  name: "kill-embedded",
  title: "kill -9 of a single embedded node that drops tasks in doubt",
  full: { tasks: 2_000, runMs: 3_000 },
  small: { tasks: 300, runMs: 1_000 },
  async run(world, { tasks, runMs }) {
    const options = { singleNode: true, concurrency: CONCURRENCY };
    const cell = await world.cell({ embedded: true, tasks: { onUnknown: "drop" }, options });
    await cell.load(tasks, () => ({ ms: 300 }));
    await cell.start(1);
    await cell.started(CONCURRENCY);
    await Bun.sleep(runMs);
    const running = await cell.killAll();
    world.did(`one embedded node, ${tasks} tasks of 300 ms; kill -9 (${running} handlers ran), started again`);
    await cell.restartAll({ handlerMs: 0 });
    world.note("seconds until all is committed", await cell.committed());
    const counts = await cell.count();
    world.expectEqual("twice", counts.twice, 0);
    world.expectEqual("lost without a log line", counts.lost, 0);
    world.expectAtMost("dropped, with a log line", counts.dropped, DROPPED_MAX);
    world.expectAtMost("of these never started", counts.neverStarted, DROPPED_MAX - CONCURRENCY);
  },
});

const BACKLOG_PARTITIONS = 16;
/** With the default timing, 30 s of this are fixed waits: for the old sessions, the old in-sync set and the quarantine. */
const COMMITTING_AGAIN_S = 60;
const BACKLOG = { waitingPerPartition: 20_000 };

/** With this backlog, each message of the new leader must still fit into one frame. */
defineCase({
  name: "kill-with-backlog",
  title: "kill -9 of both nodes with a large backlog in many partitions",
  full: BACKLOG,
  small: BACKLOG,
  async run(world, { waitingPerPartition }) {
    const tasks = BACKLOG_PARTITIONS * waitingPerPartition;
    const options = { concurrency: 10 };
    const cell = await world.cell({ partitions: BACKLOG_PARTITIONS, defaultTiming: true, options });
    await cell.load(tasks, () => ({ ms: 300 }));
    await cell.start(2);
    const inFlight = async (): Promise<number> =>
      (await cell.statuses()).reduce((sum, { core }) => sum + core.inFlight, 0);
    await cell.waitFor("the nodes to take the backlog", async () => (await inFlight()) > 0.8 * tasks, 90_000);
    await Bun.sleep(1_000); // let the nodes commit once more
    await cell.killAll();
    world.did(`2 nodes, ${tasks} tasks in ${BACKLOG_PARTITIONS} partitions; kill -9 of both, started again`);
    const before = (await cell.progress()).committed;
    await cell.restartAll({ handlerMs: 0 });
    const began = performance.now();
    const goesOn = async (): Promise<boolean> => (await cell.progress()).committed > before;
    await cell.waitFor("another commit", goesOn, 2 * COMMITTING_AGAIN_S * 1_000);
    world.speed.expectAtMost("seconds until committing again", (performance.now() - began) / 1_000, COMMITTING_AGAIN_S);
  },
});

const CHECK_MS = 2_000;
const NEARLY_FULL = 0.5;

/** R21: a topic begins with 4 slots. After a crash, each run of 500 ms or more earns another, so a round doubles them. */
function slowStartSeconds(concurrency: number, handlerMs: number): number {
  return ((1 + Math.ceil(Math.log2(concurrency / 4))) * Math.max(handlerMs, 500)) / 1_000;
}

/** Tasks that never started must not wait for the slow checks of interrupted tasks. */
defineCase({
  name: "slow-check",
  title: "kill -9 of all nodes, and a check that takes 2 s",
  full: { tasks: 150_000, concurrency: 1_000, handlerMs: 1_000, measureMs: 10_000 },
  small: { tasks: 11_000, concurrency: 50, handlerMs: 150, measureMs: 3_000 },
  async run(world, { tasks, concurrency, handlerMs, measureMs }) {
    const cell = await world.cell({ tasks: { check: "truth", checkMs: CHECK_MS }, options: { concurrency } });
    const perSecond = async (): Promise<number> => {
      const before = cell.record.effects.size;
      await Bun.sleep(measureMs);
      return ((cell.record.effects.size - before) * 1_000) / measureMs;
    };
    await cell.load(tasks, () => ({ ms: handlerMs }));
    await cell.start(3);
    await cell.joined();
    await cell.started(6 * concurrency);
    const before = await perSecond();
    const running = await cell.killAll();
    world.did(`3 nodes at full load, slow check; kill -9 of all nodes (${running} handlers ran), started again`);
    const starts = cell.record.allStarts;
    await cell.restartAll();
    await cell.started(starts + 1, 90_000);
    await cell.ready(); // the first node can begin alone, and then stops for the rebalance
    const warmUpS = await cell.secondsUntil(() => cell.record.allStarts >= starts + 6 * concurrency, 90_000);
    world.speed.expectAtMost("seconds of slow start", warmUpS, slowStartSeconds(concurrency, handlerMs) / NEARLY_FULL);
    const after = await perSecond();
    world.note("tasks per second before", before);
    world.speed.expectAtLeast("tasks per second after", after, before * NEARLY_FULL);
    await cell.waitFor("the first check", () => cell.checks().length > 0, 90_000);
    world.speed.expectAtLeast("tasks per second beside the checks", await perSecond(), before * NEARLY_FULL);
    await expectAllDone(world, cell, { limitMs: 600_000 });
  },
});
