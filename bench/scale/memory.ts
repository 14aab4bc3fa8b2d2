/** The resident memory of each node, along a long backlog. */
import { median, numberText, tableText } from "../harness/report.ts";

const TARGET_TASKS = 10_000_000;
const TARGET_MEGABYTES = 350;
/** Flat: the peak of the last third lies at most this far above that of the third before. */
const TARGET_GROWTH = 0.1;
const PARTS = 10;

export interface Reading {
  /** Tasks that the whole cell has run. */
  readonly handled: number;
  /** By node. */
  readonly megabytes: readonly number[];
}

export interface MemoryRun {
  readonly tasks: number;
  readonly leader: number;
  readonly readings: readonly Reading[];
  /** By node, as the system has noted them. A peak can lie between two readings. */
  readonly peaks: readonly number[];
}

/** Each figure is that of the node where it is highest. */
export interface MemoryVerdict {
  readonly growth: number;
  readonly isFlat: boolean;
  /** The peak of the whole run. */
  readonly megabytes: number;
  readonly isSmall: boolean;
}

/** The readings of each node, between two shares of the tasks. */
function between({ tasks, readings }: MemoryRun, from: number, to: number): number[][] {
  const within = readings.filter(({ handled }) => handled >= from * tasks && handled <= to * tasks);
  return readings[0]!.megabytes.map((_, node) => within.map(({ megabytes }) => megabytes[node]!));
}

export function judgeMemory(run: MemoryRun): MemoryVerdict {
  const middle = between(run, 1 / 3, 2 / 3);
  const last = between(run, 2 / 3, 1);
  const growth = Math.max(...last.map((own, node) => Math.max(...own) / Math.max(...middle[node]!) - 1));
  const megabytes = Math.max(...run.peaks);
  return { growth, isFlat: growth <= TARGET_GROWTH, megabytes, isSmall: megabytes <= TARGET_MEGABYTES };
}

export function memoryText(run: MemoryRun): string {
  const nodes = run.readings[0]!.megabytes.map((_, node) => (node === run.leader ? "leader" : "member"));
  const lines = Array.from({ length: PARTS }, (_, part) => [
    numberText((run.tasks * (part + 1)) / PARTS, 0),
    ...between(run, part / PARTS, (part + 1) / PARTS).map((own) =>
      own.length === 0 ? "" : `${numberText(median(own), 0)} (${numberText(Math.max(...own), 0)})`,
    ),
  ]);
  const { growth, isFlat, megabytes, isSmall } = judgeMemory(run);
  const verdict = (isMet: boolean): string => (run.tasks < TARGET_TASKS ? "too few tasks" : isMet ? "met" : "missed");
  const targets = [
    ["figure", "target", "measured"],
    [
      "growth of the highest reading, from the second third to the last",
      `flat: at most ${100 * TARGET_GROWTH} %`,
      `${numberText(100 * growth, 1)} %: ${verdict(isFlat)}`,
    ],
    ["peak of the whole run", `at most ${TARGET_MEGABYTES} MB`, `${numberText(megabytes, 0)} MB: ${verdict(isSmall)}`],
  ];
  return [
    "Resident memory of each node in MB: median (highest)",
    tableText([["up to task", ...nodes], ...lines]),
    `Targets after ${numberText(TARGET_TASKS)} tasks, for the node where the figure is highest:`,
    tableText(targets),
  ].join("\n\n");
}
