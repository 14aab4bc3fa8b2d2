/** test/tasks/loading/recipes.test.ts runs the page's whole module, and its line for Debezium. */
import { expect, test } from "bun:test";
import { z } from "zod";
import { parseJson, type Task } from "../../../../src/definitions.ts";
import { startTestCell } from "../../../../src/sdk/testing/index.ts";
import { example, keysOf } from "./examples.ts";

async function cellWith(keys: object) {
  const ran: Task<unknown>[] = [];
  const tasks = {
    topic: "orders",
    onUnknown: "execute",
    execute: (task: Task<unknown>) => ran.push(task),
    ...keys,
  } as const;
  return Object.assign(await startTestCell(tasks, { timeoutMs: 60_000 }), { ran });
}

test("the schema takes the old and the new form, but an old id with the new form is a conflict", async () => {
  await using cell = await cellWith(await keysOf(example("payloads", "currency"), { z }));
  await cell.run("orders", { cents: 5 }, { id: "old" });
  await cell.run("orders", { cents: 5, currency: "USD" });
  expect(await cell.run("orders", { cents: 5, currency: "EUR" }, { id: "old" })).toMatchObject({ result: "parked" });
  expect(cell.ran.map(({ payload }) => payload)).toEqual(["EUR", "USD"].map((currency) => ({ cents: 5, currency })));
});

test("the filter skips records of another type, and those without one", async () => {
  await using cell = await cellWith(await keysOf(example("payloads", "filter:")));
  const results: string[] = [];
  for (const headers of [{ type: "paid" }, { type: "viewed" }, {}])
    results.push((await cell.run("orders", {}, { headers })).result);
  expect(results).toEqual(["executed", "passed-by", "passed-by"]);
});

test("two orders whose numbers JSON.parse would confuse both run", async () => {
  await using cell = await cellWith(await keysOf(example("payloads", "taskId:"), { parseJson }));
  const orders = [7, 2n ** 53n, 2n ** 53n + 1n];
  for (const order of orders) await cell.run("orders", { order });
  expect(cell.ran.map(({ id, payload }) => [id, payload])).toEqual(orders.map((order) => [String(order), { order }]));
});
