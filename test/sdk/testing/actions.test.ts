/** `cancel`, `reschedule` and `status` of a test cell, and how it reads a `runAt`. */
import { expect, test } from "bun:test";
import { FailedForGood, NothingHappened, type TaskDefinition } from "../../../src/definitions.ts";
import { startTestCell, type TaskOutcome } from "../../../src/sdk/testing/index.ts";

const DAY = 86_400_000;
const OPTIONS = { timeoutMs: 60_000 };
const mails: TaskDefinition = { topic: "mails", onUnknown: "park", onError: "unknown", execute: () => undefined };

const inDays = (days: number) => Date.now() + days * DAY;
const stories = (outcomes: TaskOutcome[]) =>
  outcomes.map(({ id, result, attempts, elapsedMs }) => [id, result, attempts, Math.round(elapsedMs / DAY)]);

test("a cancel ends a delayed task, also while `run` waits for it, and its id can be sent again", async () => {
  await using cell = await startTestCell(mails, OPTIONS);
  const running = cell.run("mails", {}, { id: 7, runAt: inDays(1) });
  expect(await cell.cancel("mails", 7)).toMatchObject({ outcome: "cancelled" });
  expect(await running).toMatchObject({ id: "7", result: "cancelled", attempts: 0 });
  expect(await cell.status("mails", 7)).toEqual({ state: "cancelled", progress: null });

  await cell.send("mails", {}, { id: 7, runAt: inDays(2) });
  expect((await cell.status("mails", 7)).state).toBe("delayed");
  expect(stories(await cell.settle()).slice(1)).toEqual([["7", "executed", 1, 2]]);
  expect((await cell.status("mails", 7)).state).toBe("executed");
  expect((await cell.cancel("mails", 7)).outcome).toBe("too-late");
  expect((await cell.cancel("mails", "never-sent")).outcome).toBe("not-found");
  expect((await cell.status("mails", "never-sent")).state).toBe("unknown");

  await expect(cell.cancel("mail", 7)).rejects.toThrow('topic: expected one of this cell (mails), got "mail"');
  await expect(cell.reschedule("mails", 7, "tomorrow")).rejects.toThrow(/^runAt: expected a Date/);
});

test("a rescheduled task runs once, at its last time, which counts from the cell's time", async () => {
  await using cell = await startTestCell(mails, OPTIONS);
  await cell.skip(10 * DAY);
  const plans = { now: [0], sooner: [1], later: [2, 6], cancelled: [4] };
  for (const [id, days] of Object.entries(plans)) {
    await cell.send("mails", {}, { id, runAt: inDays(3) });
    for (const day of days) expect((await cell.reschedule("mails", id, inDays(day))).outcome).toBe("rescheduled");
  }
  await cell.skip(2 * DAY);
  await cell.cancel("mails", "cancelled");
  expect(stories(await cell.settle())).toEqual([
    ["now", "executed", 1, 0],
    ["sooner", "executed", 1, 1],
    ["cancelled", "cancelled", 0, 2],
    ["later", "executed", 1, 6],
  ]);
});

test("after a skip to just before their time, tasks are delayed, and one can be cancelled [long]", async () => {
  await using cell = await startTestCell(mails, OPTIONS);
  for (const id of ["cancelled", "runs"]) await cell.send("mails", {}, { id, runAt: inDays(1) });
  await cell.skip(DAY - 700);
  expect((await cell.status("mails", "runs")).state).toBe("delayed");
  expect((await cell.cancel("mails", "cancelled")).outcome).toBe("cancelled");
  expect(stories(await cell.settle())).toEqual([
    ["cancelled", "cancelled", 0, 1],
    ["runs", "executed", 1, 1],
  ]);
});

test("a forced cancel stops a retry in doubt that onUnknown would run", async () => {
  const execute = (): Response => new Response(null, { status: 500 });
  await using cell = await startTestCell(
    { ...mails, onUnknown: "execute", retry: { delaysMs: [3 * DAY] }, execute },
    OPTIONS,
  );
  await cell.send("mails", {}, { id: 7 });
  await cell.skip(DAY);
  await expect(cell.cancel("mails", 7, { force: "yes" as never })).rejects.toThrow(
    'force: expected true or false, got "yes"',
  );
  expect((await cell.cancel("mails", 7, { force: true })).outcome).toBe("too-late");
  expect(stories(await cell.settle())).toEqual([["7", "parked", 1, 3]]);
});

test("a forced cancel closes a dead task, which stays dead", async () => {
  const execute = (): Promise<void> => Promise.reject(new FailedForGood("no such address"));
  await using cell = await startTestCell({ ...mails, execute }, OPTIONS);
  await cell.run("mails", {}, { id: 7 });
  await expect(cell.cancel("mails", 7, { closeDead: true })).rejects.toThrow("force: expected true with closeDead");
  for (const why of ["", " ", "x".repeat(1_001), "\ud800", 7 as never])
    await expect(cell.cancel("mails", 7, { why })).rejects.toThrow("why: expected a text of 1 to 1000 characters");
  const answer = await cell.cancel("mails", 7, { force: true, closeDead: true, why: "has left" });
  expect(answer).toEqual({ outcome: "cancelled", text: expect.stringContaining("its dead letter is closed") });
  expect((await cell.status("mails", 7)).state).toBe("dead");
  expect(stories(await cell.settle())).toEqual([["7", "dead", 1, 0]]);
});

test("the cancel of a retry in doubt asks the check, and a task for which it is too late keeps its time [long]", async () => {
  let isCancelling = false;
  const tasks: TaskDefinition = {
    topic: "mails",
    onUnknown: "park",
    retry: { delaysMs: [3 * DAY] },
    execute: (_, { attempt }) => new Response(null, { status: attempt === 1 ? 500 : 200 }),
    check: ({ id }) => (isCancelling && id === "unclear" ? "unknown" : "not-executed"),
  };
  await using cell = await startTestCell(tasks, OPTIONS);
  for (const id of ["clear", "unclear"]) await cell.send("mails", {}, { id });
  await cell.skip(DAY);
  expect((await cell.status("mails", "clear")).state).toBe("retrying");
  isCancelling = true;
  expect((await cell.cancel("mails", "clear")).outcome).toBe("cancelled");
  expect((await cell.cancel("mails", "unclear")).outcome).toBe("too-late");
  isCancelling = false;
  expect(stories(await cell.settle())).toEqual([
    ["clear", "cancelled", 1, 1],
    ["unclear", "executed", 2, 3],
  ]);
});

test("the cancel of an ordered retry frees its key [long]", async () => {
  const execute: TaskDefinition["execute"] = ({ id }) => id === "first" && new NothingHappened("busy");
  await using cell = await startTestCell({ ...mails, order: "key", retry: { delaysMs: [DAY] }, execute }, OPTIONS);
  for (const id of ["first", "second"]) await cell.send("mails", {}, { id, key: "anna" });
  await cell.skip(60_000);
  expect((await cell.status("mails", "second")).state).toBe("waiting");
  expect((await cell.cancel("mails", "first")).outcome).toBe("cancelled");
  expect(stories(await cell.settle())).toEqual([
    ["first", "cancelled", 1, 0],
    ["second", "executed", 1, 0],
  ]);
});

test("a handler can cancel another task, and `status` shows its progress", async () => {
  const answers: unknown[] = [];
  const execute: TaskDefinition["execute"] = async ({ id }, context) => {
    context.progress?.(0.5, "half");
    await cell.send("mails", {}, { id: "reminder", runAt: inDays(1) });
    answers.push((await cell.cancel("mails", "reminder")).outcome, await cell.status("mails", id));
  };
  await using cell = await startTestCell({ ...mails, execute }, OPTIONS);
  await cell.run("mails", {});
  expect((await cell.settle()).map(({ result }) => result).toSorted()).toEqual(["cancelled", "executed"]);
  expect(answers).toEqual(["cancelled", { state: "running", progress: { fraction: 0.5, text: "half" } }]);
});

test.each([
  [{}, [1, 4, 11]],
  [{ shiftRunAt: false }, [1, 3, 7]],
])("with %j, a chain of reminders for the days 1, 3 and 7 runs on the days %j", async (options, expected) => {
  const dates = [1, 3, 7].map(inDays);
  const execute: TaskDefinition["execute"] = (_, { send }) =>
    dates.length > 0 && send("mails", {}, { runAt: dates.shift() });
  await using cell = await startTestCell({ ...mails, execute }, { ...OPTIONS, ...options });
  await cell.send("mails", {}, { runAt: dates.shift() });
  let day = 0;
  expect((await cell.settle()).map(({ elapsedMs }) => (day += Math.round(elapsedMs / DAY)))).toEqual(expected);
});

test.each([
  ["in `.later`", {}],
  ["in place", { order: "key", retry: { delaysMs: [1_000] } }],
] as const)("the cancels of tasks that wait for late effects %s skip that wait", async (_, options) => {
  const execute = () => Promise.reject(new Error("HTTP 504"));
  await using cell = await startTestCell({ ...mails, execute, check: () => "not-executed", ...options });
  for (const id of ["a", "b"]) await cell.send("mails", {}, { id, key: id });
  await cell.skip(5_000);
  const answers = await Promise.all(["a", "b"].map((id) => cell.cancel("mails", id)));
  expect(answers.map(({ outcome }) => outcome)).toEqual(["cancelled", "cancelled"]);
  expect((await cell.settle()).map(({ result, attempts }) => [result, attempts])).toEqual([
    ["cancelled", 1],
    ["cancelled", 1],
  ]);
});
