/** The figures of `bench scale --slow`, and their table. */
import type { Meter } from "../../harness/meter.ts";
import { median, numberText, spreadOf, spreadText, sum, tableText } from "../../harness/report.ts";

export const NODES = [3, 6] as const;

interface Work {
  /** From the start of the first handler to the end of the last one. */
  readonly seconds: number;
  readonly tasksByNode: readonly number[];
}

export interface SlowSample extends Work {
  readonly kind: string;
  readonly contestant: string;
  readonly nodes: number;
}

/** Of the tasks with the numbers from `first` up to, but without, `end`. */
export function workOf(meters: readonly Pick<Meter, "starts" | "ends">[], first: number, end: number): Work {
  const own = (times: Float64Array): number[] => [...times.subarray(first, end)].filter((at) => at > 0);
  const starts = meters.map((meter) => own(meter.starts));
  const ends = meters.flatMap((meter) => own(meter.ends));
  return {
    seconds: (Math.max(...ends) - Math.min(...starts.flat())) / 1_000,
    tasksByNode: starts.map(({ length }) => length),
  };
}

export function slowTable(samples: readonly SlowSample[]): string {
  const [few, many] = NODES;
  const headings = NODES.flatMap((nodes) => [`seconds on ${nodes} nodes`, "nodes that work"]);
  const rows = [...Map.groupBy(samples, ({ kind }) => kind).values()].flatMap((ofKind) =>
    [...Map.groupBy(ofKind, ({ contestant }) => contestant).values()].map(rowOf),
  );
  return tableText([["tasks", "contestant", ...headings, `time of ${many} / ${few}`], ...rows]);
}

function rowOf(samples: readonly SlowSample[]): string[] {
  const { kind, contestant, tasksByNode } = samples[0]!;
  const [few, many] = NODES.map((nodes) => {
    const rounds = samples.filter((sample) => sample.nodes === nodes);
    const seconds = rounds.map((round) => round.seconds);
    const { min, max } = spreadOf(rounds.map((round) => round.tasksByNode.filter((tasks) => tasks > 0).length));
    return { seconds: median(seconds), cells: [spreadText(seconds, 1), min === max ? `${min}` : `${min} to ${max}`] };
  });
  const ratio = numberText(many!.seconds / few!.seconds, 2);
  return [`${numberText(sum(tasksByNode), 0)} ${kind}`, contestant, ...few!.cells, ...many!.cells, ratio];
}
