/**
 * An ordered task waits for its retry in place, so the next owner can learn its due time only from the commits (R26).
 */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { formatMetadata, METADATA_BYTES_MAX, parseMetadata } from "../../../src/core/member/partition/metadata.ts";
import { metadataOf } from "../../core/one-member.ts";
import { firstInGate } from "../../support/first-in-gate.ts";
import { oneNode } from "./one-node.ts";

beforeAll(loadKeyHash);

const PAUSE_MS = 45_000;
const PLANS = {
  "Retry-After": { outcome: "failure", trouble: "throttled", retryAfterMs: PAUSE_MS },
  Snooze: { outcome: "failure", snoozeMs: PAUSE_MS },
} as const;

firstInGate([
  ["Retry-After", "drain", false],
  ["Retry-After", "kill", true],
  ["Snooze", "drain", false],
  ["Snooze", "kill", true],
] as const)("a %s outlasts two restarts by %s, and ends on time", (pause, stop, hasCheck) => {
  const cell = oneNode({
    isOrdered: true,
    perKey: null,
    cellLimits: [],
    hasSchedules: false,
    hasCheck,
  });
  const { behaviour } = cell.handlers;
  cell.handlers.behaviour = {
    checkPlan: (taskId) => behaviour.checkPlan(taskId),
    runPlan: (run) => ({ ...behaviour.runPlan(run, false), ...(run.number <= 10 && PLANS[pause]) }),
  };
  cell.within(() => {
    cell.start("a");
    for (let i = 0; i < 20; i++) cell.produce(0, i % 2 === 0 ? null : `step${i}`, 1, { key: `account${i % 10}` });
    expect(cell.until(() => cell.runs.length === 10, 20_000)).toBe(true);
    for (const upMs of [2_000, 15_000]) {
      cell.advance(upMs);
      cell[stop]("a");
      expect(cell.until(() => !cell.isAlive("a"), 20_000)).toBe(true);
      cell.advance(3_000);
      cell.start("a");
    }
    expect(cell.until(() => cell.committed[0] === 20, 120_000)).toBe(true);
  });
  for (const { taskId, endedAt } of cell.runs.slice(0, 10))
    expect(cell.runsByTask.get(taskId)![1]!.startedAt - endedAt).toBeWithin(PAUSE_MS, PAUSE_MS + 3_000);
});

test("due times that do not fit into a commit push out no count", () => {
  const attempts = Array.from({ length: 100 }, (_, i) => [5_000 + i, 2]).flat();
  const dueTimes = new Map(Array.from({ length: 5_000 }, (_, offset) => [offset, 1_900_000_000_500]));
  const unknownRuns = new Map([[0, 3]]);
  const text = formatMetadata({ ...parseMetadata(metadataOf({ position: 0 }), 0)!, attempts, unknownRuns, dueTimes });
  const read = parseMetadata(text, 0)!;
  expect(text.length).toBeLessThanOrEqual(METADATA_BYTES_MAX);
  expect([read.attempts.slice(-200), read.unknownRuns]).toEqual([attempts, unknownRuns]);
  expect(read.dueTimes!.get(200)).toBe(1_900_000_001_000);
});
