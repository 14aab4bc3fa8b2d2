/**
 * A `Retry-After` holds for all records of its task, on any node (R23d). Whole nodes run in virtual time, under all
 * checkers.
 */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { DeadLetterHeader } from "../../../src/tasks/records/dead-letter.ts";
import { readHeaderText } from "../../../src/tasks/records/headers.ts";
import type { RunPlan } from "./handlers.ts";
import type { SimulationSettings } from "./observer.ts";
import { act, oneNode, PLAIN_RETRIES, QUICK } from "./one-node.ts";
import { FIRST_TOPIC } from "./partition-numbers.ts";
import { BEGINS_AT_MS } from "./schedules.ts";
import type { Simulation } from "./simulation.ts";

beforeAll(loadKeyHash);

const ID = "pay-7";

/** Two nodes with a partition each. The first runs of `ID` end as `failures` says. */
function inCell(
  failures: readonly Partial<RunPlan>[],
  own: Partial<SimulationSettings>,
  body: (cell: Simulation) => void,
): void {
  const cell = oneNode({ ...PLAIN_RETRIES, nodes: 2, partitions: 2, attempts: 3, retryInPlaceMs: 10_000, ...own });
  const left = [...failures];
  cell.handlers.behaviour = {
    checkPlan: () => ({ ms: 0, answer: "truth" }),
    runPlan: ({ taskId }) =>
      taskId === ID && left.length > 0 ? { ...QUICK, outcome: "failure", ...left.shift() } : QUICK,
  };
  cell.within(() => {
    for (const name of cell.names) cell.start(name);
    cell.advance(6_000);
    expect(cell.owner[0]).not.toBe(cell.owner[1]);
    body(cell);
  });
}

const refusal = (retryAfterMs: number) => ({ trouble: "throttled", retryAfterMs }) as const;
const hasSucceeded = ({ runsByTask }: Simulation) => runsByTask.get(ID)?.at(-1)!.outcome === "success";

/** The times between the runs of the task. */
function gaps({ runsByTask }: Simulation): number[] {
  const runs = runsByTask.get(ID)!;
  return runs.slice(1).map(({ startedAt }, i) => startedAt - runs[i]!.endedAt);
}

test.each([
  ["the first record waits in place", 4_000, 1, 0, false],
  ["the duplicate is in the same partition", 7_000, 0, 0, false],
  ["the duplicate comes later, to another node", 7_000, 1, 3_000, false],
  ["the wait is long", 15_000, 1, 0, false],
  ["the topic has a check [long]", 15_000, 1, 0, true],
])("a task that was sent twice waits for each Retry-After: %s", (_, pauseMs, partition, sentAgainMs, hasCheck) => {
  inCell([refusal(pauseMs), refusal(pauseMs)], { hasCheck }, (cell) => {
    cell.produce(0, ID, 1);
    cell.advance(sentAgainMs);
    cell.produce(partition, ID, 1);
    expect(cell.until(() => hasSucceeded(cell), 2 * pauseMs + 10_000)).toBe(true);
    cell.advance(5_000);
    expect(gaps(cell)).toHaveLength(2);
    for (const gap of gaps(cell)) expect(gap).toBeWithin(pauseMs, pauseMs + 3_000);
  });
});

test.each([28_000, 3_600_000])(
  "a duplicate that must wait %d ms holds up no commit, and can be rescheduled",
  (pauseMs) => {
    inCell([refusal(pauseMs)], { retryInPlaceMs: 30_000 }, (cell) => {
      for (const partition of [0, 1]) cell.produce(partition, ID, 1);
      cell.produce(1, "next", 1);
      expect(cell.until(() => cell.committed[0] === 1 && cell.committed[1] === 2, 10_000)).toBe(true);
      cell.advance(2_000);
      expect(gaps(cell)).toEqual([]);
      expect(act(cell, "a", { action: "reschedule", ids: [ID], runAt: "now" })().outcomes).toEqual({ rescheduled: 2 });
      expect(cell.until(() => hasSucceeded(cell), 5_000)).toBe(true);
    });
  },
);

test.each([
  ["in <topic>.later", false, false],
  ["in its ordered topic", true, false],
  ["in doubt in <topic>.later", false, true],
  ["in doubt in its ordered topic", true, true],
])("a task that is cancelled while it waits %s, and is sent again, runs at once", (_, isOrdered, hasCheck) => {
  inCell([refusal(3_600_000)], { isOrdered, hasCheck }, (cell) => {
    cell.produce(0, ID, 1, { key: "account" });
    cell.advance(4_000);
    expect(act(cell, "a", { action: "cancel", ids: [ID] })().outcomes).toEqual({ cancelled: 1 });
    cell.produce(0, ID, 1, { key: "account" });
    expect(cell.until(() => hasSucceeded(cell), 5_000)).toBe(true);
  });
});

test("a duplicate that waits for the Retry-After of a run in doubt is not taken for a task that never ran", () => {
  inCell([refusal(3_600_000)], { hasCheck: true }, (cell) => {
    for (const partition of [0, 1]) cell.produce(partition, ID, 1);
    expect(cell.until(() => cell.rows.length === 2, 20_000)).toBe(true);
    expect(cell.rows.map(({ end }) => end)).toEqual(Array(2).fill(JournalOutcome.postponedUnclear));
    expect(cell.runs).toHaveLength(1);
  });
});

test("a cancel that comes too late leaves the Retry-After in force", () => {
  inCell([refusal(3_600_000)], { hasCheck: true }, (cell) => {
    cell.produce(0, ID, 1);
    expect(cell.until(() => cell.rows.length === 1, 20_000)).toBe(true);
    cell.advance(2_000);
    const { behaviour } = cell.handlers;
    cell.handlers.behaviour = { ...behaviour, checkPlan: () => ({ ms: 0, answer: "unknown" }) };
    expect(act(cell, "a", { action: "cancel", ids: [ID] })().outcomes).toEqual({ "too-late": 1 });
    cell.handlers.behaviour = behaviour;
    cell.produce(1, ID, 1);
    cell.advance(10_000);
    expect(cell.runs).toHaveLength(1);
  });
});

const DAY_MS = 86_400_000;
const reschedule = (cell: Simulation, runAt: string) =>
  act(cell, "a", { action: "reschedule", ids: [ID], runAt })().outcomes;
const countMovesInDoubt = ({ rows }: Simulation) =>
  rows.filter(({ end }) => end === JournalOutcome.postponedUnclear).length;

/** What the task's newest record in `<topic>.later` says about its past. */
function storedPast({ kafka }: Simulation): string[] {
  const { headers } = kafka.journal(`${FIRST_TOPIC}.later`).findLast(({ value }) => value !== null)!;
  const { reason, attempts, uncountedRetries, runs, error } = DeadLetterHeader;
  return [reason, attempts, uncountedRetries, runs, error].map((name) => readHeaderText(headers, name));
}

test("a task in doubt that must wait a day is rescheduled with its counts, and its check is asked before each run", () => {
  const refusals = 3;
  inCell(Array(refusals).fill(refusal(DAY_MS)), { hasCheck: true, attempts: refusals + 1 }, (cell) => {
    const runsAtChecks: number[] = [];
    cell.handlers.behaviour = {
      ...cell.handlers.behaviour,
      checkPlan() {
        runsAtChecks.push(cell.runs.length);
        return { ms: 0, answer: "truth" };
      },
    };
    cell.produce(0, ID, 1);
    for (let moves = 1; moves <= refusals; moves++) {
      expect(cell.until(() => countMovesInDoubt(cell) === moves, 20_000)).toBe(true);
      cell.advance(moves === 1 ? 5_000 : 0);
      const past = storedPast(cell);
      expect(reschedule(cell, new Date(BEGINS_AT_MS + 2 * DAY_MS).toISOString())).toEqual({ rescheduled: 1 });
      expect(storedPast(cell)).toEqual(past);
      expect(reschedule(cell, "now")).toEqual({ rescheduled: 1 });
    }
    expect(cell.until(() => hasSucceeded(cell), 10_000)).toBe(true);
    expect(runsAtChecks).toEqual([1, 2, 3]);
  });
});

test("both records of a task in doubt that was sent twice are rescheduled", () => {
  inCell([refusal(DAY_MS)], { hasCheck: true }, (cell) => {
    for (const partition of [0, 1]) cell.produce(partition, ID, 1);
    expect(cell.until(() => countMovesInDoubt(cell) === 2, 20_000)).toBe(true);
    cell.advance(5_000);
    expect(reschedule(cell, new Date(BEGINS_AT_MS + cell.now + 8_000).toISOString())).toEqual({ rescheduled: 2 });
    expect(cell.until(() => hasSucceeded(cell), 12_000)).toBe(true);
  });
});
