/** A cell goes through a rolling deploy and a stop of all nodes, and its chart is compared with what ran. */
import { expect } from "bun:test";
import type { Throughput } from "../../../../src/admin/api/throughput.ts";
import { openShop, send, tasksOf } from "../../../admin/dashboard/shop.ts";
import type { LiveCell, TestNode } from "../../../system/e2e/harness/cell.ts";

export async function dayOf(node: TestNode, topic = ""): Promise<Throughput> {
  return (await (await fetch(`${node.url}/throughput?topic=${topic}`)).json()) as Throughput;
}

export function totalsOf({ ended, failed }: Throughput): [ended: number, failed: number] {
  return [ended.reduce((a, b) => a + b), failed.reduce((a, b) => a + b)];
}

export async function hasStarts(cell: LiveCell, count: number): Promise<void> {
  const days = (): Promise<Throughput[]> => Promise.all(cell.alive().map((node) => dayOf(node)));
  await cell.waitFor(`${count} starts`, async () => (await days()).every(({ starts }) => starts.length === count));
}

export async function expectExactThroughDeploys(embedded: boolean): Promise<void> {
  await using cell = await openShop({ embedded, nodes: 3 });
  const [payments = "", webhooks = ""] = cell.topics;
  let sent = 0;
  const work = async (): Promise<void> => {
    const ids = tasksOf(60, () => ({ id: `task-${sent++}`, ms: 20 }));
    await send(cell, payments, ids);
    const flaky = ids.slice(0, 5).map((task) => ({ ...task, error: "busy", fails: "for now" as const, succeedsAt: 2 }));
    await send(cell, webhooks, flaky);
  };
  for (const node of cell.nodes) {
    await work();
    expect(await node.drain()).toBe(0);
    await work();
    await cell.restart(node);
    await cell.ready();
  }
  await cell.waitFor("all effects", () => cell.effects().filter(({ kind }) => kind === "effect").length === 390);
  await cell.settled();
  await cell.drainCleanly();
  await cell.restartAll();
  await cell.ready();
  await hasStarts(cell, 9);
  const failures = cell.effects().filter(({ kind }) => kind === "start").length - 390;
  expect(failures).toBeGreaterThanOrEqual(30);
  for (const node of cell.nodes) {
    expect(totalsOf(await dayOf(node))).toEqual([390, failures]);
    expect(totalsOf(await dayOf(node, payments))).toEqual([360, 0]);
    expect(totalsOf(await dayOf(node, webhooks))).toEqual([30, failures]);
    const { unknown, gaps, starts, fromMs } = await dayOf(node);
    expect([...unknown, ...gaps].map(([from]) => from)).toEqual([fromMs]);
    expect(unknown[0]![1]).toBeLessThanOrEqual(starts[2]!.atMs);
  }
}
