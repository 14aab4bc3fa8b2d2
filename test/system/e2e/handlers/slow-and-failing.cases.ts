import { LASTING_RETRY } from "../../../support/retry.ts";
import { defineCase } from "../harness/case.ts";
import { expectAllDone, expectKept } from "../harness/expectations.ts";
import { taskKey } from "../harness/tasks.ts";
import { SLOTS } from "../scheduler/observe.ts";

defineCase({
  name: "hanging-handlers",
  title: "some handlers hang and ignore their signal",
  full: { tasks: 2_400, hanging: 6, handlerMs: 5_000, handlerTimeoutMs: 10_000, hangMaxMs: 60_000 },
  small: { tasks: 300, hanging: 3, handlerMs: 300, handlerTimeoutMs: 3_000, hangMaxMs: 20_000 },
  async run(world, { tasks, hanging, handlerMs, handlerTimeoutMs, hangMaxMs }) {
    const cell = await world.cell({ options: { handlerTimeoutMs, hangMaxMs }, supervise: "crashes" });
    const every = tasks / hanging;
    await cell.load(tasks, (index) => ({ ms: handlerMs, handler: index % every === 7 ? "never-ends" : undefined }));
    await cell.start(3);
    const seconds = await cell.committed();
    world.did(`3 nodes, ${tasks} tasks of ${handlerMs} ms without a check; ${hanging} of them hang`);
    world.note("seconds until all is committed", seconds);
    world.expectEqual("restarts until then", cell.restarts, 0);
    const named = (await cell.notReady()).join();
    world.expectEqual("handlers that /readyz names", named.split(" hangs: ").length - 1, hanging);
    const parked = async (): Promise<boolean> => (await cell.readSideTopicReasons("parked")).size >= hanging;
    await cell.waitFor("the nodes to restart and the tasks to be parked", parked, hangMaxMs + 60_000);
    const counts = await cell.count();
    expectKept(world, counts);
    world.expectEqual("parked", counts.parked, hanging);
    world.expectEqual("executed", counts.executed, tasks - hanging);
  },
});

const BEHIND_MAX_S = 1;

defineCase({
  name: "slow-topic",
  title: "many slow tasks of one topic, and quick tasks of another",
  full: { reports: 600, reportMs: 30_000, runMs: 70_000 },
  small: { reports: 60, reportMs: 3_000, runMs: 5_000 },
  async run(world, { reports, reportMs, runMs }) {
    const perSecond = 10;
    const cell = await world.cell({ topics: ["emails", "reports"], options: { concurrency: 10 } });
    const [emails, slow] = cell.topics as [string, string];
    await cell.load(reports, () => ({ ms: reportMs }), slow);
    await cell.start(3);
    await cell.started(20);
    cell.feed(perSecond, () => ({ ms: 10 }));
    let behind = 0;
    for (const until = performance.now() + runMs; performance.now() < until; await Bun.sleep(100))
      behind = Math.max(behind, cell.produced - cell.effectsIn(emails));
    world.did(`${reports} tasks of ${reportMs} ms in one topic; ${perSecond} tasks/s of 10 ms in another`);
    world.speed.expectAtMost("seconds that the quick tasks were behind", behind / perSecond, BEHIND_MAX_S);
    await cell.stopFeeding();
    world.measured();
    await expectAllDone(world, cell, { limitMs: 3 * reports * reportMs });
  },
});

defineCase({
  name: "long-backoff",
  title: "the first task of a partition waits long for its second attempt",
  full: { tasks: 25_000, backoffMs: 180_000, retryInPlaceMs: 30_000 },
  small: { tasks: 1_000, backoffMs: 30_000, retryInPlaceMs: 1_000 },
  async run(world, { tasks, backoffMs, retryInPlaceMs }) {
    const retry = { delaysMs: [backoffMs] };
    const cell = await world.cell({ partitions: 1, tasks: { retry }, options: { retryInPlaceMs } });
    await cell.load(tasks, (index) => ({ throws: index === 0 ? 1 : 0, named: index % 2 === 0 }));
    await cell.start(3);
    const seconds = await cell.committed();
    const first = taskKey(cell.topic, "task-0");
    world.did(`1 partition, ${tasks} tasks; the first fails once, and its back-off is ${backoffMs} ms`);
    world.speed.expectAtMost("seconds until the others are committed", seconds, backoffMs / 2_000);
    world.expectEqual("the others", cell.record.effects.size, tasks - 1);
    await cell.waitFor("the first task", () => cell.record.effects.has(first), 2 * backoffMs + 10_000);
    expectKept(world, await cell.count());
  },
});

defineCase({
  name: "outage",
  title: "the service of all handlers refuses connections for a while",
  full: { tasks: 2_000, downMs: 300_000 },
  small: { tasks: 300, downMs: 8_000 },
  async run(world, { tasks, downMs }) {
    const cell = await world.cell({ tasks: { retry: LASTING_RETRY } });
    await cell.load(tasks, () => ({ throws: 255 }));
    await cell.start(3);
    const began = performance.now();
    await cell.started(20);
    await Bun.sleep(downMs);
    const starts = cell.record.allStarts;
    const seconds = Math.ceil((performance.now() - began) / 1_000);
    const saying = async (): Promise<number> =>
      (await cell.raisedAlarms()).filter((alarm) => alarm === "topic-fails").length;
    const lateSeconds = await cell.secondsUntil(async () => (await saying()) === 3, 60_000);
    world.expectEqual("nodes that say so", await saying(), 3);
    world.speed.expectAtMost("further seconds until they say so", lateSeconds, 1);
    cell.fixHandlers();
    world.did(`3 nodes, ${tasks} tasks; every handler fails for ${downMs / 1_000} s`);
    world.expectAtMost("handlers that were started meanwhile", starts, tasks + 3 * SLOTS * seconds);
    // Some tasks wait in `.later`, so the commits do not show when all have run.
    world.note("seconds until all have run", await cell.secondsUntil(() => cell.record.effects.size === tasks, 60_000));
    await expectAllDone(world, cell, { limitMs: 60_000 });
  },
});

defineCase({
  name: "retries-across-restarts",
  title: "tasks wait for their next attempt while the nodes are restarted one after another",
  full: { tasks: 30, backoffMs: 120_000, retryInPlaceMs: 30_000, restarts: 3 },
  small: { tasks: 30, backoffMs: 15_000, retryInPlaceMs: 1_000, restarts: 2 },
  async run(world, { tasks, backoffMs, retryInPlaceMs, restarts }) {
    const retry = { attempts: 3, delaysMs: [backoffMs] };
    const cell = await world.cell({ tasks: { retry }, options: { retryInPlaceMs } });
    // In each partition every second task succeeds, so that the cell does not take the failures for an outage.
    await cell.load(2 * tasks, (index) => ({ throws: Math.floor(index / cell.partitions) % 2 }));
    const nodes = await cell.start(3);
    await cell.started(2 * tasks);
    for (const node of nodes.slice(0, restarts)) {
      await node.drain();
      await cell.restart(node);
      await cell.joined();
    }
    world.did(`${tasks} tasks fail once, back-off ${backoffMs} ms; ${restarts} of 3 nodes restarted one after another`);
    world.expectEqual("attempts so far", cell.record.allStarts, 2 * tasks);
    await cell.waitFor("the second attempts", () => cell.record.effects.size === 2 * tasks, 2 * backoffMs + 20_000);
    const counts = await cell.count();
    expectKept(world, counts);
    world.expectEqual("attempts", cell.record.allStarts, 3 * tasks);
  },
});
