import { expect, test } from "bun:test";
import { namesOf, type PaymentCell } from "../../system/releases/cell.ts";
import { openRefundCell, ordersNamed, startReady } from "./refund-cell.ts";

const NODE_IDS = ["n1", "n2", "n3"];
const STOPS = ["SIGKILL", "SIGKILL", "SIGTERM", "SIGTERM", "SIGTERM"] as const;

async function countSentRefunds(cell: PaymentCell): Promise<number> {
  return (await cell.offsets(`${cell.name}-refunds`)).reduce((sum, { logEnd }) => sum + logEnd, 0);
}

async function expectRefundedOnce(cell: PaymentCell, names: string[]): Promise<void> {
  await cell.settled(names);
  for (const topic of [`${cell.name}.dead`, `${cell.name}-refunds`]) {
    await cell.settled([], topic);
    const unfinished = () => cell.command(["list", topic, "--state", "running,waiting,delayed,in-doubt"]).text();
    await cell.waitFor(`no task in ${topic}`, async () => (await unfinished()) === "");
  }
  expect(namesOf(cell.paid()).sort()).toEqual(names.sort());
}

test("2,000 dead orders, a tenth of them sent twice, are each refunded once through two kills and a rolling deploy", async () => {
  await using cell = await openRefundCell();
  const nodes = await startReady(cell, NODE_IDS);
  const names: string[] = [];
  for (const [round, signal] of STOPS.entries()) {
    const orders = ordersNamed(`order-${round}`, 400);
    const at = round % nodes.length;
    const sending = (async () => {
      for (let i = 0; i < orders.length; i += 10) {
        await cell.send([...orders.slice(i, i + 10), orders[i + 1]!]);
        await Bun.sleep(100);
      }
    })();
    // The node stops while orders, calls and refunds are all under way.
    await cell.waitForPayments([orders[0]!]);
    nodes[at]!.kill(signal);
    await nodes[at]!.exited;
    nodes.splice(at, 1, ...(await startReady(cell, [NODE_IDS[at]!])));
    await sending;
    names.push(...namesOf(orders));
  }
  await expectRefundedOnce(cell, names);
  expect(await countSentRefunds(cell)).toBeGreaterThanOrEqual(2_200);
}, 600_000);
