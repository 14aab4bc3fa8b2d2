/** Runs the refund as docs/tasks/on-failed.md prints it. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { startTestCell } from "../../src/testing/index.ts";
import { blocks } from "../docs/markdown.ts";
import { temporaryFolder } from "../support/servers/processes.ts";

const ROOT = join(import.meta.dir, "../..");
const SHOP = `import { FailedForGood } from "vouch";
export const [stock, states, refunds] = [new Set(["tea"]), new Map(), []];
export const orders = {
  shipUnlessRefunded(id, item) {
    if (!stock.has(item)) throw new FailedForGood("sold out");
    return states.getOrInsert(id, "shipped") === "shipped";
  },
  markRefundedUnlessShipped: (id) => states.getOrInsert(id, "refunded") === "refunded",
};
export const payments = { refund: (id) => refunds.push(id), hasRefund: (id) => refunds.includes(id) };`;

test("only a dead order is refunded, once, and is not shipped afterwards", async () => {
  await using stack = new AsyncDisposableStack();
  const { path } = stack.adopt(await temporaryFolder("vouch-refund"), (folder) => folder.remove());
  const page = await Bun.file(join(ROOT, "docs/tasks/on-failed.md")).text();
  const files = { "shop.ts": SHOP, "tasks.ts": blocks(page, "ts").find((code) => code.includes("./shop.ts"))! };
  for (const [name, code] of Object.entries(files))
    await Bun.write(join(path, name), code.replace('"vouch"', JSON.stringify(join(ROOT, "src/definitions.ts"))));
  const { stock, states, refunds } = await import(join(path, "shop.ts"));
  const cell = stack.use(await startTestCell((await import(join(path, "tasks.ts"))).default, { timeoutMs: 60_000 }));

  await cell.run("orders", { item: "tea" }, { id: "shipped" });
  await cell.run("orders", { item: "tea" }, { id: "parked", lose: "request" });
  await cell.run("orders", Buffer.from("{"), { id: "invalid" });
  for (const id of ["dead", "dead"]) await cell.send("orders", { item: "rum" }, { id });
  await cell.settle();
  stock.add("rum");
  const again = await cell.run("orders", { item: "rum" }, { id: "dead" });
  await cell.settle();
  expect(again).toMatchObject({ result: "dead", error: { message: "this order is refunded" } });
  expect([refunds, Object.fromEntries(states)]).toEqual([["dead"], { shipped: "shipped", dead: "refunded" }]);
});
