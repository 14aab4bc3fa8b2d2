/** What `kill -9` of all nodes leaves in doubt. */
import { LASTING_RETRY } from "../../../support/retry.ts";
import { defineCase } from "../harness/case.ts";
import { expectKept } from "../harness/expectations.ts";
import type { TaskSetting } from "../harness/tasks.ts";
import type { World } from "../harness/world.ts";
import { Endpoint } from "../outside/endpoint.ts";
import { expectNoStall, expectReason, SLOTS, startCell, WAITS_IN_LATER } from "./observe.ts";

const DAY_MS = 86_400_000;

defineCase({
  name: "crash-with-backlog",
  title: "a crash with a backlog parks no more tasks that never started than half the slots",
  full: { nodes: 3, tasks: 2_000, handlerMs: 500 },
  async run(world, { nodes, tasks, handlerMs }) {
    const cell = await startCell(world, nodes);
    await cell.load(tasks, () => ({ ms: handlerMs }));
    await cell.started(tasks / 2);
    world.note("handlers that ran at the kill", await cell.killAll());
    await cell.restartAll();
    world.did(`${tasks} tasks of ${handlerMs} ms without a check; kill -9 of all ${nodes} nodes`);
    await cell.committed();
    const counts = await cell.count();
    expectKept(world, counts);
    world.note("parked", counts.parked);
    world.expectAtMost("parked and never started", counts.neverStarted, (nodes * SLOTS) / 2);
    expectNoStall(world, cell);
  },
});

defineCase({
  name: "crash-in-outage",
  title: "a crash during an outage parks no more tasks that had failed cleanly than half the slots",
  // Half the slots of three nodes would be more than all tasks.
  full: { tasks: 60, downMs: 1_500 },
  async run(world, { tasks, downMs }) {
    await using service = await Endpoint.reserve();
    const cell = await startCell(world, 1, { tasks: { retry: LASTING_RETRY, service: service.url } });
    await cell.load(tasks);
    await cell.started(tasks);
    await Bun.sleep(downMs);
    await cell.killAll();
    service.serve();
    await cell.restartAll();
    world.did(`1 node, ${tasks} tasks without a check; the service refuses connections; kill -9 after ${downMs} ms`);
    const haveEnded = async (): Promise<boolean> => cell.record.effects.size + (await cell.written("parked")) >= tasks;
    await cell.waitFor("all tasks to end", haveEnded, 120_000);
    const counts = await cell.count();
    expectKept(world, counts);
    world.expectAtMost("parked", counts.parked, SLOTS / 2);
    expectNoStall(world, cell);
  },
});

const DELAYED = { tasks: 5_000, days: 9 };

async function killWhileMoving(
  world: World,
  { tasks, days }: typeof DELAYED,
  setting: Partial<TaskSetting>,
): Promise<void> {
  const cell = await startCell(world, 3, { tasks: setting });
  const runAt = Date.now() + days * DAY_MS;
  // The tasks come as a stream, so that some are on their way at any moment.
  cell.feed(tasks / 2, () => ({ runAt }), tasks);
  await cell.waitFor("commits of moved tasks", async () => (await cell.progress()).committed > tasks / 5, 60_000);
  await cell.killAll();
  while (cell.produced < tasks) await Bun.sleep(100);
  await cell.stopFeeding();
  world.did(`3 nodes, ${tasks} tasks that are due in ${days} days; kill -9 of all while the tasks move to .later`);
  world.expectAtLeast("not committed at the kill", (await cell.progress()).lag, 1);
  await cell.restartAll();
  await cell.committed();
  world.expectEqual("starts, checks", `${cell.record.allStarts}, ${cell.checks().length}`, "0, 0");
  const { dropped, parked, dead } = await cell.count();
  world.expectEqual("dropped, parked, dead", `${dropped}, ${parked}, ${dead}`, "0, 0, 0");
  world.expectEqual("tasks in .later", (await cell.readSideTopicReasons("later")).size, tasks);
  await expectReason(world, cell, { task: `task-${tasks - 1}`, reason: WAITS_IN_LATER });
  expectNoStall(world, cell);
}

defineCase({
  name: "crash-while-delaying",
  title: "a crash while tasks move to `.later` starts none before its time, and asks no check",
  full: DELAYED,
  run: (world, size) => killWhileMoving(world, size, { check: "truth" }),
});

defineCase({
  name: "crash-while-delaying-drop",
  title: 'a crash while tasks move to `.later` loses none with `onUnknown: "drop"`',
  full: DELAYED,
  run: (world, size) => killWhileMoving(world, size, { onUnknown: "drop" }),
});
