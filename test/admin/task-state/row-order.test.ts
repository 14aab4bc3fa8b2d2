/** Rows whose times run backwards, and of which some are late or missing. */
import { expect, test } from "bun:test";
import { LATER_FROM } from "../../../src/core/protocol/identity.ts";
import type { AskedEnd } from "../../../src/admin/api/task-answer.ts";
import { toDisplayOutcome } from "../../../src/admin/api/task-end.ts";
import { deriveIdState, type SeenRecord } from "../../../src/admin/task-state/id-state.ts";
import { mergeRows } from "../../../src/admin/task-state/row-order.ts";

/** "sent" is the move of an original record, and "moved" that of a requeued one. */
function toRow(word: string, offset: number): AskedEnd {
  const end = (word === "sent" || word === "moved" ? "postponed" : word) as AskedEnd["end"];
  const record = { topic: "pay", partition: word === "sent" ? 0 : LATER_FROM + 1, offset, taskId: "pay-7" };
  const details = { node: "a", asked: true, attempts: 1, tookMs: null, first: null, letterTopic: "" };
  const at = new Date(100_000 - 1_000 * offset).toISOString();
  return {
    ...record,
    ...details,
    end,
    outcome: toDisplayOutcome(end),
    at,
    ...((end === "decided" || end === "stale") && { action: "rerun" }),
  };
}

test.each([
  ["sent moved dead", "dead"],
  ["sent dead moved", "dead"],
  ["dead moved sent", "dead"],
  ["sent moved moved dead moved", "dead"],
  ["sent rescheduled cancelled moved", "cancelled"],
  ["sent parked decided dead moved", "dead"],
  ["sent dead sent", "retrying"],
  ["sent sent dead moved", "retrying"],
  ["sent sent cancelled cancelled sent", "retrying"],
  ["sent dead decided moved", "retrying"],
  ["sent moved moved dead sent", "retrying"],
  ["sent moved dead moved moved", "retrying"], // the index has dropped the announcement of a rerun
  ["sent moved moved parked stale moved", "retrying"], // and has kept the row of a second rerun
])("an id with the rows %p is %s", (words, state) => {
  expect<string>(deriveIdState(words.split(" ").map(toRow)).state).toBe(state);
});

// The last two rows of each id have evicted the announcement of a rerun, if there was one.
test.each([
  "sent moved moved parked moved stale", // a second rerun has come in vain after the first one's move
  "sent moved moved parked tooLate moved",
])("the rows %p are those of a parked task, unless its entry in .later waits", (words) => {
  const rows = words.split(" ").map(toRow);
  const stateWith = (state: SeenRecord["state"]): string =>
    deriveIdState(rows, [{ position: "pay:0:0", state, isEntry: true }]).state;
  expect([stateWith("parked"), stateWith("delayed")]).toEqual(["parked", "delayed"]);
});

test("a record that was delayed before another one was parked does not hide that", () => {
  const rows = ["sent", "parked"].map(toRow);
  expect(deriveIdState(rows, [{ position: "pay:0:0", state: "delayed", isEntry: true }]).state).toBe("parked");
});

test.each([
  ["the second is ahead", "1 2 6 7, 1 2 7 8", "1 2 6 7 8"],
  ["the first is ahead", "1 2 7 8, 1 2 6 7", "1 2 6 7 8"],
  ["the second says that it is behind", "1 2 7 8, 1 2 3 4 behind", "1 2 3 4 7 8"],
  ["both begin with the row that was asked for", "7 1 2 7 8, 7 1 2 7 8", "1 2 7 8"],
])("the rows of two nodes merge in the journal's order: %s", (_, lists, merged) => {
  const journals = lists.split(",").map((list) => ({
    ends: list.match(/\d/g)!.map((offset) => toRow("moved", Number(offset))),
    trouble: list.endsWith("behind") ? "has still to read" : "",
  }));
  expect(mergeRows(journals).map(({ offset }) => offset)).toEqual(merged.split(" ").map(Number));
});
