/** An `onFailed` that returns "close" beside 0.8.0, and after a rollback to it. Needs the repository's history. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import type { FailedReport } from "../../../src/admin/api/failures.ts";
import { sharedServers, TEST_TIMING } from "../../support/cluster-servers.ts";
import { PaymentCell, TODAY } from "./cell.ts";

const module = join(import.meta.dir, "closing-orders.ts");
const options = Object.fromEntries(Object.keys(TEST_TIMING).map((name) => [name, undefined]));
const ORDERS = Array.from({ length: 200 }, (_, i) => ({ id: `order-${i}`, name: "order" }));

test("0.8.0 closes nothing itself, and reruns no task that a newer node has closed", async () => {
  await using cell = await PaymentCell.open("closes", await sharedServers());
  await cell.admin.createTopic(cell.name, 2);
  const old = await cell.checkOut("adf35ac9");
  const start = async (stage: "refusing" | "working", ...roots: string[]): Promise<void> => {
    await cell.stop("SIGTERM");
    for (const [i, root] of roots.entries())
      cell.start(`n${i}`, { root, module, options, stage, variables: { RELEASE: root === old ? "old" : "new" } });
    for (const node of cell.nodes) await cell.waitFor("the cell", () => cell.isReady(node));
  };
  const idsOf = (name: string): string[] =>
    cell
      .paid()
      .flatMap((line) => (line.name === name ? line.id : []))
      .sort();
  const countOpen = async (): Promise<number> =>
    ((await cell.ask("/failed")) as FailedReport).groups.reduce((sum, { count }) => sum + count, 0);

  await start("refusing", old, TODAY);
  await cell.send(ORDERS);
  await cell.waitFor("the calls", () => cell.paid().length === ORDERS.length);
  expect(Math.min(idsOf("old").length, idsOf("new").length)).toBeGreaterThan(0);
  await cell.settled([], `${cell.name}.dead`);
  await cell.waitFor("the closes", async () => (await countOpen()) === idsOf("old").length);

  await start("working", old, old);
  await cell.command(["rerun", cell.name, "--all"], old);
  expect(idsOf("paid")).toEqual(idsOf("old"));
  expect(await countOpen()).toBe(0);
  const story = JSON.stringify(await cell.ask(`/task/story?id=${idsOf("new")[0]}`));
  expect(story).toContain("closed by onFailed");
});
