import { expect, test } from "bun:test";
import { watchChanges } from "../../src/util/watch-changes.ts";

class Order {
  readonly self = this;
  readonly lines = [{ cents: NaN }];
  readonly rates = new Map([["EUR", 1]]);
  readonly tags = new Set<string>();
  readonly due = new Date(1);
  readonly weights = Float32Array.of(1);
}

test.each<[string, (order: Order) => unknown]>([
  ["a nested object", ({ lines }) => (lines[0]!.cents = 5)],
  ["a map", ({ rates }) => rates.set("EUR", 2)],
  ["a set", ({ tags }) => tags.add("paid")],
  ["a date", ({ due }) => due.setTime(2)],
  ["a typed array", ({ weights }) => weights.fill(2)],
])("a change of %s is seen, and none before it", (_, change) => {
  const order = new Order();
  const hasChanged = watchChanges([order], "a");
  expect(hasChanged()).toBe(false);
  change(order);
  expect(hasChanged()).toBe(true);
});

test("a closure counts as changed until another owner has it too", () => {
  let cents = 5;
  const add = (more: number) => (cents += more);
  const mayHaveChanged = watchChanges([add], "a");
  watchChanges([add], "a");
  expect(mayHaveChanged()).toBe(true);
  watchChanges([add], "b");
  expect(mayHaveChanged()).toBe(false);
});
