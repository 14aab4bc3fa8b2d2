/** Node processes that run `ledger-tasks.ts`. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ActionProgress } from "../../../../../src/admin/api/actions.ts";
import { runHere } from "../../../../cli/run-here.ts";
import {
  addressOf,
  type NewPayment,
  type NodeSetting,
  PARTITIONS,
  PaymentCell,
} from "../../../../system/releases/cell.ts";
import type { ClusterServers } from "../../../../support/cluster-servers.ts";
import type { ChildProcess } from "../../../../support/servers/processes.ts";

export function paymentsOf(kind: string, count: number, runAt?: number): NewPayment[] {
  return Array.from({ length: count }, (_, i) => ({
    name: `${kind}-${i}`,
    id: `${kind}-${i}`,
    ...(runAt && { runAt }),
  }));
}

export async function openLedgerCell(name: string, servers: ClusterServers | null): Promise<PaymentCell> {
  const cell = await PaymentCell.open(name, servers);
  for (const topic of [name, `${name}-receipts`]) await cell.admin.createTopic(topic, PARTITIONS);
  return cell;
}

export async function startNodes(cell: PaymentCell, ids: readonly string[], setting: NodeSetting = {}) {
  const nodes = ids.map((id) => cell.start(id, { module: join(import.meta.dir, "ledger-tasks.ts"), ...setting }));
  for (const node of nodes) await cell.waitFor("a ready node", () => cell.isReady(node));
  return nodes;
}

/** Returns the flags for the period of the bad deploy. */
export async function badDeploy(cell: PaymentCell, during: () => Promise<void>): Promise<string[]> {
  const since = new Date().toISOString();
  writeFileSync(`${cell.ledger}.broken`, "");
  await during();
  await cell.settled();
  rmSync(`${cell.ledger}.broken`);
  return ["--since", since, "--until", new Date().toISOString()];
}

export async function vouch(node: ChildProcess, ...argv: string[]) {
  const flags = ["--node", `http://${addressOf(node)}`, "--timeout-ms", "30000", "--json"];
  const { code, out, err } = await runHere([...argv, ...flags]);
  return { code, err, out, ...(Bun.JSONL.parse(out).at(-1) as Partial<ActionProgress>) };
}
