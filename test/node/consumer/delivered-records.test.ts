import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { DeliveredRecords } from "../../../src/node/consumer/delivered-records.ts";
import type { TaskRecord } from "../../../src/backends/task-log/task-log.ts";

function record(offset: number): TaskRecord {
  return { offset, key: null, value: null, headers: {}, timestampMs: 0 };
}

function records(from: number, to: number, gaps: boolean): TaskRecord[] {
  const made: TaskRecord[] = [];
  for (let offset = from; offset < to; offset++) if (!gaps || offset % 3 !== 0) made.push(record(offset));
  return made;
}

test("R14: only a batch that begins at the fetch position is kept", () => {
  const kept = new DeliveredRecords(1, 10);
  kept.add(10, 20, records(10, 20, false), 100);
  kept.add(15, 25, records(15, 25, false), 100);
  kept.add(21, 25, records(21, 25, false), 100);
  expect(kept.get(19)?.offset).toBe(19);
  expect(kept.get(20)).toBeNull();
  expect(kept.get(9)).toBeNull();
  expect(kept.position).toBe(20);
});

test("a seek back forgets the records that will be delivered again", () => {
  const kept = new DeliveredRecords(1, 0);
  kept.add(0, 10, records(0, 10, false), 100);
  kept.add(10, 20, records(10, 20, false), 100);
  kept.seek(5);
  expect(kept.get(4)?.offset).toBe(4);
  expect(kept.get(5)).toBeNull();
  const again = records(5, 12, false);
  kept.add(5, 12, again, 100);
  expect(kept.get(5)).toBe(again[0]!);
});

test("batches below the released position are forgotten", () => {
  const kept = new DeliveredRecords(1, 0);
  for (let from = 0; from < 100; from += 10) kept.add(from, from + 10, records(from, from + 10, false), 100);
  kept.release(55);
  expect(kept.batchCount).toBe(5);
  expect(kept.bytes).toBe(500);
  expect(kept.get(49)).toBeNull();
  expect(kept.get(55)?.offset).toBe(55);
  kept.release(100);
  expect(kept.batchCount).toBe(0);
});

test("a batch that waits long is copied out of the broker's response, once", () => {
  const kept = new DeliveredRecords(1, 0);
  const left: number[] = [];
  const add = (from: number): boolean =>
    kept.add(from, from + 10, records(from, from + 10, false), 100, () => void left.push(from));
  add(0);
  kept.copyOutOld();
  add(10);
  expect(left).toEqual([]);
  kept.copyOutOld();
  expect(left).toEqual([0]);
  kept.release(10);
  kept.copyOutOld();
  expect(left).toEqual([0, 10]);
});

test("after any sequence of steps, the same records are found as in a plain map", async () => {
  const step = fc.oneof(
    fc.record({
      type: fc.constant("add"),
      skip: fc.integer({ min: 0, max: 2 }),
      size: fc.integer({ min: 0, max: 9 }),
      gaps: fc.boolean(),
    }),
    fc.record({ type: fc.constant("seek"), back: fc.integer({ min: 0, max: 25 }) }),
    fc.record({ type: fc.constant("release"), share: fc.double({ min: 0, max: 1, noNaN: true }) }),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const kept = new DeliveredRecords(1, 100);
      const model = new Map<number, TaskRecord>();
      let position = 100;
      let released = 100;
      for (const each of steps) {
        if (each.type === "add") {
          const from = position + (each.skip === 2 ? 1 : 0);
          const batch = records(from, from + each.size, each.gaps);
          kept.add(from, from + each.size, batch, 100);
          if (from !== position) continue;
          for (const item of batch) model.set(item.offset, item);
          position += each.size;
        } else if (each.type === "seek") {
          position = Math.max(released, position - each.back);
          kept.seek(position);
          for (const offset of model.keys()) if (offset >= position) model.delete(offset);
        } else {
          released = Math.max(released, Math.floor(100 + (position - 100) * each.share));
          kept.release(released);
        }
        for (let offset = released; offset < position + 3; offset++) {
          expect(kept.get(offset)).toBe(model.get(offset) ?? null);
        }
      }
    }),
    { numRuns: 200 },
  );
});
