/** A cell on Kafka whose nodes run `refund-tasks.ts`. */
import { join } from "node:path";
import { type NewPayment, PARTITIONS, PaymentCell } from "../../system/releases/cell.ts";
import { sharedServers } from "../../support/cluster-servers.ts";
import type { ChildProcess } from "../../support/servers/processes.ts";

export const REFUND_MODULE = join(import.meta.dir, "refund-tasks.ts");

export async function openRefundCell(): Promise<PaymentCell> {
  const cell = await PaymentCell.open(`orders-${crypto.randomUUID().slice(0, 8)}`, await sharedServers());
  for (const suffix of ["", "-refunds"]) await cell.admin.createTopic(cell.name + suffix, PARTITIONS);
  return cell;
}

export async function startReady(cell: PaymentCell, nodeIds: readonly string[], options = {}): Promise<ChildProcess[]> {
  const nodes = nodeIds.map((nodeId) => cell.start(nodeId, { module: REFUND_MODULE, options }));
  for (const node of nodes) await cell.waitFor("a ready node", () => cell.isReady(node));
  return nodes;
}

export function ordersNamed(prefix: string, length: number): NewPayment[] {
  return Array.from({ length }, (_, i) => ({ name: `${prefix}-${i}`, id: `${prefix}-${i}` }));
}
