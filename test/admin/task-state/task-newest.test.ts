/** Which of a task's records the report of `task` begins with. */
import { expect, test } from "bun:test";
import { type AskedEnd, nodeTaskAnswer } from "../../../src/admin/api/task-answer.ts";
import { toDisplayOutcome } from "../../../src/admin/api/task-end.ts";
import { mergeTask } from "../../../src/admin/task-state/task-merge.ts";
import { nodeStatus } from "../api/node-fixture.ts";

type End = AskedEnd["end"];

/** The records of one task ended in this order. `askedAt` is the record whose position the request gave. */
function stateAfter(names: readonly End[], askedAt?: number): string {
  const ends = names.map((end, offset): AskedEnd => ({
    topic: "tasks",
    partition: 0,
    offset,
    taskId: "order-1",
    asked: (askedAt ?? offset) === offset,
    outcome: toDisplayOutcome(end),
    end,
    node: "a",
    at: new Date(1_000 * offset).toISOString(),
    attempts: 1,
    tookMs: null,
    first: null,
    letterTopic: "",
  }));
  const question = { id: "order-1", topic: "" };
  const known = { view: { records: [], journal: [], idsRemembered: 0 }, journal: { ends, trouble: "" } };
  const answer = nodeTaskAnswer(question, nodeStatus({ topics: ["tasks"] }), known, new Date());
  return mergeTask(question, [{ nodeId: "a", url: "", error: "", answer }], null).state;
}

test.each<[readonly End[], string]>([
  [["parked", "failedForGood"], "dead"],
  [["dead", "postponed"], "later"],
  [["parked", "postponed"], "later"],
  [["postponed", "dead"], "dead"],
  [["executed", "conflict"], "executed"],
  [["parked", "failedElsewhere"], "parked"],
  [["dead", "stale"], "dead"],
  [["postponed", "tooLate"], "later"],
  [["parked", "happened", "duplicate"], "closed"],
  [["parked", "notHappened", "dead"], "dead"],
  [["postponed", "cancelled"], "cancelled"],
  [["postponed", "cancelled", "postponed"], "later"],
])("a task whose records ended as %j is %s", (ends, state) => {
  expect(stateAfter(ends)).toBe(state);
});

test("a record that has moved to `.later` is reported with the end of its task, and a dead one as dead", () => {
  expect(stateAfter(["postponed", "postponed", "executed"], 0)).toBe("executed");
  expect(stateAfter(["dead", "executed"], 0)).toBe("dead");
});
