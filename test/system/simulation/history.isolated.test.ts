import { expect, test } from "bun:test";
import { History, type HistoryEvent } from "./history.ts";

function hashOf(event: HistoryEvent): string {
  const history = new History();
  history.add(event);
  return history.hash();
}

test("the hash of a history depends on what happened, and not on how it is worded", () => {
  const alarm = { type: "alarm", at: 5, code: "a", message: "one", partition: 0, node: "n1", pid: 1 } as const;
  expect(hashOf({ ...alarm, message: "another" })).toBe(hashOf(alarm));
  expect(hashOf({ ...alarm, code: "b" })).not.toBe(hashOf(alarm));
  expect(hashOf({ ...alarm, at: 6 })).not.toBe(hashOf(alarm));
});
