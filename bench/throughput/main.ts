/**
 * `bun run bench throughput [--records N] [--samples N] [--only NAME] [--named] [--against COMMIT] [--profile]
 * [--coordinator kafka] [--json FILE]`: measures how many no-op tasks per second cells of different sizes run from real
 * Kafka. `--named` gives each task an id. `--against` also runs the sources of another commit. `--coordinator kafka` also
 * runs each cell with Kafka as its coordinator, and compares it with ZooKeeper.
 *
 * In its first seconds a process is slower, because the engine still compiles the code. So by default there are enough
 * records for much longer.
 */
import { parseArgs } from "node:util";
import { type CellShape, SLOTS, startCell, type Traffic } from "../harness/cell.ts";
import { measure, type Sample, takeSample } from "../harness/sample.ts";
import { openStage, sourcesOf, type Stage } from "../harness/stage.ts";
import { chosen, coordinatorOf, wholeNumber } from "../harness/options.ts";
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
import { BENCH_PARTITIONS, BENCH_TOPIC, fillTopic, VALUE_BYTES } from "../harness/topic.ts";

interface Contestant extends CellShape {
  readonly name: string;
  readonly isSync: boolean;
}

const CONTESTANTS: readonly Contestant[] = [
  { name: "single node", nodes: 1, isSync: true },
  { name: "async single node", nodes: 1, isSync: false },
  { name: "cell of 2", nodes: 2, isSync: true },
  { name: "cell of 3", nodes: 3, isSync: true },
];

const { values } = parseArgs({
  options: {
    records: { type: "string" },
    samples: { type: "string" },
    only: { type: "string", multiple: true },
    named: { type: "boolean", default: false },
    profile: { type: "boolean", default: false },
    against: { type: "string" },
    coordinator: { type: "string" },
    json: { type: "string" },
  },
});
const { against, named } = values;
const records = wholeNumber("records", values.records, 3_000_000);
const rounds = wholeNumber("samples", values.samples, 5);
const wanted = chosen("only", values.only, CONTESTANTS);
const coordinator = coordinatorOf(values.coordinator);
const root = against === undefined ? undefined : await sourcesOf(against);
const rows = wanted
  .flatMap((one) => [
    one,
    ...(root === undefined ? [] : [{ ...one, name: `${one.name} at ${against}`, root }]),
    ...(coordinator === "kafka" ? [{ ...one, name: `${one.name} on Kafka alone`, coordinator }] : []),
  ])
  .map((contestant) => ({ ...contestant, samples: [] as (Sample & Traffic)[] }));

{
  await using stage = await openStage(values.profile);
  await fillTopic(stage.log, records, named ? "numbered" : "none");
  await take(stage, { ...rows[0]!, name: "warm-up" }); // otherwise the first row alone would pay for a cold broker
  for (let round = 0; round < rounds; round++) {
    // Every other round runs in reverse order. Otherwise each contestant would always run after the same one.
    for (const row of round % 2 === 0 ? rows : rows.toReversed()) row.samples.push(await take(stage, row));
  }
}

function take(stage: Stage, contestant: Contestant): Promise<Sample & Traffic> {
  return takeSample(contestant.name, async (name) => {
    const job = { name, topic: BENCH_TOPIC, tasks: records, slots: SLOTS, handlerMs: 0, hasCheck: true };
    await using cell = startCell(stage, { ...job, isSync: contestant.isSync }, contestant);
    const sample = await measure(cell);
    say(`${name.padEnd(32)}${numberText(sample.tasksPerSecond)}/s`);
    return { ...sample, ...(await cell.traffic()) };
  });
}

const ratesOf = (samples: readonly Sample[]): number[] => samples.map(({ tasksPerSecond }) => tasksPerSecond);
console.log(`${machineText}; the broker on the same machine`);
console.log(
  `${records} records of ${VALUE_BYTES} bytes in ${BENCH_PARTITIONS} partitions, ${rounds} samples by turns, default options\n`,
);
console.log(
  tableText([
    ["cell", "tasks per second: median (least to most)", "CPU per task, µs", "frames per 1,000", "wire bytes per task"],
    ...rows.map(({ name, samples }) => [
      name,
      spreadText(ratesOf(samples)),
      numberText(median(samples.map(({ cpuUs }) => cpuUs))),
      numberText(median(samples.map(({ frames }) => (frames * 1_000) / records))),
      numberText(median(samples.map(({ wireBytes }) => wireBytes / records))),
    ]),
  ]),
);
const rateOf = (name: string): number => median(ratesOf(rows.find((row) => row.name === name)!.samples));
const printChange = (name: string, base: string, baseText: string): void =>
  console.log(`${name}: ${(100 * (rateOf(name) / rateOf(base) - 1)).toFixed(1)} % against ${baseText}`);
for (const { name } of wanted) {
  if (against !== undefined) printChange(name, `${name} at ${against}`, against);
  if (coordinator === "kafka") printChange(`${name} on Kafka alone`, name, "ZooKeeper");
}
await writeReport(values.json, {
  machine,
  configuration: { records, recordBytes: VALUE_BYTES, named, partitions: BENCH_PARTITIONS, samples: rounds },
  rows: rows.map(({ name, samples }) => ({ name, samples })),
});
