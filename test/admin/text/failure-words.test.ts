import { expect, test } from "bun:test";
import { attemptsText } from "../../../src/admin/text/failure-words.ts";

test.each([
  [{ reason: "unknown", error: "", attempts: 0 }, "interrupted"],
  [{ reason: "poison", error: "", attempts: 0 }, "interrupted"],
  [{ reason: "unknown", error: "", attempts: 2 }, "2 attempts, interrupted"],
  [{ reason: "unknown", error: "timeout", attempts: 1 }, "1 attempt"],
  [{ reason: "conflict", error: "", attempts: 0 }, "not run"],
  [{ reason: "unknown", error: "", attempts: 0, deadLetterGone: true }, "attempts not known"],
] as const)("the failure %j is listed with %j", (task, text) => {
  expect(attemptsText(task)).toBe(text);
});
