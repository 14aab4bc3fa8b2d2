import { expect, test } from "bun:test";
import { join } from "node:path";
import { runSeeds } from "./pool.ts";
import { addOutcome, newSummary } from "./summary.ts";

test("a seed fails if it crashes, hangs, throws or has two histories, and all other seeds succeed [long]", async () => {
  const summary = newSummary();
  const command = [process.execPath, join(import.meta.dir, "pool-child.ts")];
  let seed = 0;
  await runSeeds(
    { workers: 2, seedMsMax: 5_000, command },
    () => (seed < 20 ? { seed, options: {}, isTwice: seed++ % 3 === 0 } : null),
    (outcome) => addOutcome(summary, outcome),
  );
  const failures = summary.failures.toSorted((a, b) => a.seed - b.seed);
  expect(failures.map((failure) => `${failure.seed} ${failure.invariant}`)).toEqual([
    "3 crash",
    "5 hang",
    "7 crash",
    "9 X4",
  ]);
  expect(failures[0]!.message).toContain("ended with 3");
  expect(failures[2]!.message).toContain("seven");
  expect(summary).toMatchObject({ seeds: 20, violations: 4, tasks: 1_700, runs: 1_717, faults: { kill: 34 } });
});

test("the digest depends on the seeds and their histories, but not on their order", () => {
  const counts = { virtualMs: 0, tasks: 0, runs: 0, judged: 0, aborts: 0, faults: {} };
  const rest = { ...counts, coordinator: "zookeeper", isPair: false, violation: null, story: [] } as const;
  const computeDigest = (...histories: readonly [seed: number, hash: string | null][]): string => {
    const summary = newSummary();
    for (const [seed, hash] of histories) {
      const failure = { seed, invariant: "hang", message: "" };
      addOutcome(summary, hash === null ? { failure } : { result: { seed, hash, ...rest } });
    }
    return summary.digest;
  };
  const digest = computeDigest([1, "a"], [2, "b"], [3, "c"]);
  expect(computeDigest([3, "c"], [1, "a"], [2, "b"])).toBe(digest);
  const others = [
    computeDigest([1, "b"], [2, "a"], [3, "c"]),
    computeDigest([1, "a"], [2, "b"], [3, null]),
    computeDigest([2, "a"], [3, "b"], [4, "c"]),
    computeDigest([1, "a"], [2, "b"]),
  ];
  expect(new Set([digest, ...others]).size).toBe(5);
});
