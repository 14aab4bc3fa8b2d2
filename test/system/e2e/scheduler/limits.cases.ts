/** Limits for a topic in the whole cell, judged by the times that the handlers write down. */
import { mostAtOnce, startsPerWindow } from "../../../support/limits.ts";
import { defineCase } from "../harness/case.ts";
import type { LiveCell } from "../harness/cell.ts";
import { expectAllRunOnce, expectReason, startCell } from "./observe.ts";

const WINDOW_MS = 10_000;

/** Returns when the leader was dead. */
async function killLeader(cell: LiveCell): Promise<number> {
  await (await cell.leader()).kill();
  return Date.now();
}

defineCase({
  name: "cell-rate",
  title: "three nodes start 50 tasks per second, and no more after a kill of the leader",
  full: { tasks: 2_400, perSecond: 50, calmMs: 15_000 },
  async run(world, { tasks, perSecond, calmMs }) {
    const cell = await startCell(world, 3, { tasks: { limits: { perSecond }, check: "truth", isTimed: true } });
    await cell.load(tasks, () => ({ ms: 5 }));
    await cell.started(1);
    await Bun.sleep(calmMs);
    const calm = startsPerWindow(cell.spans(), WINDOW_MS);
    world.measured();
    const reason = /waits? for the limit of 50 per second/;
    const task = cell.positionOf(`task-${tasks - 1}`);
    const [status] = await Promise.all([cell.ask("status"), expectReason(world, cell, { task, reason })]);
    world.expectMatch("vouch status says", status.replaceAll(/\s+/g, " "), reason);
    const killedAt = await killLeader(cell);
    world.did(`3 nodes, ${tasks} tasks, perSecond: ${perSecond}; kill -9 of the leader after ${calmMs} ms`);
    await expectAllRunOnce(world, cell);
    const later = cell.spans().filter(({ startedAt }) => startedAt > killedAt);
    world.expectAtLeast("starts after the kill", later.length, perSecond);
    world.speed.expectAtLeast("fewest starts in 10 s without faults", calm.least, 9 * perSecond);
    world.expectAtMost("most starts in 10 s", startsPerWindow(cell.spans(), WINDOW_MS).most, 11 * perSecond);
  },
});

defineCase({
  name: "cell-concurrency",
  title: "three nodes run two handlers at once, and no more after a kill of the leader",
  full: { tasks: 600, concurrency: 2, handlerMs: 50 },
  async run(world, { tasks, concurrency, handlerMs }) {
    const cell = await startCell(world, 3, { tasks: { limits: { concurrency }, check: "truth", isTimed: true } });
    await cell.load(tasks, () => ({ ms: handlerMs }));
    await cell.started(tasks / 3);
    const calm = cell.spans();
    const killedAt = await killLeader(cell);
    world.measured();
    world.did(`3 nodes, ${tasks} tasks of ${handlerMs} ms, concurrency: ${concurrency}; kill -9 of the leader`);
    await expectAllRunOnce(world, cell);
    const spans = cell.spans().map((span) => (span.endedAt === Infinity ? { ...span, endedAt: killedAt } : span));
    world.expectEqual("most handlers at once", mostAtOnce(spans), concurrency);
    world.expectEqual("nodes that had a turn before the kill", new Set(calm.map(({ node }) => node)).size, 3);
    const ended = calm.filter(({ endedAt }) => endedAt < Infinity);
    const busyMs = ended.reduce((sum, { startedAt, endedAt }) => sum + endedAt - startedAt, 0);
    const allMs = concurrency * (ended.at(-1)!.endedAt - ended[0]!.startedAt);
    world.speed.expectAtLeast("percent of the limit that was used before the kill", (100 * busyMs) / allMs, 85);
  },
});
