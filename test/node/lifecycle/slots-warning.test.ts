import { expect, test } from "bun:test";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";

test("a node warns about a definition that wants more slots than the node has", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.start(tasksOf({ concurrency: 500 }, { topic: "mails", concurrency: 100 }));
  expect(cell.logged.flatMap(Object.values).filter((text) => String(text).includes("concurrency"))).toEqual([
    "topic orders has concurrency 500, but this node runs at most 100 handlers; raise --concurrency",
  ]);
});
