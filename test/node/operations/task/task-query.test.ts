import { expect, test } from "bun:test";
import type { TaskDefinition } from "../../../../src/tasks/definition/define.ts";
import { FailedForGood, NothingHappened } from "../../../../src/tasks/errors/outcome-errors.ts";
import { FIRST_PAGE } from "../../../../src/admin/api/history.ts";
import { nameText } from "../../../../src/admin/text/task-end-text.ts";
import { mergeTask } from "../../../../src/admin/task-state/task-merge.ts";
import type { RunningNode } from "../../../../src/node/lifecycle/running-node.ts";
import { EmbeddedCell, tasksOf } from "../../../support/embedded-cell.ts";
import { findsOnlySuccesses } from "../../../support/checks.ts";

async function ask(node: RunningNode, id: string) {
  const question = { id, topic: "" };
  return mergeTask(question, [{ nodeId: "a", url: "", error: "", answer: await node.task(question) }], null);
}

test("E3: after a restart of the whole cell, the node still reports how, where and when each task ended", async () => {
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
  const tasks = tasksOf({ execute, retry: { attempts: 1, delaysMs: [] }, check: findsOnlySuccesses });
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
  const byPosition = (await ask(node, "orders:0:3")).records.map(({ offset, asked }) => [offset, asked]);
  expect(byPosition).toEqual([
    [3, true],
    [0, false],
  ]);
  const hour = { sinceMs: Date.now() - 3_600_000, untilMs: Date.now() };
  const history = await node.history({ topic: "", outcomes: [], ...hour, page: FIRST_PAGE });
  expect(new Set(history!.tasks.map(({ offset }) => offset))).toEqual(new Set([0, 1, 2, 3]));
});

test("a task is found by the position that `history` prints, also if its `.later` has another name", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [{ value: "1" }]);
  const execute: TaskDefinition["execute"] = (_, { attempt }) => {
    if (attempt === 1) throw new NothingHappened("not now");
  };
  const node = await cell.start(tasksOf({ execute, laterTopic: "waits" }), { retryInPlaceMs: 1 });
  const question = { topic: "", outcomes: ["executed" as const], sinceMs: 0, page: FIRST_PAGE };
  const executed = async () => (await node.history({ ...question, untilMs: Date.now() }))?.tasks[0];
  while ((await executed()) === undefined) await Bun.sleep(20);
  const [place] = nameText((await executed())!).split(" ");
  expect(place).toStartWith("orders.later:");
  // `history` reads the journal itself, so it can be ahead of the node's index.
  while ((await ask(node, place!)).state === "finished") await Bun.sleep(20);
  for (const name of [place!, place!.replace("orders.later", "waits")])
    expect((await ask(node, name)).state).toBe("executed");
});

test("a task that waits or is dead is found by its id after the dedup window has forgotten that id", async () => {
  await using cell = await EmbeddedCell.open();
  const record = (id: string, more = {}) => ({ value: JSON.stringify(id), headers: { "task-id": id, ...more } });
  await cell.produce("orders", [record("waits", { "run-at": String(Date.now() + 86_400_000) }), record("dies")]);
  const execute: TaskDefinition["execute"] = ({ id }) => {
    if (id === "dies") throw new FailedForGood("never");
  };
  const node = await cell.start(tasksOf({ execute }), { remember: 100 });
  const committed = async (offset: number): Promise<void> => {
    while ((await cell.offsets("orders"))[0]?.committed !== offset) await Bun.sleep(20);
  };
  await committed(2);
  for (let round = 1; round <= 4; round++) {
    await cell.produce(
      "orders",
      Array.from({ length: 200 }, (_, i) => record(`${round}-${i}`)),
    );
    await committed(2 + 200 * round);
  }
  while (node.status()!.openLetters?.["orders"]?.dead !== 1) await Bun.sleep(20);
  const states = await Promise.all(["1-0", "waits", "dies"].map(async (id) => (await ask(node, id)).state));
  expect(states).toEqual(["unknown", "later", "dead"]);
});
