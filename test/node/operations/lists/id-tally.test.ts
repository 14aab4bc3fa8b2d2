import { expect, test } from "bun:test";
import { IdTally, TallyFull } from "../../../../src/node/operations/lists/count/id-tally.ts";
import { type TaskEnd, toDisplayOutcome } from "../../../../src/admin/api/task-end.ts";
import { totals } from "./billing.ts";

const rowOf = (end: TaskEnd["end"], offset: number, more: Partial<TaskEnd> = {}) =>
  ({ topic: "t", partition: 0, offset, end, outcome: toDisplayOutcome(end), attempts: 1, ...more }) as TaskEnd;
const tasksOf = async (tally: IdTally) => (await tally.totals())[0]!.tasks;

test("past its limit of ids, the tally refuses new ones, and keeps what it has", async () => {
  const tally = new IdTally(["t"], 0, { idsMax: 2, factsMax: 9 });
  tally.addRecord("t", "a", { position: "t:0:1", state: "waiting" });
  tally.addRow("b", rowOf("dead", 2));
  tally.addRow("a", rowOf("executed", 0));
  expect(() => tally.addRow("c", rowOf("executed", 3))).toThrow(TallyFull);
  expect(() => tally.addRow("c", rowOf("dead", 3))).toThrow("2 task ids");
  expect(await tasksOf(tally)).toEqual(totals({ executed: 1, dead: 1 }));
});

test("only the rows of ids without a success count towards the other limit", async () => {
  const tally = new IdTally(["t"], 0, { idsMax: 9, factsMax: 2 });
  for (const [offset, end] of (["dead", "dead", "executed", "dead"] as const).entries())
    tally.addRow("a", rowOf(end, offset));
  for (const id of ["b", "c"]) tally.addRow(id, rowOf("parked", 5));
  expect(() => tally.addRow("d", rowOf("dead", 6))).toThrow("2 records and journal rows");
  expect(await tasksOf(tally)).toEqual(totals({ executed: 1, parked: 2 }));
});

test("a task that has failed, and then snoozed, is delayed as in client.status", async () => {
  const tally = new IdTally(["t"], 0);
  tally.addRecord("t", "a", { position: "t.later:0:4", state: "retrying", isEntry: true });
  tally.addRow("a", rowOf("postponed", 0, { moved: { reason: "snooze", dueAt: null } }));
  expect(await tasksOf(tally)).toEqual(totals({ delayed: 1 }));
});

test("a success of an earlier dedup epoch counts only for an id that has not come again", async () => {
  const tally = new IdTally(["t"], 1);
  tally.addRecord("t", "waits", { position: "t:0:0", state: "waiting" });
  tally.addRow("died", rowOf("dead", 1, { dedupEpoch: 1 }));
  for (const [offset, id] of ["waits", "died", "old"].entries()) tally.addRow(id, rowOf("executed", offset));
  expect(await tasksOf(tally)).toEqual(totals({ executed: 1, waiting: 1, dead: 1 }));
});
