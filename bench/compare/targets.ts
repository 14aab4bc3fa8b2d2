/** The targets for Vouch. Each compares its median with that of a peer in the same run. */
import { median } from "../harness/report.ts";
import { type Figure, figuresOf, type WorkResult } from "./results.ts";
import { WORKS } from "./works.ts";

const COMPILED = "vouch-check@compiled";

export interface Target {
  readonly work: string;
  readonly what: string;
  readonly figure: Figure;
  /** The target holds for this contestant, of any commit, and also as the executable. The compiled node has its own. */
  readonly cell: "vouch-check" | "vouch" | typeof COMPILED;
  readonly peer: string;
  readonly relation: "at least" | "at most";
  readonly ratio: number;
}

export interface Verdict {
  readonly target: Target;
  /** The name of a Vouch contestant. */
  readonly contestant: string;
  readonly ratio: number;
  readonly isMet: boolean;
}

const RATE = { what: "tasks per second", figure: "tasksPerSecond", cell: "vouch-check", relation: "at least" } as const;
const UNCHECKED_RATE = { ...RATE, what: "tasks per second, without a check", cell: "vouch" } as const;
const COST = { cell: "vouch-check", relation: "at most" } as const;
const CPU = { ...COST, what: "CPU of the processes", figure: "cpuUs" } as const;
const UNCHECKED_CPU = { ...CPU, what: "CPU of the processes, without a check", cell: "vouch" } as const;
const WHOLE_RATE = {
  ...UNCHECKED_RATE,
  what: "whole backlog, without a check",
  figure: "wholeTasksPerSecond",
} as const;

const ALL_CPU = { ...COST, what: "CPU with all servers", figure: "withServersUs", peer: "lock", ratio: 1 } as const;
const MEDIAN = { ...COST, work: "20/s", what: "send to start, p50", figure: "p50Ms", peer: "plain" } as const;

const COMPILED_TARGETS: readonly Target[] = (
  [
    { ...RATE, work: "no-op", peer: "lock", ratio: 1.8 },
    { ...ALL_CPU, work: "5ms" },
    { ...ALL_CPU, work: "20ms" },
    { ...MEDIAN, ratio: 1.8 },
    { ...COST, work: "2000/s", what: "send to start, cold p99", figure: "coldP99Ms", peer: "vouch-check", ratio: 0.33 },
  ] as const
).map((target) => ({ ...target, cell: COMPILED }));

export const TARGETS: readonly Target[] = [
  { ...RATE, work: "no-op", peer: "lock", ratio: 2 },
  { ...UNCHECKED_RATE, work: "no-op", peer: "lock", ratio: 1.5 },
  ...["5ms", "20ms"].flatMap((work): Target[] => [
    { ...RATE, work, peer: "plain", ratio: 0.95 },
    { ...UNCHECKED_RATE, work, peer: "lock", ratio: 1 },
    { ...RATE, work, peer: "bullmq", ratio: 1 },
    { ...ALL_CPU, work },
  ]),
  { ...WHOLE_RATE, work: "net-20ms", peer: "plain", ratio: 0.9 },
  { ...CPU, work: "net-50ms", peer: "lock", ratio: 1 },
  { ...UNCHECKED_CPU, work: "net-50ms", peer: "lock", ratio: 1.3 },
  { ...CPU, work: "20/s", peer: "plain", ratio: 3 },
  { ...CPU, work: "2000/s", peer: "plain", ratio: 2 },
  { ...MEDIAN, ratio: 2 },
  { ...COST, work: "2000/s", what: "send to start, p99", figure: "p99Ms", peer: "plain", ratio: 3 },
  ...COMPILED_TARGETS,
];

function holdsFor({ cell }: Target, contestant: string): boolean {
  return cell === (contestant === COMPILED ? contestant : contestant.split("@")[0]);
}

/** Whether `--compiled` takes this sample. */
export function isNeededForCompiled(work: string, contestant: string): boolean {
  return COMPILED_TARGETS.some((target) => target.work === work && [target.cell, target.peer].includes(contestant));
}

/**
 * Whether `--targets` takes this sample. Plain kafkajs is the baseline of every work, with or without a target, and
 * each latency stands beside that of all peers.
 */
export function isNeeded(work: string, contestant: string): boolean {
  const isPaced = WORKS.some(({ name, pace }) => name === work && pace !== undefined);
  if (contestant === "plain" || (isPaced && !contestant.startsWith("vouch"))) return true;
  return TARGETS.some((target) => target.work === work && (target.peer === contestant || holdsFor(target, contestant)));
}

/** A target gets no verdict if the run lacks its work or its peer. */
export function judge(results: readonly WorkResult[]): Verdict[] {
  return TARGETS.flatMap((target) => {
    const rows = results.find(({ work }) => work.name === target.work)?.rows ?? [];
    const peer = rows.find(({ name }) => name === target.peer);
    if (peer === undefined) return [];
    const theirs = median(figuresOf(peer, target.figure));
    return rows
      .filter(({ name }) => holdsFor(target, name))
      .map((row) => {
        const ratio = median(figuresOf(row, target.figure)) / theirs;
        const isMet = target.relation === "at least" ? ratio >= target.ratio : ratio <= target.ratio;
        return { target, contestant: row.name, ratio, isMet };
      });
  });
}
