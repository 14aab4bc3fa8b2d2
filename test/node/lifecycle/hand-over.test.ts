import { expect, test } from "bun:test";
import { isLater } from "../../../src/core/protocol/identity.ts";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import type { RunningNode } from "../../../src/node/lifecycle/node.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { until } from "../../support/until.ts";

const MAILS = Array.from({ length: 30 }, (_, index) => ({ value: `${index}` }));
const IN_A_CELL = { singleNode: false, drainTimeoutMs: 6_000 };

function owned(node: RunningNode): number {
  return node.status()!.core.partitions.filter(({ pid }) => !isLater(pid)).length;
}

test("M19: only the draining node has a handler for its long task: others take the mails, and it commits", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("exports", [], 1);
  await cell.produce("mails", [], 3);
  const runs: string[] = [];
  const exportEnds = Promise.withResolvers<void>();
  const execute: TaskDefinition["execute"] = async ({ topic, partition, offset }) => {
    runs.push(`${topic}/${partition}/${offset}`);
    if (topic === "exports" && offset === 0) await exportEnds.promise;
  };
  const mails = { topic: "mails", execute };
  const both = tasksOf(mails, { topic: "exports", execute });
  const exporter = await cell.start(both, { nodeId: "a", ...IN_A_CELL });
  const others: RunningNode[] = [];
  for (const nodeId of ["b", "c"]) others.push(await cell.start(tasksOf(mails), { nodeId, ...IN_A_CELL }));
  try {
    await until(() => others.every((node) => owned(node) > 0));
    await cell.produce("exports", [{ value: "0" }, { value: "1" }]);
    await until(() => runs.length === 2);
    void exporter.stop();
    await cell.produce("exports", [{ value: "2" }]);
    await cell.produce("mails", MAILS);
    await until(() => runs.length === 2 + MAILS.length);
    expect(owned(exporter)).toBe(0);
  } finally {
    exportEnds.resolve();
  }
  expect(await exporter.ended).toMatchObject({ clean: true, error: null });
  expect(await cell.offsets("exports")).toMatchObject([{ committed: 2 }]);
  expect(runs).toHaveLength(2 + MAILS.length);
  expect(new Set(runs).size).toBe(runs.length);
});
