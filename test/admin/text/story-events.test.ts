import { expect, test } from "bun:test";
import type { TaskRun } from "../../../src/admin/api/task-runs.ts";
import type { TaskStory } from "../../../src/admin/api/task-story.ts";
import { buildStoryEvents } from "../../../src/admin/text/story-events.ts";
import { partialFake } from "../../support/typed.ts";

function call(second: number, kind: TaskRun["kind"], result: string, topic = "payments"): TaskRun {
  const at = `2026-01-01T00:00:0${second}.000Z`;
  return { topic, kind, attempt: kind === "run" ? 1 : 0, node: "n2", at, tookMs: 0, result, error: "" };
}

function textsOf(...runs: TaskRun[]): string[] {
  return buildStoryEvents(partialFake<TaskStory>({ timeline: [], records: [], runs })).map(({ text }) => text);
}

test("a time line that begins with a check says why it was asked, once", () => {
  expect(textsOf(call(1, "check", "unknown"), call(2, "check", "executed"))).toEqual([
    "in doubt: an earlier run may exist, as after a crash or a rebalance",
    'check: answered "unknown" on n2',
    'check: answered "executed" on n2',
  ]);
});

test("a check that has failed its test is shown with its answer", () => {
  const checks = ["none", "not-executed", "executed"].map((result, at) => ({
    ...call(at + 2, "check", result),
    error: "why",
  }));
  expect(textsOf(call(1, "run", "unknown"), ...checks).slice(1)).toEqual([
    "check: gave no answer on n2",
    'check: answered "not-executed" on n2, which was not enough',
    'check: answered "executed" on n2, which was not enough',
  ]);
});

test("a failed attempt is the reason for its check, but not for one in another topic", () => {
  const runs = [call(1, "run", "unknown"), call(2, "check", "executed"), call(3, "check", "executed", "mails")];
  expect(textsOf(...runs).map((text) => text.split(":")[0])).toEqual(["attempt 1", "check", "in doubt", "check"]);
});
