/** The batch function of the chaos run, and its judge, on the embedded log without faults. */
import { expect, test } from "bun:test";
import { batched } from "../../../src/definitions.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { temporaryFolder, waitUntil } from "../../support/servers/processes.ts";
import { createBatchFunction } from "./batches.ts";
import { BATCH_PAUSE_MS, BATCHES, type ChaosTask, RETRY } from "./features.ts";
import { judge } from "./judge.ts";
import { TaskRecord } from "./record.ts";

const TASKS = 200;
const SPECIAL: Readonly<Record<number, Partial<ChaosTask>>> = {
  10: { failures: 1 },
  11: { snoozes: 1 },
  50: { spoilsCall: "slow", workMs: 500 },
  100: { spoilsCall: "half-done" },
  150: { spoilsCall: "refused" },
};

test("calls that are refused, half done or slow leave histories that the judge finds clean [long]", async () => {
  await using folder = await temporaryFolder("vouch-batches");
  const record = new TaskRecord(folder.path);
  const common = { feature: "batched", topic: "orders", hasCheck: true, workMs: 0, retryAfterMs: BATCH_PAUSE_MS };
  const tasks = Array.from({ length: TASKS }, (_, task) => ({ ...common, task, ...SPECIAL[task] }));
  for (const each of tasks) {
    record.add(each.task, { type: "sent", ...each });
    record.add(each.task, { type: "acknowledged" });
  }
  const isExecuted = (task: number): boolean => record.historyOf(task).some(({ type }) => type === "effect");
  await using cell = await EmbeddedCell.open();
  await cell.produce(
    "orders",
    tasks.map((task) => ({ key: "one partition", value: JSON.stringify(task) })),
  );
  await cell.start(
    tasksOf({
      startAt: "earliest",
      execute: batched(createBatchFunction(record, "node1"), BATCHES),
      check: ({ payload }) => {
        const { task } = payload as ChaosTask;
        record.add(task, { type: "check", node: "node1", executed: isExecuted(task) });
        return isExecuted(task) ? "executed" : "not-executed";
      },
    }),
  );
  await waitUntil("all effects", () => tasks.every(({ task }) => isExecuted(task)), 100_000, 500);
  const calm = { load: { from: 0, to: 0 }, doubts: [], faults: [], pauses: [], stalls: [] };
  const run = { ...calm, attempts: RETRY.attempts, batchSize: BATCHES.size };
  expect(await judge(record.histories(), run)).toMatchObject({
    clean: true,
    outcomes: { executed: TASKS },
    batchCalls: { slow: 1, "half-done": 1, refused: 1 },
  });
});
