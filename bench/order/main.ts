/**
 * `bun run bench order [--records N] [--samples N] [--quick] [--profile] [--json FILE]`: measures what `order: "key"`
 * costs a cell of three on real Kafka, and how fast one single key runs. It fails if a task runs out of order.
 * `--quick` only shows that the benchmark works.
 */
import { parseArgs } from "node:util";
import { Random } from "../../test/system/simulation/random.ts";
import { SLOTS, startCell } from "../harness/cell.ts";
import type { Crew } from "../harness/crew.ts";
import { measure, type Sample, takeSample } from "../harness/sample.ts";
import { openStage, type Stage } from "../harness/stage.ts";
import { wholeNumber } from "../harness/options.ts";
import { machine, machineText, median, say, spreadText, writeReport } from "../harness/report.ts";
import { BENCH_PARTITIONS, fillTopic } from "../harness/topic.ts";

const KEYS = 10_000;
const NODES = 3;
const HANDLER_MS = 5;
/** No further round begins if it would end later than this, at the pace of the last one. */
const BUDGET_MS = 200_000;

interface Contestant {
  readonly name: string;
  readonly topic: string;
  /** The key of each task. */
  readonly keys: readonly number[];
  readonly isOrdered: boolean;
  readonly samples: (Sample & { readonly outOfOrder: number })[];
}

const { values } = parseArgs({
  options: {
    records: { type: "string" },
    samples: { type: "string" },
    quick: { type: "boolean", default: false },
    profile: { type: "boolean", default: false },
    json: { type: "string" },
  },
});
const records = wholeNumber("records", values.records, values.quick ? 20_000 : 400_000);
const rounds = wholeNumber("samples", values.samples, values.quick ? 1 : 3);

// Drawn keys come close together now and then. Keys that take turns would never have to wait.
const random = new Random(1);
const many = { topic: "many-keys", keys: Array.from({ length: records }, () => random.below(KEYS)) };
const one = { topic: "one-key", keys: Array<number>(values.quick ? 200 : 2_000).fill(0) };
const ordered: Contestant = { name: "ordered", ...many, isOrdered: true, samples: [] };
const unordered: Contestant = { name: "unordered", ...many, isOrdered: false, samples: [] };
const single: Contestant = { name: "one key", ...one, isOrdered: true, samples: [] };

{
  await using stage = await openStage(values.profile);
  for (const { topic, keys } of [many, one]) await fillTopic(stage.log, keys.length, "none", { topic, keys });
  for (let round = 0, roundMs = 0; round < rounds; round++) {
    const began = performance.now();
    if (round > 0 && values.samples === undefined && began + roundMs > BUDGET_MS) break;
    for (const each of round % 2 === 0 ? [ordered, unordered] : [unordered, ordered]) await take(each, stage);
    roundMs = performance.now() - began;
  }
  await take(single, stage); // last, because it depends most on a broker that has warmed up
}

const ratios = ratesOf(ordered).map((rate, round) => rate / ratesOf(unordered)[round]!);
console.log(`${machineText}; the broker on the same machine`);
console.log(
  `${records} tasks with ${KEYS} keys in ${BENCH_PARTITIONS} partitions, handlers of ${HANDLER_MS} ms, ` +
    `${NODES} nodes with default options, ${ratios.length} samples by turns`,
);
console.log("median (min to max) tasks/s; CPU per task; tasks out of order");
for (const each of [unordered, ordered, single]) {
  const cpu = median(each.samples.map(({ cpuUs }) => cpuUs)).toFixed(1);
  const outOfOrder = median(each.samples.map((sample) => sample.outOfOrder));
  console.log(
    `  ${each.name.padEnd(12)}${spreadText(ratesOf(each), 0).padEnd(28)}${cpu.padStart(8)} us  ${outOfOrder}`,
  );
}
console.log(`ordered work reaches ${spreadText(ratios, 2)} of unordered work in the same round`);
await writeReport(values.json, {
  machine,
  configuration: { records, keys: KEYS, partitions: BENCH_PARTITIONS, nodes: NODES, handlerMs: HANDLER_MS },
  rows: [unordered, ordered, single].map(({ name, samples }) => ({ name, samples })),
  ratio: median(ratios),
});

function take({ name: label, topic, keys, isOrdered, samples }: Contestant, stage: Stage): Promise<void> {
  return takeSample(label, async (name) => {
    const job = { name, topic, tasks: keys.length, slots: SLOTS, handlerMs: HANDLER_MS, isTimed: true, isOrdered };
    await using cell = startCell(stage, job, { nodes: NODES });
    const sample = await measure(cell);
    const outOfOrder = countOutOfOrder(cell.crew, keys);
    if (isOrdered && outOfOrder > 0) throw new Error(`${name}: ${outOfOrder} tasks ran out of order`);
    samples.push({ ...sample, outOfOrder });
    say(`${name.padEnd(16)}${Math.round(sample.tasksPerSecond)}/s`);
  });
}

/** Counts the tasks that started before the one before them in their key had ended. */
function countOutOfOrder(crew: Crew, keys: readonly number[]): number {
  const starts = crew.times("starts");
  const ends = crew.times("ends");
  const lastEnds = new Map<number, number>();
  return keys.filter((key, task) => {
    const isEarly = starts[task]! < (lastEnds.get(key) ?? 0);
    lastEnds.set(key, ends[task]!);
    return isEarly;
  }).length;
}

function ratesOf({ samples }: Contestant): number[] {
  return samples.map(({ tasksPerSecond }) => tasksPerSecond);
}
