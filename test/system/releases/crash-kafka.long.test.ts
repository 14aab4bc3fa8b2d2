/** A crash in a cell of the last release and of today, on Kafka (R31). */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { sharedServers } from "../../support/cluster-servers.ts";
import { LAST_RELEASE, namesOf, PaymentCell, TODAY } from "./cell.ts";

const module = join(import.meta.dir, "booking-tasks.ts");
const NAMES = ["pay-0", "pay-1", "pay-2", "pay-3"];
/** Well after the move, and well within `effectSettleMs`. */
const BOOKED_AFTER_MS = 18_000;

test("a task that has moved after a crash waits for its late effect when only nodes of the last release are left", async () => {
  await using cell = await PaymentCell.open("crash", await sharedServers());
  const old = await cell.checkOut(LAST_RELEASE);
  await cell.admin.createTopic(cell.name, NAMES.length);
  const leader = cell.start("n1", { module, root: TODAY });
  await cell.waitFor("the election", () => leader.output().includes("n1 leads epoch"));
  const [victim] = ["n2", "n3", "n4"].map((nodeId) => cell.start(nodeId, { module, root: old }));
  for (const node of cell.nodes) await cell.waitFor("the node", () => cell.isReady(node));
  const send = async (): Promise<void> => {
    const producer = cell.log.producer();
    await producer.send(
      cell.name,
      NAMES.map((name, partition) => ({ partition, value: JSON.stringify(name), headers: { "task-id": name } })),
    );
    await producer.close();
  };
  // Each node runs one task.
  await cell.waitFor("the assignment", async () => {
    const lines = await cell.metrics(`vouch_commit_lag{topic="${cell.name}"`);
    return lines.length === NAMES.length;
  });
  await send();
  await cell.waitFor("the starts", () => cell.paid().length === NAMES.length);

  victim!.kill("SIGKILL");
  const booked = Bun.sleep(BOOKED_AFTER_MS).then(() => writeFileSync(`${cell.ledger}.booked`, ""));
  await cell.waitFor("the move", async () => (await cell.offsets()).some(({ committed }) => committed === 1));
  expect((await cell.offsets(`${cell.name}.later`))[0]!.logEnd).toBeGreaterThan(0);
  leader.kill("SIGKILL");
  await send(); // a duplicate has no due time, so only the new leader can make it wait
  await booked;
  await cell.settled(NAMES);
  await cell.waitFor("the due partitions", async () => {
    const due = (await cell.offsets(`${cell.name}.later`)).slice(1);
    return due.some(({ logEnd }) => logEnd > 0) && due.every(({ committed, logEnd }) => (committed ?? 0) === logEnd);
  });
  expect(namesOf(cell.paid()).sort()).toEqual(NAMES);
  expect((await cell.offsets(`${cell.name}.parked`)).filter(({ logEnd }) => logEnd > 0)).toEqual([]);
});
