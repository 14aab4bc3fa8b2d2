/** Runs the example of docs/tasks/on-failed.md and the recipe for a refund together, on a table in SQLite. */
import { afterAll, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { blocks } from "../../project/docs/markdown.ts";
import { recipe } from "../../project/docs/recipes.ts";
import { shopModule } from "../../project/docs/shop.ts";
import { importIn, temporaryProject } from "../../support/project.ts";
import { alsoInNodejs } from "../../support/nodejs/same-tests.ts";

const ROOT = join(import.meta.dir, "../../..");
const SHOP = shopModule(`import { FailedForGood } from "vouch";
  export const [stock, refunds, lostRequests] = [new Set(["tea"]), [], new Set()];
  function checkStock(item) {
    if (!stock.has(item)) throw new FailedForGood("sold out");
  }
  function pack() {}
  async function refund(id) {
    if (lostRequests.delete(id)) throw new Error("the connection broke");
    await new Promise((resolve) => setTimeout(resolve, 50)); // meanwhile, a look-up finds nothing
    refunds.push(id);
  }
  const hasRefund = (id) => refunds.includes(id);`);

const stack = new AsyncDisposableStack();
afterAll(() => stack.disposeAsync());
const project = stack.use(await temporaryProject("vouch-refund"));
const [marking] = blocks(readFileSync(join(ROOT, "docs/tasks/on-failed.md"), "utf8"), "ts");
const { sql, stock, refunds, lostRequests } = await importIn(project, "shop.ts", SHOP);
const { default: marks } = await importIn(project, "marking.ts", marking!);
const [orderTasks, refundTasks] = (await importIn(project, "refunding.ts", recipe("on-failed/refund.ts"))).default;

async function onFailed(...call: unknown[]): Promise<unknown> {
  await marks.onFailed(...call);
  return orderTasks.onFailed(...call);
}
const cell = stack.use(await startTestCell([{ ...orderTasks, onFailed }, refundTasks], { timeoutMs: 60_000 }));

async function place(name: string, count: number, state = "new"): Promise<string[]> {
  const ids = Array.from({ length: count }, (_, i) => `${name}-${i}`);
  for (const id of ids) await sql`insert into orders (id, state) values (${id}, ${state})`;
  return ids;
}

async function fail(ids: readonly string[]): Promise<void> {
  await cell.sendMany(
    "orders",
    ids.map((id) => ({ id, payload: { item: "gin" } })),
  );
  await cell.settle();
}

async function expectOrders(ids: readonly string[], state: string, refundCount: number): Promise<void> {
  const states = new Map((await sql`select id, state from orders`).map(Object.values));
  const found = ids.map((id) => [id, states.get(id), refunds.filter((each: string) => each === id).length]);
  expect(found).toEqual(ids.map((id) => [id, state, refundCount]));
}

test("the check finds a refund that had nothing to do executed", async () => {
  const [shipped = ""] = await place("idle-shipped", 1, "shipped");
  const [claimed = "", owed = ""] = await place("idle", 2);
  await sql`update orders set state = 'refunded', refund_task = 'another' where id = ${claimed}`;
  const ask = (order: string): Promise<string> => refundTasks.check({ id: "mine", payload: order });
  expect(await Promise.all([shipped, claimed, "no-such-order"].map(ask))).toEqual(Array(3).fill("executed"));
  expect(await ask(owed)).toBe("not-executed");
});

test("only a dead order is refunded, once, and is not shipped afterwards", async () => {
  const [shipped = "", parked = "", invalid = "", dead = ""] = await place("order", 4);
  await cell.run("orders", { item: "tea" }, { id: shipped });
  expect(await cell.run("orders", { item: "tea" }, { id: parked, lose: "request" })).not.toHaveProperty("closed");
  expect(await cell.run("orders", Buffer.from("{"), { id: invalid })).not.toHaveProperty("closed");
  for (const id of [dead, dead]) await cell.send("orders", { item: "rum" }, { id });
  await cell.send("refunds", shipped);
  await cell.settle();
  stock.add("rum");
  const again = await cell.run("orders", { item: "rum" }, { id: dead });
  await cell.settle();
  expect(again).toMatchObject({ result: "dead", closed: true, error: { message: "this order is refunded" } });
  await expectOrders([shipped], "shipped", 0);
  await expectOrders([parked], "needs review", 0);
  await expectOrders([invalid], "failed", 0);
  await expectOrders([dead], "refunded", 1);
});

test("ten orders that were refunded under other ids, and before the column existed, are not refunded again", async () => {
  const ids = await place("earlier", 10, "refunded");
  refunds.push(...ids);
  await fail(ids);
  await expectOrders(ids, "refunded", 1);
});

test("two ids that run at the same time refund once", async () => {
  const ids = await place("racing", 10);
  await cell.sendMany(
    "refunds",
    ids.flatMap((payload) => [{ payload }, { payload }]),
  );
  await cell.settle();
  await expectOrders(ids, "refunded", 1);
});

test("a run that ends between the row and the payment still refunds, also one from before the column", async () => {
  const ids = [...(await place("cut", 1)), ...(await place("cut-earlier", 1, "refunded"))];
  lostRequests.add(ids[0]);
  await fail(ids);
  await expectOrders(ids, "refunded", 1);
});

test("50 orders that fail twice stay refunded", async () => {
  const ids = await place("twice", 50);
  await fail(ids);
  await fail(ids);
  await expectOrders(ids, "refunded", 1);
});

alsoInNodejs(import.meta.path, "none");
