/**
 * `bun run bench retries`: what a failure costs. A cell runs a backlog of tasks of 5 ms from real Kafka, once without
 * failures, and once with 1 % of the tasks failing at their first attempt. These throw a plain error, so each waits for
 * `effectSettleMs`, is checked, and runs again. The throughput includes that wait for the last of them.
 *
 *     --records N        default: 1,000,000
 *     --samples N        default: 5
 *     --nodes N          default: 3
 *     --against COMMIT   also runs the sources of another commit
 *     --profile          each node writes a CPU profile
 *     --json FILE
 */
import { parseArgs } from "node:util";
import { SLOTS, startCell, type Traffic } from "../harness/cell.ts";
import { measure, type Sample, takeSample } from "../harness/sample.ts";
import { openStage, sourcesOf, type Stage } from "../harness/stage.ts";
import { wholeNumber } from "../harness/options.ts";
import {
  machine,
  machineText,
  median,
  numberText,
  say,
  spreadText,
  tableText,
  writeReport,
} from "../harness/report.ts";
import { BENCH_PARTITIONS, BENCH_TOPIC, fillTopic } from "../harness/topic.ts";

const HANDLER_MS = 5;
const FAILS_ONE_IN = 100;
const TARGET_PERCENT = 30;

interface Row {
  readonly name: string;
  readonly fails: boolean;
  readonly root: string | undefined;
  readonly samples: (Sample & Traffic)[];
}

const text = { type: "string" } as const;
const { values } = parseArgs({
  options: { records: text, samples: text, nodes: text, against: text, json: text, profile: { type: "boolean" } },
});
const records = wholeNumber("records", values.records, 1_000_000);
const rounds = wholeNumber("samples", values.samples, 5);
const nodes = wholeNumber("nodes", values.nodes, 3);
const versions = [{ suffix: "", root: undefined as string | undefined }];
if (values.against !== undefined)
  versions.push({ suffix: ` at ${values.against}`, root: await sourcesOf(values.against) });
const pairs = versions.map(({ suffix, root }): { suffix: string; healthy: Row; failing: Row } => ({
  suffix,
  healthy: { name: `no failures${suffix}`, fails: false, root, samples: [] },
  failing: { name: `1 % fail once${suffix}`, fails: true, root, samples: [] },
}));
const rows = pairs.flatMap(({ healthy, failing }) => [healthy, failing]);

{
  await using stage = await openStage(values.profile === true);
  await fillTopic(stage.log, records, "numbered");
  for (let round = 0; round < rounds; round++) {
    // Every other round runs in reverse order. Otherwise each row would always run after the same one.
    for (const row of round % 2 === 0 ? rows : rows.toReversed()) row.samples.push(await take(stage, row));
  }
}

function take(stage: Stage, { name: label, fails, root }: Row): Promise<Sample & Traffic> {
  return takeSample(label, async (name) => {
    const job = { name, topic: BENCH_TOPIC, tasks: records, slots: SLOTS, handlerMs: HANDLER_MS, hasCheck: true };
    await using cell = startCell(stage, fails ? { ...job, failsOneIn: FAILS_ONE_IN } : job, { nodes, root });
    const sample = await measure(cell);
    say(`${name.padEnd(32)}${numberText(sample.tasksPerSecond)}/s, ${numberText(sample.cpuUs)} µs per task`);
    return { ...sample, ...(await cell.traffic()) };
  });
}

const column = ({ samples }: Row, field: "cpuUs" | "tasksPerSecond" | "frames" | "commits"): number[] =>
  samples.map((sample) => sample[field]);
console.log(`${machineText}; the broker on the same machine`);
console.log(
  `nodes: ${nodes}; ${records} tasks of ${HANDLER_MS} ms with ids and a check, in ${BENCH_PARTITIONS} partitions; ${rounds} samples by turns\n`,
);
console.log(
  tableText([
    ["backlog", "CPU per task, µs: median (least to most)", "tasks per second", "frames per 1,000", "commits"],
    ...rows.map((row) => [
      row.name,
      spreadText(column(row, "cpuUs")),
      spreadText(column(row, "tasksPerSecond")),
      numberText((median(column(row, "frames")) * 1_000) / records),
      numberText(median(column(row, "commits")), 0),
    ]),
  ]),
);
for (const { suffix, healthy, failing } of pairs) {
  const ratio = (field: "cpuUs" | "tasksPerSecond"): number =>
    median(column(failing, field)) / median(column(healthy, field));
  const moreCpu = ratio("cpuUs") - 1;
  console.log(
    `\nwith failures${suffix}: ${numberText(100 * moreCpu, 0)} % more CPU (target: at most ${TARGET_PERCENT} %), and ` +
      `${numberText(100 * (1 - ratio("tasksPerSecond")), 0)} % less throughput. ` +
      `A failure costs as much as ${numberText(moreCpu * FAILS_ONE_IN, 0)} successes.`,
  );
}
await writeReport(values.json, {
  machine,
  configuration: { records, nodes, partitions: BENCH_PARTITIONS, samples: rounds },
  rows: rows.map(({ name, samples }) => ({ name, samples })),
});
