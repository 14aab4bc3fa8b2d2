/** What a cell could do if each node and each server had a machine of its own. All of it is computed from unit costs. */
import type { Traffic } from "../harness/cell.ts";
import type { Sample } from "../harness/sample.ts";
import { sum } from "../harness/report.ts";

export const GOAL_PER_SECOND = 1_000_000;

/** What one partition of the broker does for one writer. */
export interface PartitionSpeed {
  readonly bytesPerSecond: number;
  /** The round trip of a small write. A commit is such a write. */
  readonly writeMs: number;
}

export interface Limits {
  /** Tasks per second, for each thing that a cell has only once. */
  readonly of: Readonly<Record<"leader" | "member" | "journal" | "commits", number>>;
  readonly first: keyof Limits["of"];
  /** For `GOAL_PER_SECOND`. */
  readonly cells: number;
  readonly cores: number;
}

export function limitsOf(
  sample: Sample,
  { leader, journalBytes, commits }: Pick<Traffic, "leader" | "journalBytes" | "commits">,
  { bytesPerSecond, writeMs }: PartitionSpeed,
): Limits {
  const threads = sample.processes.map(({ mainThreadUs }) => mainThreadUs);
  const of = {
    leader: 1e6 / threads[leader]!,
    member: 1e6 / Math.max(0, ...threads.toSpliced(leader, 1)),
    journal: bytesPerSecond / (journalBytes / sample.tasks),
    // Each node has one commit in flight.
    commits: (threads.length * (1_000 / writeMs)) / (commits / sample.tasks),
  };
  const first = (Object.keys(of) as (keyof typeof of)[]).reduce((least, each) => (of[each] < of[least] ? each : least));
  const cpuUs = sample.cpuUs + sum(Object.values(sample.serverUs));
  return {
    of,
    first,
    cells: Math.ceil(GOAL_PER_SECOND / of[first]),
    cores: Math.ceil((GOAL_PER_SECOND * cpuUs) / 1e6),
  };
}
