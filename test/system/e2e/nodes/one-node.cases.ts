import type { TestNode } from "../../../support/cluster-node.ts";
import { defineCase } from "../harness/case.ts";
import type { LiveCell } from "../harness/cell.ts";
import { mostOvertaken } from "../harness/counts.ts";
import { expectAllDone, expectKept } from "../harness/expectations.ts";
import { LINGERS } from "../harness/tasks.ts";
import type { Load } from "../harness/topics.ts";

const MIXED_WORK: Load = (index) => ({ ms: 100 + ((index * 37) % 400) });

defineCase({
  name: "pauses",
  title: "nodes are frozen for longer than their lease while handlers run",
  // Each pause is long enough for another node to take over the tasks.
  full: { pauses: 20, shortestMs: 20_000, longestMs: 32_000 },
  small: { pauses: 3, shortestMs: 9_000, longestMs: 12_000 },
  async run(world, { pauses, shortestMs, longestMs }) {
    const tasks = { check: "truth", pollMs: 5 } as const;
    const cell = await world.cell({ supervise: "crashes", tasks, options: { concurrency: 40 } });
    await cell.start(3);
    await cell.joined();
    cell.feed(250, MIXED_WORK);
    let interrupted = 0;
    for (let pause = 0; pause < pauses; pause++) {
      await cell.joined();
      const node = cell.nodes[pause % cell.nodes.length]!;
      await cell.working(node);
      interrupted += await cell.freeze(node, shortestMs + ((longestMs - shortestMs) * pause) / pauses);
    }
    world.did(
      `3 nodes under full load with a check; ${pauses} pauses (SIGSTOP) while ${interrupted} handlers ran in all`,
    );
    await cell.joined();
    await cell.stopFeeding();
    await expectAllDone(world, cell, { limitMs: 600_000 });
    world.note("tasks", cell.produced);
    world.note("nodes that ended by themselves", cell.restarts);
  },
});

/** Between two faults the node needs time to finish its tasks: after three crashes a task is not tried again. */
const WORKS_MS = 2_000;

function mostOvertakenIn(cell: LiveCell): number {
  const places = new Map(cell.allProduced().map((key, index) => [key, index]));
  const done = [...cell.record.effects.keys()].map((key) => places.get(key)!);
  return Math.max(...[...Map.groupBy(done, (index) => index % cell.partitions).values()].map(mostOvertaken));
}

function againAndAgain(
  name: string,
  title: string,
  fullTimes: number,
  trouble: (cell: LiveCell, node: TestNode, pauseMs: number) => Promise<void>,
): void {
  defineCase({
    name,
    title,
    full: { times: fullTimes, pauseMs: 25_000, loadMs: 60_000, overtakenMax: 1_500 },
    small: { times: 3, pauseMs: 7_000, loadMs: 12_000, overtakenMax: 1_000 },
    async run(world, { times, pauseMs, loadMs, overtakenMax }) {
      const cell = await world.cell({ supervise: "crashes", tasks: { check: "truth" }, options: { concurrency: 40 } });
      cell.feed(250, MIXED_WORK);
      await cell.start(3);
      const node = cell.nodes[0]!;
      for (let time = 0; time < times; time++) {
        await cell.working(node, 90_000);
        await Bun.sleep(WORKS_MS);
        await trouble(cell, node, pauseMs);
      }
      world.did(`3 nodes under full load, ${times} times in a row: ${title}; a truthful check`);
      await Bun.sleep(loadMs);
      await cell.stopFeeding();
      world.note("seconds until all is committed", await cell.committed());
      const counts = await cell.count();
      world.note("tasks", counts.produced);
      world.expectAtMost("younger tasks ahead of an older one", mostOvertakenIn(cell), overtakenMax);
      expectKept(world, counts);
      world.expectEqual("parked", counts.parked === 0 ? "0" : counts.reasons, "0");
    },
  });
}

againAndAgain("repeated-kills", "kill -9 of the same node", 5, async (cell, node) => {
  await node.kill("SIGKILL");
  await cell.restart(node);
});

againAndAgain("repeated-pauses", "a long pause of the same node", 4, async (cell, node, pauseMs) => {
  await cell.freeze(node, pauseMs);
  await cell.joined();
});

defineCase({
  name: "quick-restarts",
  title: "a follower is killed and started again after 1 s; then the leader; then the broker",
  // Keep both bounds below 10 s: work stops for at least that long if a killed node stays in the consumer group.
  // An election begins when the leader's session of 6 s has expired, which ZooKeeper notices up to 2 s late.
  full: { tasks: 45_000, watchMs: 20_000, pauseMsMax: 5_000, electionMsMax: 9_000 },
  small: { tasks: 21_000, watchMs: 12_000, pauseMsMax: 9_000, electionMsMax: 9_900 },
  async run(world, { tasks, watchMs, pauseMsMax, electionMsMax }) {
    const servers = await world.ownServers();
    const setting = { defaultTiming: true, options: { concurrency: 5 }, tasks: { check: "truth" } } as const;
    const cell = await world.cell({ servers, ...setting });
    await cell.load(tasks, () => ({ ms: 20 }));
    await cell.start(3);
    await cell.joined();
    await cell.started(200);
    world.did("3 nodes at work; a follower, then the leader is killed and started after 1 s, the broker after 2 s");
    const pauseAround = async (node: TestNode): Promise<number> => {
      const pause = longestPause(cell, watchMs);
      await node.kill("SIGKILL");
      await Bun.sleep(1_000);
      await cell.restart(node);
      return pause;
    };
    const ofFollower = await pauseAround((await cell.followers())[0]!);
    world.speed.expectAtMost("ms without an effect around a follower's restart", ofFollower, pauseMsMax);
    await cell.joined();
    const ofLeader = await pauseAround(await cell.leader());
    world.speed.expectAtMost("ms without an effect around the leader's restart", ofLeader, electionMsMax);
    await servers.kafka.kill("SIGKILL");
    await Bun.sleep(2_000);
    await servers.kafka.restart();
    const after = await longestPause(cell, watchMs);
    world.speed.expectAtMost("ms without an effect after the broker's restart", after, pauseMsMax);
    await expectAllDone(world, cell, { limitMs: 300_000 });
  },
});

async function longestPause(cell: LiveCell, watchMs: number): Promise<number> {
  const until = performance.now() + watchMs;
  let effects = cell.record.effects.size;
  let sinceMs = performance.now();
  let longestMs = 0;
  while (performance.now() < until && effects < cell.produced) {
    await Bun.sleep(50);
    const now = performance.now();
    const found = cell.record.effects.size;
    longestMs = Math.max(longestMs, now - sinceMs);
    if (found > effects) [effects, sinceMs] = [found, now];
  }
  return longestMs;
}

defineCase({
  name: "large-memory",
  title: "rolling restart with a large memory of task ids",
  full: { remember: 20_000_000, tasks: 400_000, again: 5_000 },
  small: { remember: 20_000_000, tasks: 40_000, again: 5_000 },
  async run(world, { remember, tasks, again }) {
    const cell = await world.cell({ defaultTiming: true, options: { remember } });
    await cell.load(tasks);
    await cell.start(3);
    await cell.committed();
    world.did(`--remember ${remember}, ${tasks} tasks done; 3 nodes restarted, one by one; ${again} tasks sent again`);
    for (const node of cell.nodes) {
      await node.drain();
      await cell.restart(node);
      const began = performance.now();
      await cell.joined(120_000);
      world.note(`seconds until ${node.name} is back`, (performance.now() - began) / 1_000);
    }
    await cell.loadAgain(again);
    await cell.load(100);
    await expectAllDone(world, cell);
    world.expectEqual("started twice", [...cell.record.starts.values()].filter((starts) => starts > 1).length, 0);
  },
});

const END_MS = 4_000;

defineCase({
  name: "signals",
  title:
    "a node whose module has a timer and a signal handler finishes its tasks after SIGTERM, two SIGTERMs and SIGHUP",
  full: { handlerMs: 5_000 },
  small: { handlerMs: 1_500 },
  async run(world, { handlerMs }) {
    const options = { singleNode: true, concurrency: 20 };
    const cell = await world.cell({ environment: { [LINGERS]: "true" }, options });
    await cell.load(60, () => ({ ms: handlerMs }));
    const [node] = await cell.start(1);
    world.did(
      `a task module with a timer that never ends and process.exit() on SIGTERM, handlers of ${handlerMs} ms; the node is stopped in three ways`,
    );
    const stops = { "two SIGTERMs": ["SIGTERM", "SIGTERM"], SIGHUP: ["SIGHUP"], SIGTERM: ["SIGTERM"] };
    for (const [what, signals] of Object.entries(stops)) {
      await cell.keepWorking(node!, handlerMs);
      const sinceMs = performance.now();
      for (const signal of signals) {
        process.kill(node!.pid, signal);
        await Bun.sleep(10);
      }
      while (node!.alive()) await Bun.sleep(50);
      world.speed.expectAtMost(`ms from ${what} to the end`, performance.now() - sinceMs, handlerMs + END_MS);
      await cell.restart(node!);
    }
    await expectAllDone(world, cell);
  },
});
