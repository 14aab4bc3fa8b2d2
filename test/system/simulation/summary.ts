/** Adds up the results of all seeds for the last lines of `bun run simulate`. */
import { $ } from "bun";
import type { CoordinatorKind } from "./coordinator.ts";
import type { SeedOutcome, SeedFailure } from "./pool.ts";

interface Summary {
  seeds: number;
  /** The seeds that gave a result, by their coordinator. */
  readonly coordinators: Record<CoordinatorKind, number>;
  /** Those among them with two nodes and `minInSync` 1. */
  readonly pairs: Record<CoordinatorKind, number>;
  violations: number;
  /** A hash of the histories of all seeds. Equal digests mean that every seed had the same history. */
  digest: string;
  virtualHours: number;
  tasks: number;
  runs: number;
  judged: number;
  limits: number;
  aborts: number;
  readonly faults: Record<string, number>;
  readonly failures: SeedFailure[];
}

export function newSummary(): Summary {
  return {
    seeds: 0,
    coordinators: { zookeeper: 0, kafka: 0 },
    pairs: { zookeeper: 0, kafka: 0 },
    violations: 0,
    digest: "0",
    virtualHours: 0,
    tasks: 0,
    runs: 0,
    judged: 0,
    limits: 0,
    aborts: 0,
    faults: {},
    failures: [],
  };
}

/** The digest is a sum, so it does not depend on the order in which the seeds finish. */
function addToDigest(digest: string, seed: number, historyHash: string): string {
  const sum = BigInt(`0x${digest}`) + BigInt(Bun.hash.xxHash64(`${seed}:${historyHash}`));
  return BigInt.asUintN(64, sum).toString(16).padStart(16, "0");
}

export function addOutcome(summary: Summary, outcome: SeedOutcome): SeedFailure | null {
  summary.seeds++;
  let failure: SeedFailure | null = null;
  if ("result" in outcome) {
    const { seed, hash, violation, virtualMs, tasks, runs, judged, faults } = outcome.result;
    summary.digest = addToDigest(summary.digest, seed, hash);
    summary.coordinators[outcome.result.coordinator]++;
    if (outcome.result.isPair) summary.pairs[outcome.result.coordinator]++;
    summary.virtualHours += virtualMs / 3_600_000;
    summary.tasks += tasks;
    summary.runs += runs;
    summary.judged += judged;
    summary.limits += outcome.result.limits ?? 0;
    summary.aborts += outcome.result.aborts;
    for (const [kind, count] of Object.entries(faults)) summary.faults[kind] = (summary.faults[kind] ?? 0) + count;
    if (violation !== null) failure = { seed, invariant: violation.invariant, message: violation.message };
  } else {
    ({ failure } = outcome);
    summary.digest = addToDigest(summary.digest, failure.seed, "none");
  }
  if (failure === null) return null;
  summary.violations++;
  summary.failures.push(failure);
  return failure;
}

export async function readGitCommit(): Promise<string> {
  const { exitCode, stdout } = await $`git describe --always --dirty --abbrev=12`
    .cwd(import.meta.dir)
    .nothrow()
    .quiet();
  return exitCode === 0 ? stdout.toString().trim() : "unknown";
}
