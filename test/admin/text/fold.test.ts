import { expect, test } from "bun:test";
import { foldRepeats, withoutIds } from "../../../src/admin/text/fold.ts";

test.each([
  ["", ""],
  ["saab", "s a a b"],
  ["saaab", "s aaa b"],
  ["sacacacae", "s aaa ccc a e"],
  ["aaabaaa", "aaa b aaa"],
  ["amcamcamc", "aaa mmm ccc"],
])("the steps %p are folded to %p", (steps, folded) => {
  const groups = foldRepeats(steps.split(""), (step) => step);
  expect(groups.map((group) => group.join("")).join(" ")).toBe(folded);
});

test("errors are alike if only their ids differ, but not if their HTTP status does", () => {
  expect(withoutIds("HTTP 503 for req_8f3a")).toBe(withoutIds("HTTP 503 for req_77c1"));
  expect(withoutIds("HTTP 503 for req_8f3a")).not.toBe(withoutIds("HTTP 401 for req_8f3a"));
});
