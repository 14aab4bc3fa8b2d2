/** A cell that runs `shop-module.ts`. */
import { join } from "node:path";
import type { Overview } from "../../../src/admin/api/overview.ts";
import { type CellOptions, LiveCell, type TestNode } from "../../system/e2e/harness/cell.ts";
import type { ShopWork } from "./shop-module.ts";
import type { NewTask } from "../../system/e2e/harness/topics.ts";

const BATCH = 5_000;

export interface ShopTask extends ShopWork, Readonly<Record<string, unknown>> {
  readonly id: string;
  readonly key?: string | Uint8Array;
  readonly runAt?: number;
}

export function openShop(options: CellOptions): Promise<LiveCell> {
  const modules = [join(import.meta.dir, "shop-module.ts")];
  return LiveCell.open({ topics: ["payments", "webhooks"], partitions: 3, modules, ...options });
}

export function tasksOf(count: number, task: (index: number) => ShopTask): ShopTask[] {
  return Array.from({ length: count }, (_, index) => task(index));
}

export async function send(cell: LiveCell, topic: string, tasks: readonly ShopTask[]): Promise<void> {
  const records = tasks.map(({ id, key = null, runAt, ...payload }, index): NewTask => ({
    id,
    key,
    partition: index % cell.partitions,
    value: JSON.stringify(payload),
    headers: runAt === undefined ? {} : { "run-at": `${runAt}` },
  }));
  for (let from = 0; from < records.length; from += BATCH) await cell.produce(records.slice(from, from + BATCH), topic);
}

export async function overviewOf(node: TestNode): Promise<Overview> {
  return (await (await fetch(`${node.url}/overview`)).json()) as Overview;
}
