import { expect, test } from "bun:test";
import { packAnyOrder } from "../../../src/core/protocol/offsets.ts";
import { TaskNotes } from "../../../src/node/handlers/task-notes.ts";
import { noteAt, packNotes } from "../../../src/node/journal/format/journal-notes.ts";

const rowsAt = (offsets: number[], ids: string[] = []) => ({ partitionId: 0, offsets: packAnyOrder(offsets), ids });
const task = (offset: number, attempt = 1) => ({ partitionId: 0, offset, attempt });

test("a note keeps the first and the last runs, short errors, and each of the first follow-ups once", () => {
  const notes = new TaskNotes(false);
  for (let attempt = 1; attempt <= 500; attempt++) {
    notes.recordCall(task(7, attempt), 1, "failed", new Error("long ".repeat(10_000)));
    for (const id of ["same", `mail-${attempt}`]) notes.recordFollowUp(task(7), "mails", id);
  }
  const { calls, sent, sentMore } = notes.take(rowsAt([6, 7]))!.get(1)!;
  expect([0, 9, 10, 19, 20].map((i) => calls![i]?.[2])).toEqual([1, 10, 491, 500, undefined]);
  expect(calls![0]![4].length).toBeLessThanOrEqual(200);
  expect([new Set(sent!.map(String)).size, sentMore]).toEqual([20, true]);
  expect(notes.take(rowsAt([7]))).toBeNull();
});

const move = (count: number) => {
  const runs = { count, checkedNotExecuted: 0, checkedUnknown: 0 };
  return { ...task(count), attempts: 0, runs, dueAtMs: 5_000, isReschedule: false };
};

test("a task that moves again and again keeps only the reason for its move, also if the write is repeated", () => {
  const notes = new TaskNotes(false);
  const hasCalls = (count: number): boolean => {
    notes.recordCall(task(count), 1, "snoozed");
    for (let write = 0; write < 2; write++) notes.recordMove(move(count));
    return notes.of(0, count)!.calls !== undefined;
  };
  expect([40, 41].map(hasCalls)).toEqual([true, false]);
  expect(noteAt(packNotes(notes.take(rowsAt([41]))!), 0)).toEqual({
    rows: [[0, 0]],
    moved: ["snooze", 5_000],
  } as never);
});

test.each([
  [{}, undefined],
  [{ isBacklog: true }, ["key"]],
  [{ isReschedule: true }, ["reschedule", 5_000]],
] as const)("a move without a run, with %j, has the reason %j", (more, moved) => {
  const notes = new TaskNotes(false);
  notes.recordMove({ ...move(1), ...more });
  expect(notes.of(0, 1)?.moved).toEqual(moved);
});

test.each([
  [1, false, "failure"],
  [0, true, "service-down"],
  [0, false, "service-down"],
] as const)(
  "a failed first run, with %d attempts used and the service down: %p, is a %s",
  (attempts, isDown, reason) => {
    const notes = new TaskNotes(false);
    notes.recordCall(task(1), 1, "failed");
    if (isDown) notes.recordServiceDown(task(1));
    expect(notes.recordMove({ ...move(1), attempts })).toBe(reason);
  },
);

test.each([
  [true, "service-down"],
  [false, "failure"],
] as const)("a run that uses an attempt after uncounted ones, with the service down: %p, is a %s", (isDown, reason) => {
  const notes = new TaskNotes(false);
  notes.recordCall(task(1), 1, "failed");
  if (isDown) notes.recordServiceDown(task(1));
  expect(notes.recordMove({ ...move(1), attempts: 1, uncountedRetries: { count: 6, agoMs: 55_000 } })).toBe(reason);
});

test("of too many notes, the oldest are dropped", () => {
  const notes = new TaskNotes(false);
  for (let offset = 0; offset <= 50_000; offset++) notes.recordCall(task(offset), 1, "snoozed");
  expect([0, 50_000].map((offset) => notes.of(0, offset) !== undefined)).toEqual([false, true]);
});

test("the row of a task whose follow-ups were dropped says that it may lack them", () => {
  const notes = new TaskNotes(false);
  for (let offset = 0; offset <= 50_000; offset++) notes.recordFollowUp(task(offset), "mails", "a");
  expect([...notes.take(rowsAt([0, 50_000]))!.values()]).toEqual([{ mayLackSent: true }, { sent: [["mails", "a"]] }]);
});

test("of too many notes, those that name an operator are dropped last", () => {
  const notes = new TaskNotes(false);
  notes.recordAbort(task(0), { by: "ann", why: "stuck" });
  for (let offset = 1; offset <= 50_000; offset++) notes.recordCall(task(offset), 1, "snoozed");
  expect([notes.of(0, 0)?.abortedWhy, notes.of(0, 1)]).toEqual(["stuck", undefined]);
  for (let offset = 50_001; offset <= 100_000; offset++) notes.recordCancel(task(offset), "stopped", { by: "bob" });
  expect(notes.of(0, 0)).toBeUndefined();
});

test("tasks that send the same follow-up share one note, which a task between them does not get", () => {
  const notes = new TaskNotes(false);
  const ids = Array.from({ length: 1_000 }, (_, i) => `user-${i}`);
  for (const [i, parentId] of ids.entries())
    if (i !== 400) notes.recordFollowUp(task(i), "mails", `${parentId}~hash`, { parentId, name: "tips" });
  const column = packNotes(notes.take(rowsAt([...ids.keys()], ids))!);
  expect(column.length).toBeLessThan(70);
  expect([399, 400, 401].map((row) => noteAt(column, row)?.sent?.length)).toEqual([1, undefined, 1]);
});

test.each([
  ["the parent has no id of its own", false, "orders@x:0:0", "orders@x:0:0"],
  ["the row lacks the parent's id", false, "user-1", ""],
  ["its name may be confidential", true, "user-1", "user-1"],
])("a note has the id of a follow-up if %s", (_, hashesIds, parentId, rowId) => {
  const notes = new TaskNotes(hashesIds);
  notes.recordFollowUp(task(0), "mails", "user-1~hash", { parentId, name: "ines" });
  expect(notes.take(rowsAt([0], [rowId]))!.get(0)!.sent).toEqual([["mails", expect.stringMatching(/./)]]);
});
