import { expect, test } from "bun:test";
import { defineTasks } from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";

test("a test cell skips the time that the rate of a key takes", async () => {
  const tasks = defineTasks({
    topic: "exports",
    onUnknown: "park",
    onError: "retry",
    limits: { perKey: { perSecond: 0.01 } },
    execute() {},
  });
  await using cell = await startTestCell(tasks, { timeoutMs: 60_000 });
  for (let i = 0; i < 3; i++) await cell.send("exports", {}, { key: "big" });
  expect((await cell.settle()).map(({ result, attempts }) => `${result} ${attempts}`)).toEqual(
    Array(3).fill("executed 1"),
  );
});
