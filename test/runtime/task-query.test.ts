import { expect, setDefaultTimeout, test } from "bun:test";
import { FIRST_PAGE } from "../../src/inspect/history.ts";
import { mergeTask } from "../../src/inspect/task/task-merge.ts";
import type { RunningNode } from "../../src/runtime/running-node.ts";
import { EmbeddedCell, tasksOf } from "./embedded-cell.ts";

setDefaultTimeout(60_000);

async function ask(node: RunningNode, id: string) {
  const question = { id, topic: "" };
  return mergeTask(question, [{ nodeId: "a", url: "", error: "", answer: await node.task(question) }], null);
}

test("E3: after a restart of the whole cell, the node still tells how, where and when each task ended", async () => {
  await using cell = await EmbeddedCell.open();
  const record = (value: string, id: string) => ({ value, headers: { "task-id": id } });
  await cell.produce("orders", [
    record("1", "order-1"),
    { value: "2" },
    record("3", "order-3"),
    record("1", "order-1"),
  ]);
  const execute = (task: { readonly payload: unknown }): void => {
    if (task.payload === 3) throw new Error("no such customer");
  };
  const tasks = tasksOf({ execute, attemptsMax: 1, check: () => "not-executed" });
  const first = await cell.start(tasks);
  const ended = () => cell.offsets("orders");
  while ((await ended())[0]?.committed !== 4) await Bun.sleep(20);
  await first.stop();

  const node = await cell.start(tasks);
  while ((await ask(node, "order-1")).records.length < 2) await Bun.sleep(20);
  const run = { end: "executed", node: "a", attempts: 1 };
  expect((await ask(node, "order-1")).records).toMatchObject([
    { offset: 0, state: "executed", end: run },
    { offset: 3, state: "duplicate", end: { first: { offset: 0 } } },
  ]);
  expect((await ask(node, "orders:0:1")).records).toMatchObject([{ offset: 1, state: "executed", end: run }]);
  expect((await ask(node, "order-3")).records).toMatchObject([{ state: "dead", end: { letterTopic: "orders.dead" } }]);
  const byPlace = (await ask(node, "orders:0:3")).records.map(({ offset, asked }) => [offset, asked]);
  expect(byPlace).toEqual([
    [3, true],
    [0, false],
  ]);
  const hour = { sinceMs: Date.now() - 3_600_000, untilMs: Date.now() };
  const history = await node.history({ topic: "", outcomes: [], ...hour, page: FIRST_PAGE });
  expect(new Set(history!.tasks.map(({ offset }) => offset))).toEqual(new Set([0, 1, 2, 3]));
});
