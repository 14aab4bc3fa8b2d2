/** What a run of `bench compare` has found, and the figures that follow from one sample. */
import type { Traffic } from "../harness/cell.ts";
import type { Sample } from "../harness/sample.ts";
import { percentile, sum } from "../harness/report.ts";
import { COLD_TO, type Phases, WARM_FROM } from "./phases.ts";
import type { Work } from "./works.ts";

/** From send to start. */
export interface Latency {
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly coldP50Ms: number;
  readonly coldP99Ms: number;
}

export interface CompareSample extends Sample, Phases {
  readonly latency?: Latency;
  readonly traffic?: Traffic;
}

export interface Row {
  readonly name: string;
  readonly title: string;
  readonly isVouch: boolean;
  readonly samples: CompareSample[];
}

export interface WorkResult {
  readonly work: Work;
  readonly rows: readonly Row[];
}

export function latencyOf(sentAt: Float64Array, startedAt: Float64Array): Latency {
  const all = startedAt.map((at, task) => at - sentAt[task]!);
  const cold = all.subarray(0, Math.ceil(all.length * COLD_TO));
  const warm = all.subarray(Math.floor(all.length * WARM_FROM));
  return {
    p50Ms: percentile(warm, 50),
    p99Ms: percentile(warm, 99),
    coldP50Ms: percentile(cold, 50),
    coldP99Ms: percentile(cold, 99),
  };
}

const FIGURES = {
  // Warm:
  tasksPerSecond: ({ warm }) => warm.tasksPerSecond,
  p50Ms: ({ latency }) => latency!.p50Ms,
  p99Ms: ({ latency }) => latency!.p99Ms,
  cpuUs: ({ warm }) => warm.cpuUs,
  corePercent: ({ warm }) => (warm.cpuUs * warm.tasksPerSecond) / 10_000,
  withServersUs: ({ warm }) => warm.withServersUs,
  // Cold:
  coldTasksPerSecond: ({ cold }) => cold.tasksPerSecond,
  coldP50Ms: ({ latency }) => latency!.coldP50Ms,
  coldP99Ms: ({ latency }) => latency!.coldP99Ms,
  coldCpuUs: ({ cold }) => cold.cpuUs,
  coldWithServersUs: ({ cold }) => cold.withServersUs,
  // Of the whole sample:
  wholeTasksPerSecond: (sample) => sample.tasksPerSecond,
  wholeCpuUs: (sample) => sample.cpuUs,
  mainThreadUs: (sample) => sum(sample.processes.map(({ mainThreadUs }) => mainThreadUs)),
  megabytes: (sample) => Math.max(...sample.processes.map(({ peakMegabytes }) => peakMegabytes)),
} satisfies Record<string, (sample: CompareSample) => number>;

export type Figure = keyof typeof FIGURES;

/** One number for each sample. */
export function figuresOf({ samples }: Pick<Row, "samples">, figure: Figure): number[] {
  return samples.map(FIGURES[figure]);
}
