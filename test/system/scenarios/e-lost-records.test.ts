/** Section E of docs/internals/failure-matrix.md: the group loses its offsets, or the log loses records. */
import { expect, test } from "bun:test";
import type { Cell } from "../../support/cell.ts";
import {
  crashProven,
  ended,
  entryAt,
  hangs,
  hangsNoMore,
  loses,
  losesNothing,
  onlyRun,
  rewritesCommit,
  stage,
  untilInSync,
  untilState,
  watermarkAt,
} from "./stage.ts";

function finishes(cell: Cell, count: number): void {
  cell.produceMany(0, count);
  cell.drain();
  cell.advance(500);
}

function alarmsOf(cell: Cell): string {
  return [...cell.nodes.values()].flatMap(({ alarms }) => alarms).join("\n");
}

function stopAll(cell: Cell): void {
  for (const name of cell.nodes.keys()) cell.drainNode(name);
  cell.until("all stopped", () => [...cell.nodes.values()].every(({ alive }) => !alive));
}

function startAll(cell: Cell): void {
  for (const name of cell.nodes.keys()) cell.start(name);
}

test("E8: an old commit of this cell moves the offset back: Kafka delivers tasks again, and the leader knows that they are committed", () => {
  const cell = stage();
  finishes(cell, 2);
  const old = cell.metadata[0]!;
  finishes(cell, 8);
  expect(watermarkAt(cell, "leader")).toBe(10);
  rewritesCommit(cell, 2, old);
  ended(cell, { runs: 10, checks: 0 });
  expect(cell.settled()).toMatchObject({ committed: 8 });
});

test("E16: another tool resets the group to the beginning: Kafka delivers all tasks again, and the leader knows that they are committed", () => {
  const cell = stage();
  finishes(cell, 300);
  rewritesCommit(cell, 0);
  ended(cell, { runs: 300, checks: 0 });
  expect(cell.settled()).toMatchObject({ committed: 300 });
  expect(cell.node("leader").alarms.join()).toContain("foreign-commit");
});

test("E15: Kafka has deleted the group's offsets: an alarm says so, and no task runs again", () => {
  const cell = stage();
  finishes(cell, 10);
  rewritesCommit(cell, null);
  cell.produceMany(0, 3);
  ended(cell, { runs: 13, checks: 0 });
  expect(cell.settled()).toMatchObject({ committed: 10 });
  expect(cell.node("leader").alarms.join()).toContain("offsets-lost");
});

test("E15: the offsets of a cell that began at the end of the log are lost: the cell reads on where it was, and skips nothing", () => {
  const cell = stage({ topic: { startAt: "latest" } });
  finishes(cell, 10);
  hangs(cell, 10);
  cell.produceMany(0, 2);
  untilState(cell, "owner", "executed", 11);
  expect(cell.committed[0]).toBe(10);
  cell.produceMany(0, 3);
  rewritesCommit(cell, null);
  cell.advance(2_000);
  hangsNoMore(cell);
  cell.end(onlyRun(cell, 10), "success");
  ended(cell, { runs: 15, checks: 0 });
  expect(cell.node("leader").alarms.join()).toContain("offsets-lost");
});

test("E15: the first commit of a partition is lost in a cell that began at the end of the log: the next owner begins at the same offset", () => {
  const cell = stage({ topic: { startAt: "latest" }, partitions: 2 });
  cell.produceMany(1, 4);
  cell.drain();
  expect(cell.runs).toHaveLength(4);
  rewritesCommit(cell, null);
  cell.produceMany(0, 3);
  cell.rebalance(true);
  ended(cell, { runs: 7, checks: 0 });
});

test("E15: Kafka has deleted records that the cell had not read: the cell goes on behind them, and an alarm counts them", () => {
  const cell = stage();
  finishes(cell, 10);
  cell.produceGap(0, 2);
  cell.logStart = 12;
  rewritesCommit(cell, null);
  cell.produceMany(0, 3);
  ended(cell, { runs: 13, checks: 0 });
  expect(cell.node("leader").alarms.join()).toContain("2 offsets were skipped");
});

test("E15: the last commits are lost while all nodes are stopped: an alarm says so, and the tasks that they covered are checked", () => {
  const cell = stage();
  finishes(cell, 4);
  const position = cell.committed[0]!;
  const metadata = cell.metadata[0]!;
  finishes(cell, 6);
  stopAll(cell);
  cell.committed[0] = position;
  cell.metadata[0] = metadata;
  cell.produceMany(0, 10);
  startAll(cell);
  ended(cell, { runs: 20, checks: 10 });
  expect(alarmsOf(cell)).toContain(
    "the group's committed offset is gone; an older one, 4, is back. [0, 10) stays valid",
  );
});

test("E15: Kafka forgets the group, which then counts its group generations from one again: the tasks of partitions that move still run", () => {
  const cell = stage({ partitions: 2 });
  for (let i = 0; i < 5; i++) {
    cell.rebalance(true);
    cell.advance(300);
  }
  cell.produceMany(0, 10);
  cell.drain();
  cell.groupGeneration = 0;
  cell.assignment = ["other", "owner"];
  rewritesCommit(cell, null);
  for (const partition of [0, 1]) cell.produceMany(partition, 10);
  ended(cell, { runs: 30, checks: 0 });
});

/**
 * The owner is cut off, gives up a task and commits it. Kafka loses that commit, so the next owner runs the task after
 * its check. The task's dead letter is redriven meanwhile.
 */
function runsBehindLostCommit(): Cell {
  const cell = stage({ partitions: 2, spares: ["spare"], topic: { attemptsMax: 1 } });
  cell.move(1, "leader");
  hangs(cell);
  cell.produce(0, "payment-7");
  untilState(cell, "owner", "executing");
  cell.cutPeers("owner");
  cell.end(onlyRun(cell), "failure");
  cell.drain();
  cell.assignment[0] = "other";
  rewritesCommit(cell, null);
  untilState(cell, "other", "executing");
  hangsNoMore(cell);
  cell.produce(1, "payment-7");
  untilState(cell, "leader", "doubtful", 0, 1);
  return cell;
}

function ownerReturns(cell: Cell): void {
  cell.healPeers("owner");
  untilInSync(cell, "owner");
  cell.advance(2_000);
}

test("E15: a former owner reports a lost commit while the next owner runs the task: its dead letter does not run beside it", () => {
  const cell = runsBehindLostCommit();
  ownerReturns(cell);
  expect(watermarkAt(cell, "leader")).toBe(0);
  cell.end(cell.runs[1]!, "success");
  cell.drain();
  cell.advance(500);
  expect(cell.runs.map(({ outcome }) => outcome)).toEqual(["failure", "success"]);
  expect(watermarkAt(cell, "leader")).toBe(1);
});

test("E15: a former owner reports a lost commit when the next owner has died in the task: its dead letter does not run again", () => {
  const cell = runsBehindLostCommit();
  crashProven(cell, "other", { effect: true });
  ownerReturns(cell);
  cell.drain();
  cell.advance(500);
  expect(cell.effects("payment-7")).toBe(1);
  expect(watermarkAt(cell, "leader")).toBe(1);
});

test("E15: a former owner reports that a lost commit has its dead task, whose next run ended unknown: its dead letter does not run again", () => {
  const cell = stage({ partitions: 2, spares: ["spare"], topic: { attemptsMax: 1 } });
  cell.move(1, "leader");
  hangs(cell);
  cell.produce(0, "payment-6");
  cell.produce(0, "payment-7");
  untilState(cell, "owner", "executing", 1);
  cell.cutPeers("owner");
  cell.end(onlyRun(cell, 1), "failure");
  untilState(cell, "owner", "recorded", 1);
  cell.end(onlyRun(cell, 0), "success");
  cell.drain();
  cell.assignment[0] = "other";
  rewritesCommit(cell, null);
  untilState(cell, "other", "executing", 1);
  hangsNoMore(cell);
  cell.move(0, "spare");
  untilState(cell, "spare", "doubtful", 1);
  cell.end(cell.runs[2]!, "unknown", true);
  cell.until("the task is given back", () => entryAt(cell, "leader", 1) === "free dirty");
  loses(cell, "doubts", { from: "spare" });
  ownerReturns(cell);
  cell.produce(1, "payment-7");
  losesNothing(cell);
  cell.rebalance(true);
  cell.drain();
  cell.advance(500);
  expect(cell.effects("payment-7")).toBe(1);
  expect(watermarkAt(cell, "leader")).toBe(2);
});

test.each(["has died", "is cut off", "has a lower group generation"])(
  "E15: a node that missed a rebalance has read a lost commit, and the next owner %s: the dead letter does not run as well",
  (how) => {
    const cell = stage({ partitions: 2, spares: ["spare"], topic: { attemptsMax: 1 } });
    cell.move(1, "leader");
    hangs(cell);
    cell.produce(0, "payment-7");
    untilState(cell, "owner", "executing");
    cell.cutPeers("owner");
    cell.end(onlyRun(cell), "failure");
    cell.drain();
    cell.advance(12_000); // so that "spare" returns before it gives up its partitions
    cell.cutPeers("spare");
    cell.move(0, "spare");
    cell.advance(100);
    Object.assign(cell.node("spare"), { deaf: true, inGroup: false });
    cell.assignment[0] = "other";
    if (how === "has a lower group generation") cell.groupGeneration = 0;
    rewritesCommit(cell, null);
    untilState(cell, "other", "executing");
    hangsNoMore(cell);
    cell.produce(1, "payment-7");
    untilState(cell, "leader", "doubtful", 0, 1);
    if (how === "has died") crashProven(cell, "other", { effect: true });
    if (how === "is cut off") cell.cutPeers("other");
    cell.healPeers("spare");
    untilInSync(cell, "spare");
    cell.advance(2_000);
    expect(cell.runs).toHaveLength(2);
    expect(watermarkAt(cell, "leader")).toBe(0);
  },
);

/** The log loses all records except the first four. New tasks get the offsets of the lost records. */
function powerCut(cell: Cell): void {
  cell.losesEnd(0, 4);
  for (let i = 0; i < 11; i++) cell.produce(0, `new-${i}`);
}

function standsStill(cell: Cell): void {
  cell.advance(5_000);
  for (let i = 0; i < 3; i++) cell.produce(1, `other-${i}`);
  cell.until("the other partition", () => cell.committed[1] === cell.log[1]!.length);
  expect(cell.runs.filter(({ taskId }) => taskId.startsWith("new-"))).toEqual([]);
  expect(alarmsOf(cell)).toMatch(
    /^truncated.*tasks\/0 stopped: the log lost its end \(this cell has read offsets up to 10, and the record at 4 was written after that\)/m,
  );
}

test("E18: the log loses its end, and the group its offsets, while all nodes are stopped: the partition stops with an alarm", () => {
  const cell = stage({ partitions: 2 });
  finishes(cell, 10);
  stopAll(cell);
  powerCut(cell);
  cell.committed[0] = null;
  startAll(cell);
  standsStill(cell);
  expect(cell.committed[0] ?? 0).toBeLessThanOrEqual(4);
});

test("E18: the log loses its end under a running cell, and the partition moves: the partition stops with an alarm", () => {
  const cell = stage({ partitions: 2 });
  finishes(cell, 10);
  powerCut(cell);
  cell.assignment[0] = "other";
  rewritesCommit(cell, null);
  standsStill(cell);
});

test("E18: the log loses tasks that were done and not committed: new tasks at their offsets are not taken for done", () => {
  const cell = stage({ partitions: 2 });
  hangs(cell, 2);
  cell.produceMany(0, 10);
  untilState(cell, "owner", "executed", 9);
  cell.advance(500);
  expect(cell.committed[0]).toBe(2);
  hangsNoMore(cell);
  powerCut(cell);
  cell.assignment[0] = "other";
  rewritesCommit(cell, 0, "");
  standsStill(cell);
});

test("E18: the log has another leader and lost nothing: the partition goes on", () => {
  const cell = stage({ partitions: 2 });
  hangs(cell, 2);
  cell.produceMany(0, 10);
  untilState(cell, "owner", "executed", 9);
  cell.losesEnd(0, 10);
  cell.produceMany(0, 10);
  cell.assignment[0] = "other";
  rewritesCommit(cell, null);
  hangsNoMore(cell);
  cell.end(cell.runsOf(0, 2)[0]!, "success");
  ended(cell, { runs: 20, checks: 0 });
});

test("E18: the log was cut and written again, so its leader epoch fell: the partition stops, also at its next owner", () => {
  const cell = stage();
  cell.leaderEpoch = 7;
  finishes(cell, 5);
  cell.leaderEpoch = 6;
  cell.produceMany(0, 5);
  cell.advance(5_000);
  expect(cell.node("owner").alarms.join()).toContain("truncated");
  expect(cell.committed[0]).toBe(5);
  expect(watermarkAt(cell, "leader")).toBe(5);
  expect(cell.runs).toHaveLength(5);
  cell.move(0, "other");
  cell.advance(5_000);
  expect(cell.node("other").alarms.join()).toContain("truncated");
  expect(cell.runs).toHaveLength(5);
});

test("E18: Kafka answers that the position is out of range: the partition stops with an alarm", () => {
  const cell = stage();
  finishes(cell, 5);
  cell.tell("owner", { type: "partition-problem", partitionId: 0, problem: "out of range" });
  cell.produceMany(0, 5);
  cell.advance(5_000);
  expect(cell.node("owner").alarms.join()).toContain("out-of-range");
  expect(cell.committed[0]).toBe(5);
  expect(cell.runs).toHaveLength(5);
});

test("E19: some offsets have no record, at the beginning, in the middle, by the thousand, and at the end: the cell crosses them", () => {
  const cell = stage();
  cell.produceGap(0, 3);
  cell.produceMany(0, 2);
  cell.produceGap(0, 5_000);
  cell.produce(0);
  cell.produceGap(0, 1);
  ended(cell, { runs: 3, checks: 0 });
  expect(cell.committed[0]).toBe(5_007);
});
