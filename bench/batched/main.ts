/**
 * `bun run bench batched [--tasks N]`: a cell of 3 inserts a row for each task into PostgreSQL, one by one and with
 * `batched`. It needs Debian's package `postgresql`. Default: 200,000 tasks.
 */
import { parseArgs } from "node:util";
import { INSERT_SLOTS, startInserts } from "./inserts.ts";
import { type Phases, watchPhases } from "../compare/phases.ts";
import { measure, takeSample } from "../harness/sample.ts";
import { openStage } from "../harness/stage.ts";
import { wholeNumber } from "../harness/options.ts";
import { machineText, numberText, tableText } from "../harness/report.ts";
import { fillTopic } from "../harness/topic.ts";

const { values } = parseArgs({ options: { tasks: { type: "string" } } });
const tasks = wholeNumber("tasks", values.tasks, 200_000);

await using stage = await openStage(false);
await fillTopic(stage.log, tasks, "uuid");
const lines = [["rows per insert", "tasks per second, cold", "warm", "CPU of the nodes per task, warm, µs"]];
for (const batchSize of [1, 100]) {
  const { cold, warm } = await takeSample("inserts", async (name) => {
    await using stack = new AsyncDisposableStack();
    const { cell } = await startInserts(stage, { name, tasks, batchSize }, stack);
    let phases!: Phases;
    await measure(cell, async () => void (phases = await watchPhases(cell)));
    return phases;
  });
  lines.push([
    String(batchSize),
    ...[cold.tasksPerSecond, warm.tasksPerSecond, warm.cpuUs].map((figure) => numberText(figure)),
  ]);
}
console.log(
  `${machineText}; the servers on the same machine; ${numberText(tasks, 0)} tasks, 3 x ${INSERT_SLOTS} slots\n`,
);
console.log(tableText(lines));
