/** R33 on the embedded log. `test/system/simulation/receivers/blind-checks` has the cases that take minutes. */
import { expect, test } from "bun:test";
import { runtimeOptions } from "../../../src/node/lifecycle/node.ts";
import { startRuntime } from "../../../src/node/lifecycle/running-node.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { until } from "../../support/until.ts";

const orders = (...ids) => ids.map((id) => ({ value: "1", headers: [["task-id", id]] }));
const alarmOf = (node) => node.status().raised.find(({ alarm }) => alarm === "check-misses")?.message;

test("in vouch dev, the first task that the check misses raises the alarm, and the first hit ends it", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", orders("o-1"));
  let answer = "not-executed";
  const options = runtimeOptions(cell.config(), tasksOf({ check: () => answer, effectSettleMs: 30_000 }), cell);
  await using node = await startRuntime({ ...options, isDev: true });
  await until(() => alarmOf(node) !== undefined);
  expect(alarmOf(node)).toContain('succeeded: "o-1". After an error or a crash, such a task would run twice');
  answer = "executed";
  await until(() => alarmOf(node) === undefined);
});

test("a sample that throws is logged, and leaves nothing in the task's story", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", orders("o-1"));
  const node = await cell.start(tasksOf({ check: () => Promise.reject(new Error("no such table")) }));
  await until(() => JSON.stringify(cell.logged).includes("the check was tested on a task"));
  const story = async () => (await node.task({ topic: "orders", id: "o-1" })).journal;
  await until(async () => (await story()).ends.length > 0);
  expect((await story()).ends.map(({ outcome }) => outcome)).toEqual(["executed"]);
  expect(JSON.stringify(await story())).not.toContain("no such table");
});

test("a test cell takes no samples", async () => {
  let checks = 0;
  const check = () => (checks++, "not-executed");
  await using cell = await startTestCell({ topic: "orders", onUnknown: "park", execute() {}, check });
  for (const id of ["o-1", "o-2", "o-3"]) await cell.run("orders", 1, { id });
  expect(checks).toBe(0);
});
