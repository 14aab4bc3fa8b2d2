import { expect, test } from "bun:test";
import { runHere } from "../../cli/run-here.ts";
import { addressOf, PaymentCell } from "./cell.ts";

test("beside 0.8.0, a count has the old node's tasks, and the old node and command refuse it", async () => {
  await using cell = await PaymentCell.open("payments", null);
  const old = await cell.checkOut("adf35ac9");
  await cell.admin.createTopic("payments", 2);
  const oldNode = cell.start("n1", { root: old, stage: "release" });
  const newNode = cell.start("n2", { stage: "release" });
  await cell.waitFor("a partition on each node", async () => {
    const owns = async (node: typeof oldNode): Promise<boolean> => {
      const status = await (await fetch(`http://${addressOf(node)}/status`)).json();
      return status.core.partitions.some(({ pid }: { pid: number }) => pid < 2);
    };
    return (await cell.isReady(oldNode)) && (await cell.isReady(newNode)) && (await owns(oldNode)) && owns(newNode);
  });
  const two = (name: string, more = {}) => [0, 1].map((i) => ({ id: `jan-${name}-${i}`, name, ...more }));
  await cell.send([
    ...two("paid"),
    ...two("dead", { fault: "dies" }),
    ...two("planned", { runAt: Date.now() + 3_600_000 }),
    ...two("slow", { fault: "hangs-before" }),
  ]);
  const argv = ["list", "payments", "--prefix", "jan-", "--count"];
  const expected = "payments: 8 tasks\n  2  executed\n  2  running\n  2  delayed\n  2  dead\n";
  await cell.waitFor("the totals", async () => (await cell.command(argv).nothrow().text()) === expected);
  expect([oldNode, newNode].map((node) => node.output().match(/hangs: slow/g)?.length)).toEqual([1, 1]);

  // Through the coordinator, the command chooses the node that can count.
  expect(await runHere([...argv, "--data-dir", cell.dataDir, "--cell", "payments"])).toMatchObject({
    code: 0,
    out: expected,
  });
  expect(await runHere([...argv, "--node", `http://${addressOf(oldNode)}`])).toMatchObject({
    code: 3,
    out: "",
    err: expect.stringContaining("--count needs a node of 0.9.0 or later"),
  });
  const { exitCode, stderr } = await cell.command(argv, old).nothrow();
  expect([exitCode, stderr.toString()]).toEqual([2, expect.stringContaining("--count")]);
});
