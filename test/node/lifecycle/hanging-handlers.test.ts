import { expect, test } from "bun:test";
import { computeHangCost } from "../../../src/node/handlers/attempt.ts";
import { findRestartReason } from "../../../src/node/lifecycle/hanging-handlers.ts";
import { tasksOf } from "../../support/embedded-cell.ts";

const LIMITS = { concurrency: 100, checkConcurrency: 10, hangMaxMs: 60_000 };
const hanging = (count: number, hangsForMs: number, topicSlots = 9) =>
  Array.from({ length: count }, (_, i) => ({
    task: `payments:0:${i}`,
    slots: 1,
    ageMs: 90_000 - i,
    hangsForMs: hangsForMs - i,
    topicSlots,
    cellPart: 0,
  }));
const forHandlers = (list: ReturnType<typeof hanging>, limits: typeof LIMITS) =>
  findRestartReason({ attempts: { hanging: () => list }, checks: { hanging: () => [] } }, limits);

test("a node is restarted when handlers that hang take a quarter of its slots, or one hangs for too long", () => {
  expect(forHandlers([], LIMITS)).toBe("");
  expect(forHandlers(hanging(24, 59_999), LIMITS)).toBe("");
  expect(forHandlers(hanging(25, 59_999), LIMITS)).toStartWith(
    "25 of 100 handler slots are taken by handlers that hang (the handler of payments:0:0 hangs: ",
  );
  expect(forHandlers(hanging(1, 60_000), LIMITS)).not.toBe("");
  expect(forHandlers(hanging(1, 1), { ...LIMITS, concurrency: 4 })).not.toBe("");
  expect(forHandlers(hanging(1, 1, 0), LIMITS)).not.toBe("");
});

test("a batch that hangs is one hang, and restarts a node only when it has blocked its topic or the node for a minute", () => {
  const forBatches = (count: number, slots: number, hangsForMs: number, topicSlots = 9) =>
    forHandlers(
      hanging(count, hangsForMs, topicSlots).map((each) => ({ ...each, slots })),
      { ...LIMITS, hangMaxMs: 1_800_000 },
    );
  expect(forBatches(1, 50, 1_799_999)).toBe("");
  expect(forBatches(1, 50, 1_800_000)).toStartWith(
    "50 of 100 handler slots are taken by handlers that hang (the handler of payments:0:0 and 49 more in its batch hangs: ",
  );
  expect([forBatches(1, 50, 59_999, 0), forBatches(2, 50, 59_999)]).toEqual(["", ""]);
  expect([forBatches(1, 50, 60_000, 0), forBatches(2, 50, 61_000), forBatches(25, 2, 100)]).not.toContain("");
});

test("a node is restarted when checks that hang have taken all their slots for a minute, or one hangs for too long", () => {
  const forChecks = (list: ReturnType<typeof hanging>, concurrency = 100) =>
    findRestartReason(
      { attempts: { hanging: () => [] }, checks: { hanging: () => list } },
      { ...LIMITS, concurrency, hangMaxMs: 80_000 },
    );
  expect(forChecks(hanging(9, 79_999))).toBe("");
  expect(forChecks(hanging(10, 60_000))).toBe("");
  expect(forChecks(hanging(10, 61_000))).toStartWith(
    "10 of 10 slots for checks are taken by checks that hang (the check of payments:0:0 hangs: ",
  );
  expect(forChecks(hanging(2, 61_000), 4)).not.toBe("");
  expect(forChecks(hanging(1, 61_000, 0))).not.toBe("");
  expect(forChecks(hanging(1, 80_000))).not.toBe("");
});

test.each([
  [1, 1, 0],
  [1, 2, 300_000],
  [2, 2, 0],
  [2, 10, 1_800_000],
  [3, 10, 300_000],
])("%d handlers that hang, with a limit of %d for the cell, restart a node after %d ms", (count, concurrency, ms) => {
  const cost = computeHangCost(tasksOf({ limits: { concurrency } })[0]!, count);
  const restartsAt = (hangsForMs: number): boolean => {
    const list = hanging(count, hangsForMs).map((each) => ({ ...each, ...cost }));
    return forHandlers(list, { ...LIMITS, hangMaxMs: 1_800_000 }) !== "";
  };
  expect([0, 299_999, 300_000, 1_799_999, 1_800_000].find(restartsAt)).toBe(ms);
});
