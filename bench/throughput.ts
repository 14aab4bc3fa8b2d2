/**
 * `bun run bench throughput [--records N] [--samples N] [--only NAME] [--against COMMIT] [--json FILE]`: measures how
 * many no-op tasks per second a cell runs from real Kafka. For comparison, a plain Kafka consumer reads the same
 * records. `--against` also runs the sources of another commit.
 *
 * In its first seconds a process is slower, because the engine still compiles the code. So by default there are enough
 * records for much longer.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { openKafkaTaskLog } from "../src/task-log/kafka/index.ts";
import { checkOut } from "../test/support/check-out.ts";
import { startKafka } from "../test/support/servers/kafka.ts";
import { startZooKeeper } from "../test/support/servers/zookeeper.ts";
import { machine, machineText, median, writeReport } from "./report.ts";
import { type Conditions, type Sample, sampleCell, samplePlain } from "./throughput/contestants.ts";
import { BENCH_PARTITIONS, fillTopic } from "./throughput/topic.ts";

interface Contestant {
  readonly name: string;
  readonly run: (conditions: Conditions, root?: string) => Promise<Sample>;
  readonly handler: "sync" | "async";
}

const BASELINE = "plain, patched";
const contestants: readonly Contestant[] = [
  { name: BASELINE, run: (each) => samplePlain(each, true), handler: "sync" },
  { name: "plain", run: (each) => samplePlain(each, false), handler: "sync" },
  { name: "single node", run: (each, root) => sampleCell(each, 1, root), handler: "sync" },
  { name: "single node, async", run: (each, root) => sampleCell(each, 1, root), handler: "async" },
  { name: "cell of 2", run: (each, root) => sampleCell(each, 2, root), handler: "sync" },
  { name: "cell of 3", run: (each, root) => sampleCell(each, 3, root), handler: "sync" },
];

const { values } = parseArgs({
  options: {
    records: { type: "string", default: "3000000" },
    samples: { type: "string", default: "5" },
    only: { type: "string", multiple: true },
    named: { type: "boolean", default: false },
    profile: { type: "boolean", default: false },
    against: { type: "string" },
    json: { type: "string" },
  },
});

const records = Number(values.records);
const samples = Number(values.samples);
const wanted = contestants.filter(({ name }) => values.only === undefined || values.only.includes(name));
const say = (text: string): void => void process.stderr.write(`${text}\n`);

const folder = mkdtempSync(join(tmpdir(), "vouch-bench-"));
const { against } = values;
const other = against === undefined ? "" : dirname(await checkOut(against, join(folder, "against")));
// The other commit gets this commit's task module, so that both run the same tasks.
const TASKS = join("bench", "throughput", "noop-tasks.ts");
if (other !== "") await Bun.write(join(other, TASKS), Bun.file(join(import.meta.dir, "..", TASKS)));
const chosen = wanted.flatMap((one): Contestant[] => {
  if (against === undefined || one.name.startsWith("plain")) return [one];
  return [one, { ...one, name: `${one.name} at ${against}`, run: (conditions) => one.run(conditions, other) }];
});
const found = new Map<string, Sample[]>();
{
  await using kafka = await startKafka({
    fullCompiler: true,
    heapMb: 1_024,
    // Long enough for all nodes of a cell to join in the first group generation.
    properties: { "group.initial.rebalance.delay.ms": "3000" },
  });
  await using zookeeper = await startZooKeeper({ tickMs: 2_000 });
  const log = openKafkaTaskLog({ brokers: [kafka.brokers], clientId: "bench", onWarning: say });
  await fillTopic(log, records, values.named);
  await log.close();
  say(`${records} records in ${BENCH_PARTITIONS} partitions; files in ${folder}`);
  const base = { servers: { brokers: kafka.brokers, zookeeper: zookeeper.address }, folder, records };
  for (let number = 0; number < samples; number++) {
    // Every other round runs in reverse order. Otherwise each contestant would always run after the same one.
    for (const contestant of number % 2 === 0 ? chosen : chosen.toReversed()) await take(contestant, base, number);
  }
}

async function take(
  { name, run, handler }: Contestant,
  base: Pick<Conditions, "servers" | "folder" | "records">,
  number: number,
): Promise<void> {
  const id = `${name.replace(/\W+/g, "-")}-${number}`;
  const sample = await run({ ...base, name: id, handler, profile: values.profile });
  found.set(name, [...(found.get(name) ?? []), sample]);
  say(`${id.padEnd(24)}${rate(sample.recordsPerSecond)}/s`);
}

function rate(value: number): string {
  return Math.round(value).toLocaleString("en").padStart(10);
}

const baseline = (found.get(BASELINE) ?? []).map((each) => each.recordsPerSecond);
const rows = [...found].map(([name, taken]) => {
  const rates = taken.map((each) => each.recordsPerSecond);
  const ratio = median(rates.map((each, round) => each / (baseline[round] ?? Number.NaN)));
  const spread = { median: median(rates), min: Math.min(...rates), max: Math.max(...rates) };
  return { name, samples: taken, ...spread, ratio };
});

const report = {
  machine,
  configuration: {
    records,
    recordBytes: 100,
    named: values.named,
    partitions: BENCH_PARTITIONS,
    samples,
    kafka: "one broker on the same machine",
    handler: "no-op, synchronous unless named async",
    options: "the defaults",
  },
  rows,
};
console.log(`${machineText}; the broker on the same machine`);
console.log(
  `${records} records of 100 bytes in ${BENCH_PARTITIONS} partitions, ${samples} samples by turns, default options`,
);
console.log(
  "median (min to max) records/s; median ratio to the plain patched consumer of the round; CPU; frames per 1,000",
);
for (const { name, samples: taken, median: middle, min, max, ratio } of rows) {
  const cpu = median(taken.map((each) => each.cpuMicrosecondsARecord)).toFixed(2);
  const frames = median(taken.map((each) => each.framesPer1000)).toFixed(2);
  const wire = median(taken.map((each) => each.wireBytesARecord)).toFixed(1);
  const spread = `(${rate(min).trim()} to ${rate(max).trim()})`;
  console.log(
    `  ${name.padEnd(20)}${rate(middle)} ${spread.padEnd(24)}${ratio.toFixed(3).padStart(7)}` +
      `${cpu.padStart(8)} us ${frames.padStart(8)} frames ${wire} wire B`,
  );
}
for (const { name, median: middle } of rows) {
  const before = rows.find((row) => row.name === `${name} at ${against}`);
  if (before !== undefined)
    console.log(`  ${name}: ${(100 * (middle / before.median - 1)).toFixed(1)} % against ${against}`);
}
await writeReport(values.json, report);
if (values.profile) say(`profiles are in ${folder}`);
else rmSync(folder, { recursive: true, force: true });
