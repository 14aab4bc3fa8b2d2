/** Row J9 of docs/internals/failure-matrix.md, while nobody knows whether the first record has run. */
import { expect, test } from "bun:test";
import type { Cell } from "../../support/cell.ts";
import { crashProven, hangs, hangsNoMore, loses, losesNothing, parks, stage, untilState } from "./stage.ts";

const ID = "invoice-3";
const OTHER_PAYLOAD = 2;

function conflictsOf({ sideTopicWrites }: Cell): string[] {
  return sideTopicWrites
    .filter(({ reason }) => reason === "conflict")
    .map(({ partition, offset, conflictsWith }) => `${partition}:${offset} with ${conflictsWith?.join(":")}`);
}

for (const onUnknown of ["park", "drop"] as const) {
  for (const hasRow of [true, false]) {
    test(`J9: other payloads follow a task that ended unknown (${onUnknown}, row: ${hasRow}): each is a conflict`, () => {
      const cell = stage({ partitions: 2, hasCheck: false, onUnknown });
      cell.handler = () => ({ ms: 5, outcome: "unknown" });
      cell.journalDown = !hasRow;
      cell.produce(0, ID);
      for (const payload of [OTHER_PAYLOAD, OTHER_PAYLOAD, 3]) {
        cell.advance(4_000);
        cell.produce(1, ID, payload);
      }
      cell.advance(1_000);
      cell.journalDown = false;
      cell.drain();
      expect(conflictsOf(cell)).toEqual(["1:0 with 0:0", "1:1 with 0:0", "1:2 with 0:0"]);
      expect(cell.runs).toHaveLength(1);
    });
  }
}

test.each([
  ["another payload is a conflict", "park", OTHER_PAYLOAD, ["0:1 with 0:0"]],
  ["the same payload is checked", "park", undefined, []],
  ['another payload is checked under onConflict "drop"', "drop", OTHER_PAYLOAD, []],
] as const)("J9: the check could now answer for a parked task: %s", (_, onConflict, payload, conflicts) => {
  const cell = stage({ topic: { onConflict } });
  parks(cell, ID);
  cell.check = () => "executed";
  cell.produce(0, ID, payload);
  cell.drain();
  expect(conflictsOf(cell)).toEqual([...conflicts]);
  expect(cell.checks).toHaveLength(1 - conflicts.length);
});

test.each([true, false])(
  "J9: a node dies in a task (effect: %p) while another payload waits: only that is parked",
  (effect) => {
    const cell = stage({ partitions: 2, spares: ["spare"] });
    hangs(cell);
    cell.produce(0, ID);
    untilState(cell, "owner", "executing");
    hangsNoMore(cell);
    cell.produce(1, ID, OTHER_PAYLOAD);
    untilState(cell, "other", "doubtful", 0, 1);
    crashProven(cell, "owner", { effect });
    loses(cell, "doubts", { from: "spare" }); // so the second record is settled first
    cell.move(0, "spare");
    cell.advance(15_000);
    losesNothing(cell);
    cell.drain();
    expect(conflictsOf(cell)).toEqual(["1:0 with 0:0"]);
    expect(cell.runsOf(0, 0)).toHaveLength(effect ? 1 : 2);
  },
);

test("J9: a task was in doubt, and has died since: its repaired record runs", () => {
  const cell = stage({ topic: { attemptsMax: 1 } });
  parks(cell, ID);
  cell.check = () => "not-executed";
  cell.handler = () => ({ ms: 5, outcome: "failure" });
  cell.produce(0, ID);
  cell.drain();
  hangsNoMore(cell);
  cell.produce(0, ID, OTHER_PAYLOAD);
  cell.drain();
  expect(cell.sideTopicWrites.map(({ kind }) => kind)).toEqual(["parked", "dead"]);
  expect(cell.runsOf(0, 2)).toHaveLength(1);
});
