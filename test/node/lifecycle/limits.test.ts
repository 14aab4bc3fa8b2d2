import { expect, test } from "bun:test";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";

test("after a drain of all nodes, a limited topic does not wait for a quarantine [long]", async () => {
  await using cell = await EmbeddedCell.open();
  for (let life = 0; life < 2; life++) {
    await cell.produce("orders", [{ value: "{}" }]);
    const started = Promise.withResolvers<void>();
    const tasks = tasksOf({ limits: { concurrency: 1 }, effectSettleMs: 600_000, execute: () => started.resolve() });
    const node = await cell.start(tasks);
    await started.promise;
    await node.stop();
  }
  expect(cell.logged.filter(({ level }) => level === "error")).toEqual([]);
});

test("a test cell skips the time that tasks wait for their rate [long]", async () => {
  const limits = { concurrency: 1, perSecond: 0.001 };
  const definition = { topic: "mails", onUnknown: "park", onError: "retry", limits, execute() {} } as const;
  await using cell = await startTestCell([definition], { timeoutMs: 30_000 });
  for (let i = 0; i < 3; i++) await cell.send("mails", {});
  expect((await cell.settle()).map(({ result }) => result)).toEqual(["executed", "executed", "executed"]);
});
