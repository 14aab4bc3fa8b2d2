import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { PriorityQueue } from "../../src/core/collections/priority-queue.ts";

test("after any changes, items leave by priority, and then by age", async () => {
  const priority = fc.oneof(fc.nat(9), fc.nat(9), fc.constant(Infinity));
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(40), priority), { size: "large" }), (changes) => {
      const [queue, plain] = [new PriorityQueue<number>(), new Map<number, number>()];
      for (const [item, at] of changes) {
        queue.set(item, at);
        if (at === Infinity) plain.delete(item);
        else plain.set(item, at);
        expect(queue.lowest).toBe(Math.min(...plain.values()));
      }
      const sorted = [...plain].sort((a, b) => a[1] - b[1]).map(([item]) => item);
      expect(Array.from({ length: queue.size }, () => queue.pop())).toEqual(sorted);
    }),
  );
});

test("front returns the first items up to a priority, and leaves the order as it was", () => {
  const queue = new PriorityQueue<string>();
  for (const [item, priority] of Object.entries({ a: 2, b: 1, c: 2, d: 2, e: 9 })) queue.set(item, priority);
  expect([3, 9, -1].map((most) => queue.front(5, most).join(""))).toEqual(["bac", "bacd", ""]);
  expect(Array.from({ length: queue.size }, () => queue.pop()).join("")).toBe("bacde");
});
