/** The targets for Vouch. Each compares its median with that of a peer in the same run. */
import { median } from "../report.ts";
import { type Figure, figuresOf, type WorkResult } from "./results.ts";

export interface Target {
  readonly work: string;
  readonly what: string;
  readonly own: Figure;
  readonly peer: string;
  /** Default: `own`. */
  readonly theirs?: Figure;
  readonly relation: "at least" | "at most" | "below";
  readonly ratio: number;
}

export interface Verdict {
  readonly target: Target;
  /** The name of a Vouch contestant. */
  readonly contestant: string;
  readonly ratio: number;
  readonly isMet: boolean;
}

function rate(work: string, peer: string, ratio: number): Target {
  return { work, what: "tasks per second", own: "tasksPerSecond", peer, relation: "at least", ratio };
}

function ofHandlers(work: string): Target[] {
  const cpu = { work, peer: "lock", relation: "below", ratio: 1 } as const;
  return [
    rate(work, "plain", 0.95),
    rate(work, "lock", 1),
    rate(work, "bullmq", 1),
    { ...cpu, what: "CPU per task: the nodes; the lock with its Redis", own: "cpuUs", theirs: "withRedisUs" },
    { ...cpu, what: "CPU per task: both with all their servers", own: "withServersUs" },
  ];
}

export const TARGETS: readonly Target[] = [
  rate("no-op", "plain", 0.5),
  rate("no-op", "lock", 2.5),
  ...ofHandlers("5ms"),
  ...ofHandlers("20ms"),
  { work: "20/s", what: "send to start, p50", own: "p50Ms", peer: "plain", relation: "at most", ratio: 2.5 },
  { work: "2000/s", what: "send to start, p99", own: "p99Ms", peer: "plain", relation: "at most", ratio: 2 },
];

/** A target gets no verdict if the run lacks its work or its peer. */
export function judge(results: readonly WorkResult[]): Verdict[] {
  return TARGETS.flatMap((target) => {
    const rows = results.find(({ work }) => work.name === target.work)?.rows ?? [];
    const peer = rows.find(({ name }) => name === target.peer);
    if (peer === undefined) return [];
    const theirs = median(figuresOf(peer, target.theirs ?? target.own));
    return rows
      .filter(({ isVouch }) => isVouch)
      .map((row) => {
        const ratio = median(figuresOf(row, target.own)) / theirs;
        const holds = {
          "at least": ratio >= target.ratio,
          "at most": ratio <= target.ratio,
          below: ratio < target.ratio,
        };
        return { target, contestant: row.name, ratio, isMet: holds[target.relation] };
      });
  });
}
