import { expect, test } from "bun:test";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { until } from "../../support/until.ts";

test("a node warns once of records without a key, in each topic that goes by keys", async () => {
  await using cell = await EmbeddedCell.open();
  let runs = 0;
  const execute = (): void => {
    runs++;
  };
  const tasks = tasksOf(
    { topic: "ordered", order: "key", execute },
    { topic: "limited", limits: { perKey: { concurrency: 1 } }, execute },
    { topic: "keyed", order: "key", execute },
    { topic: "plain", execute },
  );
  for (const { topic } of tasks)
    await cell.produce(topic, Array(2).fill({ value: "1", key: topic === "keyed" ? "a" : null }));
  await cell.start(tasks);
  await until(() => runs === 8);
  const warned = JSON.stringify(cell.logged).match(/\w+(?=: a record has no key)/g);
  expect(warned?.toSorted()).toEqual(["limited", "ordered"]);
});
