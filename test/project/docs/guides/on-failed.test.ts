/** The page's first module is in effects/modules.ts, and in test/sdk/testing/refund-recipe.test.ts. */
import { expect, test } from "bun:test";
import { FailedForGood, type Task } from "../../../../src/definitions.ts";
import { startTestCell } from "../../../../src/sdk/testing/index.ts";
import { until } from "../../../support/until.ts";
import { example, keysOf } from "./examples.ts";
import { startGuideNode } from "./shell.ts";

const PARKS = { onError: "unknown", onUnknown: "park" } as const;
const orders = {
  topic: "orders",
  ...PARKS,
  execute({ payload }: Task<string>): never {
    throw payload === "sold out" ? new FailedForGood(payload) : new Error(payload);
  },
};

/** A topic that only notes its payloads. */
function inbox(topic: string, payloads: unknown[]) {
  return { topic, ...PARKS, execute: ({ payload }: Task<unknown>): void => void payloads.push(payload) };
}

test("a dead order is refunded and closed, and a parked or invalid one is not", async () => {
  const refunds: unknown[] = [];
  const tasks = [{ ...orders, ...(await keysOf(example("on-failed", "refunds"))) }, inbox("refunds", refunds)];
  await using cell = await startTestCell(tasks, { timeoutMs: 120_000 });
  expect(await cell.run("orders", "sold out", { id: "order-1" })).toMatchObject({ result: "dead", closed: true });
  expect(await cell.run("orders", "no answer", { id: "order-2" })).toMatchObject({ result: "parked" });
  const invalid = await cell.run("orders", Buffer.from("{"), { id: "order-3" });
  expect(invalid).toMatchObject({ result: "dead", reason: "invalid" });
  await cell.settle();
  expect(refunds).toEqual(["order-1"]);
});

test("an order that fails twice sends two notices", async () => {
  const notices: unknown[] = [];
  const tasks = [{ ...orders, ...(await keysOf(example("on-failed", "randomUUID"))) }, inbox("notices", notices)];
  await using cell = await startTestCell(tasks, { timeoutMs: 120_000 });
  for (let i = 0; i < 2; i++) await cell.run("orders", "sold out", { id: "order-1" });
  await cell.settle();
  expect(notices).toEqual(Array(2).fill({ order: "order-1", error: "sold out" }));
});

test("a call that has failed for good is made again by vouch rerun, and its order is not", async () => {
  const calls: string[] = [];
  const execute = (task: Task<string>): never => (calls.push("execute"), orders.execute(task));
  const onFailed = (): void => {
    if (calls.push("onFailed") === 2) throw new FailedForGood("a bug");
  };
  await using node = await startGuideNode({ ...orders, execute, onFailed });
  await node.client.send("orders", "sold out");
  await until(async () => (await (await fetch(`${node.url}/failed?topic=orders.dead`)).text()).includes("a bug"), {
    everyMs: 100,
  });
  await node.shell(example("on-failed", "vouch rerun"));
  await until(() => calls.length === 3);
  expect(calls).toEqual(["execute", "onFailed", "onFailed"]);
});
