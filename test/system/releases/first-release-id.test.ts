import { expect, test } from "bun:test";
import type { TaskIdRule } from "../../../src/tasks/definition/define.ts";
import { keptIdReader } from "../../../src/tasks/records/first-release-id.ts";
import { boundedTaskId } from "../../../src/tasks/records/task-id.ts";

const RECORD = { offset: 4, key: null, value: null, headers: {}, timestampMs: 0 };
const idOf = (rule: TaskIdRule | undefined, more = {}) => keptIdReader("t", rule, [0, 5])({ ...RECORD, ...more }, 1);

test("only the records below the recorded offset of their partition keep an id", () => {
  expect(idOf(undefined)).toEqual({ shown: "t:1:4", stored: "t:1:4" });
  expect(idOf(undefined, { offset: 5 })).toBeNull();
  for (const partition of [0, 2]) expect(keptIdReader("t", undefined, [0, 5])(RECORD, partition)).toBeNull();
});

test("what was no id in the first release is none for its tasks: a number, an error, no key, a header in capitals", () => {
  const rules: TaskIdRule[] = [() => 17, () => undefined, () => "", () => JSON.parse("{"), "key", { header: "order" }];
  const headers = { Order: Buffer.from("17") };
  for (const rule of rules) expect(idOf(rule, { headers })?.shown).toBe("t:1:4");
});

test("an id that today's rules refuse or digest reaches the check as the handler had it", () => {
  for (const id of ["null", "order-undefined", "a\0b"])
    expect(idOf(() => id)).toEqual({ shown: id, stored: boundedTaskId(id) });
  const long = boundedTaskId("x".repeat(300));
  expect(idOf(() => "x".repeat(300))).toEqual({ shown: long, stored: long });
});
