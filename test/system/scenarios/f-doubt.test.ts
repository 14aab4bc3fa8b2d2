/** Section F of docs/internals/failure-matrix.md: a task may have run, and the cell must find out. */
import { expect, test } from "bun:test";
import { coreStatus } from "../../../src/node/inspect/read-core-status.ts";
import type { Cell } from "../../support/cell.ts";
import {
  crashProven,
  EFFECT_SETTLE_MS,
  ended,
  entryAt,
  falsePositive,
  hangs,
  hangsNoMore,
  LEASE_MS,
  loses,
  losesNothing,
  onlyRun,
  otherWaitsForOwner,
  ownerDiesExecuting,
  ownerExecutes,
  parks,
  QUARANTINE_MS,
  stage,
  stateAt,
  syncedCell,
  tokensRise,
  untilState,
} from "./stage.ts";

test("F1: the filters know the hash of a new record without a task id: it is granted at once", () => {
  const cell = stage({ hasCheck: false, onUnknown: "drop" });
  falsePositive(cell, cell.produce(0));
  ended(cell, { runs: 1, checks: 0 });
  expect(cell.node("owner").core.ctx.counters.doubts).toBe(0);
});

for (const onUnknown of ["park", "drop", "execute"] as const) {
  test(`F1: the filters know a new task id (policy ${onUnknown}): the owner asks a second time, and the task runs, unchecked`, () => {
    const cell = stage({ onUnknown });
    falsePositive(cell, cell.produce(0, "payment-7"));
    ended(cell, { runs: 1, checks: 0 });
    expect(cell.settled()).toMatchObject({ falsePositive: 1, byPolicy: 0 });
    expect(cell.sideTopicWrites).toEqual([]);
  });
}

test("F1: only one member's filter knows a new task id: the grant is taken back, and then given again", () => {
  const cell = stage({ hasCheck: false, onUnknown: "drop" });
  falsePositive(cell, cell.produce(0, "payment-7"), ["other"]);
  ended(cell, { runs: 1, checks: 0 });
  expect(cell.node("leader").core.ctx.counters.unexpectedSeen).toBe(1);
  expect(cell.settled()).toMatchObject({ falsePositive: 1, byPolicy: 0 });
});

test("F2: two nodes doubt the same task: one of them adopts it, and the other does not check it", () => {
  const cell = ownerExecutes({ spares: ["spare"] });
  cell.crash("owner");
  cell.move(0, "other");
  untilState(cell, "other", "doubtful");
  cell.node("other").deaf = true;
  cell.move(0, "spare");
  untilState(cell, "spare", "doubtful");
  cell.advance(5_000);
  expect(stateAt(cell, "other")).toBe("doubtful");
  expect(stateAt(cell, "spare")).toBe("doubtful");
  ended(cell, { runs: 2, checks: 1 });
  expect(cell.checks[0]!.node).toBe("spare");
  expect(cell.runs[1]!.node).toBe("spare");
});

test("F4: the old owner says that it executed the task, and dies: the next owner has dropped the task, and nothing runs again", () => {
  const cell = otherWaitsForOwner();
  cell.commitOutcome = () => "lost";
  cell.end(onlyRun(cell), "success");
  untilState(cell, "other", "alreadyDone");
  expect(cell.committed[0]).toBe(0);
  cell.crash("owner");
  cell.commitOutcome = () => "committed";
  ended(cell, { runs: 1, checks: 0 });
});

test("F5: the old owner's handler hangs: the next owner waits, shows for how long, and checks when the handler was aborted", () => {
  const cell = otherWaitsForOwner();
  cell.advance(120_000);
  const { doubtful, oldestDoubtMs } = coreStatus(cell.node("other").core, cell.now);
  expect(doubtful).toBe(1);
  expect(oldestDoubtMs).toBeGreaterThanOrEqual(120_000);
  expect(cell.checks).toHaveLength(0);

  cell.end(onlyRun(cell), "unknown", false);
  const abortedAt = cell.now;
  ended(cell, { runs: 2, checks: 1 });
  expect(cell.checks[0]!.at - abortedAt).toBeGreaterThanOrEqual(EFFECT_SETTLE_MS);
});

function otherDoubts(effect = false): Cell {
  const cell = ownerDiesExecuting({ spares: ["spare"] }, effect);
  untilState(cell, "other", "doubtful");
  return cell;
}

function otherChecks(checkMs: number): Cell {
  const cell = otherDoubts();
  cell.checkMs = checkMs;
  cell.until("the check runs", () => cell.checks.length === 1);
  return cell;
}

function otherDies(cell: Cell): void {
  crashProven(cell, "other");
  cell.move(0, "spare");
}

test("F6: a node dies while it waits for the quarantine of a task: its successor waits for the same quarantine, and checks", () => {
  const cell = ownerExecutes({ spares: ["spare"] });
  cell.crash("owner");
  cell.move(0, "other");
  untilState(cell, "other", "doubtful");
  const diedAt = cell.now;
  expect(entryAt(cell, "leader")).toBe("granted to owner");
  otherDies(cell);
  ended(cell, { runs: 2, checks: 1 });
  expect(cell.checks[0]).toMatchObject({ node: "spare" });
  expect(cell.checks[0]!.at - diedAt).toBeGreaterThan(QUARANTINE_MS - 1_000);
});

for (const loss of ["dies", "loses the partition"]) {
  test(`F6, F8: a node ${loss} while its check of a task runs: the new owner checks the task again`, () => {
    const cell = otherChecks(1_000);
    expect(entryAt(cell, "leader")).toBe("granted to other dirty");
    if (loss === "dies") otherDies(cell);
    else cell.move(0, "spare");
    ended(cell, { runs: 2, checks: 2 });
    expect(cell.checks[1]!.node).toBe("spare");
    expect(cell.runs[1]!.node).toBe("spare");
  });
}

test("F6: a node dies when its check said `executed`, and before the commit: its successor checks again, and drops the task", () => {
  const cell = otherDoubts(true);
  cell.commitOutcome = (node) => (node === "other" && cell.checks.length > 0 ? "lost" : "committed");
  loses(cell, "outcomes", { from: "other" });
  untilState(cell, "other", "alreadyDone");
  expect(cell.committed[0]).toBe(0);
  expect(entryAt(cell, "leader")).toBe("granted to other dirty");
  losesNothing(cell);
  otherDies(cell);
  ended(cell, { runs: 1, checks: 2 });
});

test("F6: a node dies when its check said `not executed`, and before the start: its successor checks again, and runs the task", () => {
  const cell = otherChecks(LEASE_MS + 500);
  cell.cutPeers("other");
  cell.advance(cell.checkMs + 100);
  expect(cell.node("other").core.member.state.slots.checking).toBe(0);
  expect(cell.runs).toHaveLength(1);
  cell.checkMs = 1;
  otherDies(cell);
  ended(cell, { runs: 2, checks: 2 });
  expect(cell.runsOf(0, 0).map((run) => run.node)).toEqual(["owner", "spare"]);
});

test("F7: a node dies while it runs a task that it had checked: its successor checks the task after the quarantine", () => {
  const cell = otherDoubts();
  hangs(cell);
  untilState(cell, "other", "executing");
  cell.crash("other");
  const diedAt = cell.now;
  hangsNoMore(cell);
  cell.move(0, "spare");
  ended(cell, { runs: 3, checks: 2 });
  expect(cell.checks[1]!.at - diedAt).toBeGreaterThanOrEqual(QUARANTINE_MS);
});

test("F9: the check does not know: it is asked again after a pause, and nothing is committed until it knows", () => {
  const cell = ownerDiesExecuting();
  const truth = cell.check;
  cell.check = (taskId, node) => (cell.checks.length < 3 ? "unknown" : truth(taskId, node));
  cell.until("asked twice", () => cell.checks.length === 2);
  expect(cell.committed[0]).toBe(0);
  expect(cell.checks[1]!.at - cell.checks[0]!.at).toBeGreaterThanOrEqual(100);
  ended(cell, { runs: 2, checks: 3 });
});

for (const onUnknown of ["park", "drop", "execute"] as const) {
  test(`F9: the check never knows: after its last attempt the task's own policy (${onUnknown}) decides`, () => {
    const cell = ownerDiesExecuting({ onUnknown });
    cell.check = () => "unknown";
    cell.drain();
    expect(cell.checks).toHaveLength(3);
    expect(cell.runs).toHaveLength(onUnknown === "execute" ? 2 : 1);
    const parked = [{ kind: "parked", partition: 0, offset: 0, reason: "unknown" }];
    expect(cell.sideTopicWrites).toEqual(onUnknown === "park" ? parked : []);
  });
}

test("F10: the check reads a stale replica and says `not executed`: the task runs twice, the second time with a larger token", () => {
  const cell = ownerDiesExecuting({}, true);
  const diedAt = cell.now;
  cell.check = () => "not-executed";
  cell.drain();
  expect(cell.checks).toHaveLength(1);
  expect(cell.checks[0]!.at - diedAt).toBeGreaterThanOrEqual(EFFECT_SETTLE_MS);
  expect(cell.runs).toHaveLength(2);
  expect(cell.effects(cell.taskIdOf(0, 0))).toBe(2); // the cell cannot know that the check's answer is wrong
  tokensRise(cell);
  expect(cell.node("other").core.ctx.settled).toMatchObject({ checkedNotExecuted: 1, checkedExecuted: 0 });
});

test("F11: the check says `executed` and is wrong: this task is lost, and no other", () => {
  const cell = ownerDiesExecuting();
  cell.produce(0);
  cell.check = () => "executed";
  cell.drain();
  expect(cell.runsOf(0, 0)).toHaveLength(1);
  expect(cell.effects(cell.taskIdOf(0, 0))).toBe(0);
  expect(cell.effects(cell.taskIdOf(0, 1))).toBe(1);
  expect(cell.checks).toHaveLength(1);
  expect(cell.committed[0]).toBe(2);
  expect(cell.node("other").core.ctx.settled).toMatchObject({ checkedNotExecuted: 0, checkedExecuted: 1 });
});

test("F12: the old owner cannot be reached: the next owner waits for it, and checks nothing", () => {
  const cell = ownerExecutes();
  cell.cutPeers("owner");
  cell.move(0, "other");
  untilState(cell, "other", "doubtful");
  cell.advance(5_000);
  cell.end(onlyRun(cell), "success");
  cell.advance(5_000);
  expect(stateAt(cell, "other")).toBe("doubtful");
  expect(cell.checks).toHaveLength(0);
  cell.healPeers("owner");
  ended(cell, { runs: 1, checks: 0 });
});

for (const id of [null, "payment-7"]) {
  test(`F13: the answer to a claim is lost, and the owner asks again (${id ?? "no task id"}): the first claim is no reason to doubt the task`, () => {
    const cell = stage({ hasCheck: false, onUnknown: "drop" });
    const lost = loses(cell, "verdicts", { to: "owner" });
    cell.produce(0, id);
    cell.until("the answer is lost", () => lost.count > 0);
    expect(stateAt(cell, "owner")).toBe("asked");
    losesNothing(cell);
    cell.dropLinks("owner");
    ended(cell, { runs: 1, checks: 0 });
    expect(onlyRun(cell).node).toBe("owner");
    expect(cell.settled()).toMatchObject({ regranted: 1, byPolicy: 0 });
  });
}

test("F14: a node dies with hundreds of grants: only tasks that may have run are checked, in the order of offsets, a few at a time", () => {
  const cell = stage();
  hangs(cell);
  cell.produceMany(0, 400);
  cell.until("all are granted", () => cell.node("owner").core.ctx.counters.granted === 400);
  cell.until("all handlers are busy", () => cell.runs.length === 100);
  crashProven(cell, "owner");
  hangsNoMore(cell);
  cell.checkMs = 50;
  cell.move(0, "other");
  cell.drain();
  ended(cell, { runs: 500, checks: cell.checks.length });
  const offsets = cell.checks.map((check) => check.offset);
  expect(offsets).toEqual([...offsets].sort((a, b) => a - b));
  expect(offsets.length).toBeGreaterThanOrEqual(100);
  expect(offsets.length).toBeLessThanOrEqual(200);
  for (const { at } of cell.checks) {
    const running = cell.checks.filter((check) => check.at <= at && check.at + cell.checkMs > at).length;
    expect(running).toBeLessThanOrEqual(16);
  }
});

test("F14: hundreds of parked tasks are sent again, and their checks are slow: the new tasks behind them run", () => {
  const cell = stage({ settings: { concurrency: 20 } });
  const ids = Array.from({ length: 200 }, (_, i) => `payment-${i}`);
  // A success in between: when all tasks of a topic fail, only one at a time is tried.
  for (let at = 0; at < ids.length; at += 10) {
    parks(cell, ...ids.slice(at, at + 10));
    cell.produceMany(0, 1);
    cell.drain();
  }
  cell.checkMs = 2_000;
  for (const id of ids) cell.produce(0, id);
  const newFrom = cell.log[0]!.length;
  cell.produceMany(0, 200);
  const producedAt = cell.now;
  cell.until("the new tasks are done", () => cell.runs.filter(({ offset }) => offset >= newFrom).length === 200);
  expect(cell.now - producedAt).toBeLessThan(2_000);
  expect(cell.checks.length).toBeGreaterThan(0);
  expect(cell.checks.length).toBeLessThanOrEqual(20);
});

test("F14: a node with a long backlog dies: it had claimed only a part of it, and only tasks that may have run are checked", () => {
  const settings = { claimBatchMax: 100, concurrency: 10 };
  const cell = syncedCell({ handlerMs: 2_000, settings });
  cell.produceMany(0, 1_000);
  cell.until("its owner works", () => cell.runs.length >= settings.concurrency);
  cell.advance(500);
  const { name, core } = cell.node(cell.runs[0]!.node);
  const ahead = 2 * settings.claimBatchMax;
  expect(coreStatus(core, cell.now).partitions[0]!.fetchPosition).toBe(1_000);
  expect(core.ctx.counters.granted).toBeLessThanOrEqual(ahead + settings.concurrency);
  expect(core.ctx.counters.granted).toBeGreaterThanOrEqual(ahead);
  hangsNoMore(cell);
  cell.crash(name, { effect: false });
  cell.proveDeath(name);
  cell.start(name);
  cell.drain();
  cell.verifyOnce();
  expect(cell.checks.length).toBeGreaterThanOrEqual(settings.concurrency);
  expect(cell.checks.length).toBeLessThanOrEqual(3 * settings.concurrency);
});
