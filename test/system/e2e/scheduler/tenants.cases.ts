/** Tenants that share a topic with `limits.perKey`. The big one and the small ones are in the same partition. */
import type { Limit } from "../../../../src/core/protocol/settings.ts";
import { defineCase } from "../harness/case.ts";
import type { LiveCell } from "../harness/cell.ts";
import type { World } from "../harness/world.ts";
import { expectNoStall, expectReason, inTurn, startCell, WAITS_IN_LATER } from "./observe.ts";

const BATCH = 5_000;
const WAIT_MS = 120_000;
const STEADY_MS = 20_000;

interface Size {
  readonly tasks: number;
  readonly handlerMs: number;
}

async function produce(cell: LiveCell, tenant: string, { tasks, handlerMs }: Size): Promise<string[]> {
  const ids = Array.from({ length: tasks }, (_, index) => `${tenant}-${index}`);
  const records = ids.map((id) => ({ partition: 0, key: tenant, id, work: { ms: handlerMs } }));
  for (let from = 0; from < tasks; from += BATCH) await cell.produce(records.slice(from, from + BATCH));
  return ids;
}

async function secondsOfTenant(cell: LiveCell, tenant: string): Promise<number> {
  const [id] = await produce(cell, tenant, { tasks: 1, handlerMs: 0 });
  return cell.secondsUntil(() => cell.record.effects.has(id!), WAIT_MS);
}

async function runTenants(world: World, perKey: Limit, size: Size): Promise<void> {
  const cell = await startCell(world, 3, { partitions: 3, tasks: { limits: { perKey } } });
  const backlog = await inTurn(async () => {
    const ids = await produce(cell, "big", size);
    world.speed.expectAtMost("seconds until the task behind them has run", await secondsOfTenant(cell, "first"), 20);
    return ids;
  });
  world.did(`3 nodes, ${JSON.stringify(perKey)}; ${size.tasks} tasks of ${size.handlerMs} ms, then other tenants`);
  const before = cell.record.allStarts;
  const began = performance.now();
  const delays: number[] = [];
  while (performance.now() < began + STEADY_MS) {
    delays.push(await secondsOfTenant(cell, `small${delays.length}`));
    await Bun.sleep(500);
  }
  const perSecond = (1_000 * (cell.record.allStarts - before - delays.length)) / (performance.now() - began);
  const allowed = perKey.perSecond ?? (1_000 * perKey.concurrency!) / size.handlerMs;
  world.speed.expectAtMost("seconds that later tenants wait, at most", Math.max(...delays), 2);
  world.expectAtMost("starts per second of the big tenant", perSecond, 1.1 * allowed);
  world.speed.expectAtLeast("starts per second of the big tenant", perSecond, 0.8 * allowed);
  world.expectEqual("tasks with two effects", [...cell.record.effects.values()].filter((n) => n > 1).length, 0);
  const task = (): string => backlog.findLast((id) => !cell.record.starts.has(id))!;
  await expectReason(world, cell, { task, reason: new RegExp(`${WAITS_IN_LATER.source}|for its key`) });
  expectNoStall(world, cell);
}

defineCase({
  name: "tenant-rate",
  title: "100,000 tasks of a tenant with a rate delay the others by seconds",
  full: { tasks: 100_000, handlerMs: 5, perSecond: 10 },
  run: (world, { perSecond, ...size }) => runTenants(world, { perSecond }, size),
});

defineCase({
  name: "tenant-concurrency",
  title: "100,000 tasks of a tenant with a limited concurrency delay the others by seconds",
  full: { tasks: 100_000, handlerMs: 100, concurrency: 2 },
  run: (world, { concurrency, ...size }) => runTenants(world, { concurrency }, size),
});
