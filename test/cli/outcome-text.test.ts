import { expect, test } from "bun:test";
import { resultText } from "../../src/cli/operate/act/outcome-text.ts";
import type { ActionOutcome, ActionProgress } from "../../src/admin/api/actions.ts";

const tasksOf = (count: number, outcome: ActionOutcome) =>
  Array.from({ length: count }, (_, n) => ({ id: `${outcome}-${n}`, outcome, text: `it is ${outcome}` }));
const RERUN = { action: "rerun", topic: "orders", state: "done", text: "Done.", total: 752, sent: 752 } as const;

test("of many tasks with the same result, a few are listed, and they hide no other result", () => {
  const tasks = [...tasksOf(98, "stale"), ...tasksOf(2, "failed")];
  const progress: ActionProgress = { ...RERUN, dryRun: false, outcomes: { stale: 750, failed: 2 }, tasks };
  expect(resultText(progress).split("\n").slice(9)).toEqual([
    "  stale-9: it is stale",
    "  failed-0: it is failed",
    "  failed-1: it is failed",
    "  and 740 more tasks",
    "Done.",
    "",
  ]);
});

test("a dry run lists all tasks that the node has named", () => {
  const tasks = tasksOf(100, "pending");
  const text = resultText({ ...RERUN, dryRun: true, outcomes: { pending: 752 }, tasks });
  expect(text).toEndWith("  pending-99: it is pending\n  and 652 more tasks\nDone.\n");
});
