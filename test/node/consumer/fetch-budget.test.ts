import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type { PartitionId } from "../../../src/core/protocol/identity.ts";
import { FetchBudget } from "../../../src/node/consumer/fetch-budget.ts";

const BYTES_MAX = 1_000;
const FETCH_BYTES = 100;

function openLog(partitions: number) {
  const paused = new Set<PartitionId>();
  const neededBytes = new Map<PartitionId, number>();
  const idle = new Set<PartitionId>();
  const budget = new FetchBudget(BYTES_MAX, {
    pause: (partitionId) => void paused.add(partitionId),
    resume: (partitionId) => void paused.delete(partitionId),
    mustFetch: (partitionId) => (neededBytes.get(partitionId) ?? 0) > kept[partitionId]!,
    isIdle: (partitionId) => idle.has(partitionId),
  });
  const partitionIds = Array.from({ length: partitions }, (_, partitionId) => partitionId);
  const kept = partitionIds.map(() => 0);
  budget.begin(partitionIds.map((partitionId) => ({ partitionId, paused: false })));
  const keep = (partitionId: PartitionId, bytes: number): void =>
    budget.setBytes(partitionId, (kept[partitionId] = bytes));
  const fetch = (partitionId: PartitionId): boolean => {
    if (paused.has(partitionId)) return false;
    keep(partitionId, kept[partitionId]! + FETCH_BYTES);
    return true;
  };
  return { budget, paused, idle, partitionIds, kept, neededBytes, keep, fetch };
}

test("one busy partition leaves memory for the others", () => {
  const { fetch, kept } = openLog(5);
  while (fetch(0));
  expect(kept[0]).toBe(500);
  while (fetch(1));
  expect(kept[1]).toBe(100);
});

test("the records of a paused topic leave the others memory to share, within the limit", () => {
  const { budget, idle, fetch, kept } = openLog(5);
  while (fetch(0));
  while (fetch(1));
  idle.add(0);
  budget.refreshPausedTopics();
  for (const partitionId of [0, 1, 2, 3, 4]) while (fetch(partitionId));
  expect(kept).toEqual([500, 300, 100, 100, 100]);
});

test("a record larger than the memory limit pauses its partition until the record is done", () => {
  const { keep, paused } = openLog(2);
  keep(0, 50 * BYTES_MAX);
  expect([...paused]).toEqual([0]);
  keep(0, 0);
  expect([...paused]).toEqual([]);
});

test("a partition that the core and the memory limit have paused is resumed when both allow it", () => {
  const { budget, keep, paused } = openLog(1);
  keep(0, BYTES_MAX);
  budget.pause(0);
  keep(0, 0);
  expect([...paused]).toEqual([0]);
  budget.resume(0);
  expect([...paused]).toEqual([]);
});

test("a partition is fetched beyond the memory limit up to a record that other tasks wait for", () => {
  const { budget, fetch, kept, neededBytes } = openLog(1);
  while (fetch(0));
  neededBytes.set(0, 5 * BYTES_MAX);
  budget.recheck();
  while (fetch(0));
  expect(kept[0]).toBe(5 * BYTES_MAX);
});

test("in any order of steps, memory exceeds the limit by at most one fetch per partition", async () => {
  const step = fc.record({ partitionId: fc.nat(3), does: fc.constantFrom("fetch", "done", "pause", "resume") });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const { budget, paused, partitionIds, kept, keep, fetch } = openLog(4);
      const byCore = new Set<PartitionId>();
      for (const { partitionId, does } of steps) {
        if (does === "fetch") fetch(partitionId);
        else if (does === "done") keep(partitionId, Math.max(0, kept[partitionId]! - FETCH_BYTES));
        else if (does === "pause") {
          byCore.add(partitionId);
          budget.pause(partitionId);
        } else if (byCore.delete(partitionId)) budget.resume(partitionId);
        expect(budget.usage.bytes).toBe(kept.reduce((sum, bytes) => sum + bytes, 0));
        expect(budget.usage.bytes).toBeLessThanOrEqual(BYTES_MAX + partitionIds.length * FETCH_BYTES);
        for (const each of partitionIds) if (kept[each] === 0) expect(paused.has(each)).toBe(byCore.has(each));
      }
    }),
  );
});

test.each([1, 7, 100])(
  "%d partitions that each take all their room stay near the limit, and none starves",
  async (count) => {
    const step = fc.record({ partitionId: fc.nat(count - 1), keeps: fc.constantFrom(0, 0.5, 0.99) });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 50, size: "max" }), (steps) => {
        const { budget, paused, partitionIds, kept, keep } = openLog(count);
        for (const { partitionId, keeps } of steps) {
          keep(partitionId, kept[partitionId]! * keeps);
          for (const each of partitionIds) while (!paused.has(each)) keep(each, kept[each]! + budget.roomOf(each));
          expect(budget.usage.bytes).toBeLessThanOrEqual(1.25 * BYTES_MAX);
          expect(Math.min(...kept)).toBeGreaterThanOrEqual(BYTES_MAX / 2 / count);
        }
      }),
    );
  },
);
