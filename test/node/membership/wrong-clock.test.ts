/** R23c: whole nodes whose wall clocks are wrong. */
import { expect, test } from "bun:test";
import { runtimeOptions } from "../../../src/node/lifecycle/node.ts";
import { type RunningNode, startRuntime } from "../../../src/node/lifecycle/running-node.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { until } from "../../support/until.ts";

const HOUR = 3_600_000;

const clockAlarmsOf = (node: RunningNode): string =>
  node
    .status()!
    .raised!.flatMap(({ alarm, subject }) => (alarm === "clock" ? [subject] : []))
    .join();

test.each([
  ["the leader of two is an hour ahead", [HOUR, 0]],
  ["the leader of three is days behind [long]", [-72 * HOUR, 0, 0]],
])("if %s, all nodes name it, and tasks start at their time", async (_, errorsMs) => {
  await using cell = await EmbeddedCell.open();
  await using stack = new AsyncDisposableStack();
  const earlyMs: number[] = [];
  const tasks = tasksOf({ execute: (task) => void earlyMs.push(Number(task.header("run-at")) - Date.now()) });
  const produce = (inMs: number): Promise<void> => {
    const headers = { "run-at": String(Date.now() + inMs) };
    return cell.produce(
      "orders",
      [0, 1, 2].map((partition) => ({ partition, value: "{}", headers })),
      3,
    );
  };
  await produce(HOUR / 2);
  const nodes: RunningNode[] = [];
  stack.defer(async () => {
    await Promise.all(nodes.map((node) => node.stop()));
  });
  for (const [i, errorMs] of errorsMs.entries()) {
    const config = cell.config({ nodeId: `n${i}`, singleNode: false, startAt: "earliest", retryInPlaceMs: 200 });
    const options = runtimeOptions(config, tasks, { logger: cell.logger });
    nodes.push(await startRuntime({ ...options, self: { ...options.self, wallMs: () => Date.now() + errorMs } }));
    await until(() => nodes[0]!.status()!.core.leader !== "", { everyMs: 20 });
  }
  await until(() => nodes.every((node) => clockAlarmsOf(node) === "n0" && node.status()!.groupJoined), {
    everyMs: 20,
  });
  await produce(1_500);
  await until(() => earlyMs.length >= 3, { everyMs: 20 });
  expect(Math.max(...earlyMs)).toBeLessThanOrEqual(0);
  const waiting = (): number[] => nodes.flatMap((node) => Object.values(node.status()!.waitingTasks));
  await until(() => waiting().join() === "3", { everyMs: 20 });
  expect(earlyMs).toHaveLength(3);
});
