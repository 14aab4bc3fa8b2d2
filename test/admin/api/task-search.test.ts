import { expect, test } from "bun:test";
import { type FoundTask, mergePages } from "../../../src/admin/api/task-search.ts";

test("a node of 0.11.0 calls both sends of an id executed, and only the one that ran stays so", () => {
  const executed = {
    topic: "pay",
    id: "pay-7",
    sentAt: null,
    state: "finished",
    outcome: "executed",
    text: "",
  } as const;
  const tasks: FoundTask[] = [
    { ...executed, place: "pay:0:2" },
    { ...executed, place: "pay:0:1", statusFrom: "pay:0:2" },
  ];
  const page = mergePages(null, { tasks, next: null, searched: "", records: 2, troubles: [] });
  expect(page.tasks.map(({ outcome, state }) => outcome ?? state)).toEqual(["executed", "unknown"]);
});
