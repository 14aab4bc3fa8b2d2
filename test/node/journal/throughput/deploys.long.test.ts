import { expect, test } from "bun:test";
import type { Throughput } from "../../../../src/admin/api/throughput.ts";
import { PARTITIONS, PaymentCell, TODAY } from "../../../system/releases/cell.ts";
import { expectExactThroughDeploys, totalsOf } from "./deploys.ts";

test("on Kafka, the day's counts are exact through a rolling deploy and a stop of all nodes", () =>
  expectExactThroughDeploys(false));

test("0.9.0 passes over tallies and sums, and its own time is unknown afterwards", async () => {
  await using cell = await PaymentCell.open("rollback", null);
  const old = await cell.checkOut("61217003");
  const payments = (name: string) =>
    Array.from({ length: 30 }, (_, i) => ({ name: `${name}-${i}`, id: `${name}-${i}` }));
  const day = (): Promise<Throughput> => cell.ask("/throughput") as Promise<Throughput>;
  // With 50 remembered ids, 30 make a sum due.
  const start = async (root: string): Promise<void> => {
    const node = cell.start("n1", { root, options: { singleNode: true, remember: 50 } });
    await cell.waitFor("the node", () => cell.isReady(node));
  };
  const pay = async (name: string): Promise<void> => {
    await cell.send(payments(name));
    await cell.settled(payments(name).map((payment) => payment.name));
  };
  await cell.admin.createTopic(cell.name, PARTITIONS);
  await start(TODAY);
  await pay("new");
  await cell.send([{ name: "last", id: "last" }]);
  await cell.settled(["last"]);
  const journal = cell.log.journal("rollback.journal");
  const hasSum = async (): Promise<boolean> =>
    (await journal.read(0, 0)).records.some(({ value }) => Buffer.from(value!).includes("firstStep"));
  await cell.waitFor("a sum", hasSum);
  expect(await cell.stop("SIGTERM")).toEqual([0]);

  await start(old);
  const rolledBackMs = Date.now();
  await cell.send(payments("new"));
  await cell.settled();
  await pay("old");
  expect(cell.paid()).toHaveLength(61);
  expect(await cell.command(["history", "--json"], old).text()).toContain("last");
  expect(cell.output()).not.toMatch(/"level":"error"/);
  expect(await cell.stop("SIGTERM")).toEqual([0]);

  await start(TODAY);
  await cell.waitFor("the second start", async () => (await day()).starts.length === 2);
  const { unknown, starts } = await day();
  expect(totalsOf(await day())).toEqual([31, 0]);
  expect(unknown).toHaveLength(2);
  expect(unknown[1]!.every((ms) => ms >= rolledBackMs && ms <= starts[1]!.atMs)).toBe(true);
});
