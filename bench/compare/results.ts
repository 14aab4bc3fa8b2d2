/** What a run of `bench compare` has found, and the figures that follow from one sample. */
import type { Traffic } from "../harness/cell.ts";
import type { Sample } from "../harness/sample.ts";
import { percentile, sum } from "../report.ts";
import type { Work } from "./works.ts";

/** This share of a paced work's tasks comes first, and does not count: each contestant still compiles its code. */
export const WARM_UP = 0.25;

/** From send to start. */
export interface Latency {
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Of all tasks, also those of the warm-up. */
  readonly coldP99Ms: number;
}

export interface CompareSample extends Sample {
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
  const warm = all.subarray(Math.floor(all.length * WARM_UP));
  return { p50Ms: percentile(warm, 50), p99Ms: percentile(warm, 99), coldP99Ms: percentile(all, 99) };
}

const FIGURES = {
  tasksPerSecond: (sample) => sample.tasksPerSecond,
  p50Ms: (sample) => sample.latency!.p50Ms,
  p99Ms: (sample) => sample.latency!.p99Ms,
  coldP99Ms: (sample) => sample.latency!.coldP99Ms,
  cpuUs: (sample) => sample.cpuUs,
  mainThreadUs: (sample) => sum(sample.processes.map(({ mainThreadUs }) => mainThreadUs)),
  withRedisUs: (sample) => sample.cpuUs + (sample.serverUs["redis"] ?? 0),
  withServersUs: (sample) => sample.cpuUs + sum(Object.values(sample.serverUs)),
  megabytes: (sample) => Math.max(...sample.processes.map(({ peakMegabytes }) => peakMegabytes)),
} satisfies Record<string, (sample: CompareSample) => number>;

export type Figure = keyof typeof FIGURES;

/** One number for each sample. */
export function figuresOf({ samples }: Pick<Row, "samples">, figure: Figure): number[] {
  return samples.map(FIGURES[figure]);
}
