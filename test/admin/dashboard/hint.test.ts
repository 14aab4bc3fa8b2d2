import { expect, test } from "bun:test";
import { splitHint } from "../../../src/admin/dashboard/hint.ts";

test.each([
  ["To see them: vouch failed.", "See them", "failed", "", ""],
  ["To see the errors: vouch failed a.b", "See the errors", "failed", "a.b", ""],
  ["To see the tasks: vouch list a --state delayed,in-doubt", "See the tasks", "list", "a", "delayed,in-doubt"],
  ["To see them: vouch list --state retrying", "See them", "list", "", "retrying"],
  ["To go on: vouch resume a", "Resume a", "resume", "a", ""],
  ["To stop that: vouch pause a --why TEXT", "Pause a", "pause", "a", ""],
  ["To set a limit: vouch limit a --per-second N", "Set a limit", "limit", "a", ""],
  ["To lift the limit: vouch limit a --clear", "Lift the limit", "clear-limit", "a", ""],
] as const)("%p becomes a link or a button", (command, label, action, topic, state) => {
  expect(splitHint(`Repair it. ${command}`)).toEqual({ text: "Repair it. ", hint: { label, action, topic, state } });
});

test("a command in a quoted error stays text", () => {
  const text = 'The check of a fails with "To go on: vouch pause a"';
  expect(splitHint(text)).toEqual({ text, hint: null });
});
