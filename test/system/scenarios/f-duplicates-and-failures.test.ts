/** Section F of docs/internals/failure-matrix.md: two records are the same task (F15), or a handler fails (F16). */
import { expect, test } from "bun:test";
import type { Cell } from "../../support/cell.ts";
import {
  ended,
  entryAt,
  hangs,
  hangsNoMore,
  loses,
  losesNothing,
  onlyRun,
  ownerCommits,
  QUARANTINE_MS,
  stage,
  type StageOptions,
  stateAt,
  untilState,
  watermarkAt,
} from "./stage.ts";

function secondWaits(payload = 1, options: StageOptions = {}): Cell {
  const cell = stage({ partitions: 2, ...options });
  expect(cell.assignment).toEqual(["owner", "other"]);
  hangs(cell);
  cell.produce(0, "payment-7");
  untilState(cell, "owner", "executing");
  cell.produce(1, "payment-7", payload);
  untilState(cell, "other", "doubtful", 0, 1);
  cell.advance(20_000);
  expect(stateAt(cell, "other", 0, 1)).toBe("doubtful");
  expect(cell.committed).toEqual([0, 0]);
  hangsNoMore(cell);
  return cell;
}

for (const payload of ["the same payload", "another payload"]) {
  const outcome = payload === "the same payload" ? "dropped" : "parked as a conflict";
  test(`F15: a second record names a task that runs, with ${payload}: it is ${outcome} when the first was executed`, () => {
    const cell = secondWaits(payload === "the same payload" ? 1 : 2);
    ownerCommits(cell, "lost");
    cell.end(onlyRun(cell), "success");
    cell.until("decided", () => cell.committed[1] === 1);
    expect(entryAt(cell, "leader", 0, 0)).toBe("executed");
    const parked = [{ kind: "parked", partition: 1, offset: 0, reason: "conflict", conflictsWith: [0, 0] }];
    expect(cell.sideTopicWrites).toEqual(outcome === "dropped" ? [] : parked);
    cell.commitOutcome = () => "committed";
    ended(cell, { runs: 1, checks: 0 });
  });
}

for (const onUnknown of ["park", "execute"] as const) {
  test(`F15: the first record is committed before the second asks again: the second is dropped without a check (policy ${onUnknown})`, () => {
    const cell = secondWaits(1, { hasCheck: false, onUnknown });
    loses(cell, "doubts", { from: "other" });
    cell.end(onlyRun(cell), "success");
    cell.until("the leader knows the commit", () => watermarkAt(cell, "leader") === 1);
    expect(entryAt(cell, "leader")).toBe("none");
    losesNothing(cell);
    cell.dropLinks("other");
    ended(cell, { runs: 1, checks: 0 });
    expect(cell.sideTopicWrites).toEqual([]);
  });
}

test("F15: the node that runs the first of two records of one task dies: one of them runs, after a check", () => {
  const cell = secondWaits();
  cell.crash("owner");
  const diedAt = cell.now;
  cell.drain();
  cell.verifyOnce();
  expect(cell.runs).toHaveLength(2);
  expect(cell.checks.length).toBeGreaterThanOrEqual(1);
  expect(cell.checks[0]!.at - diedAt).toBeGreaterThanOrEqual(QUARANTINE_MS);
});

test("F16: a handler fails twice and then succeeds: all attempts run under one grant, after a pause, unchecked", () => {
  const cell = stage();
  cell.handler = (run) => ({ ms: 5, outcome: run.attempt < 3 ? "failure" : "success" });
  cell.produce(0);
  ended(cell, { runs: 3, checks: 0 });
  expect(cell.runs.map((run) => run.attempt)).toEqual([1, 2, 3]);
  expect(new Set(cell.runs.map((run) => run.token.join(":"))).size).toBe(1);
  expect(cell.runs[1]!.startedAt - cell.runs[0]!.endedAt).toBeGreaterThanOrEqual(50);
});

test("F16: a handler fails at every attempt: the task is committed only when its dead letter is written", () => {
  const cell = stage();
  cell.handler = () => ({ ms: 5, outcome: "failure" });
  cell.acknowledgesSideTopicWrites = false;
  cell.produce(0);
  cell.until("given up", () => cell.runs.length === 3);
  cell.advance(5_000);
  expect(cell.committed[0]).toBe(0);
  expect(entryAt(cell, "leader")).toBe("granted to owner");
  cell.acknowledgesSideTopicWrites = true;
  cell.drain();
  expect(cell.sideTopicWrites).toEqual([{ kind: "dead", partition: 0, offset: 0, reason: "attempts" }]);
  expect(cell.runs).toHaveLength(3);
  expect(cell.checks).toHaveLength(0);
});

test("F16: the partition moves between two attempts: the next owner makes the second, unchecked", () => {
  const cell = stage({ topic: { retryDelaysMs: [2_000] } });
  cell.handler = (run) => ({ ms: 5, outcome: run.attempt < 2 ? "failure" : "success" });
  cell.produce(0);
  cell.until("failed once", () => cell.runs[0]?.outcome === "failure");
  cell.move(0, "other");
  ended(cell, { runs: 2, checks: 0 });
  expect(cell.runs[1]).toMatchObject({ node: "other", attempt: 2 });
});

test("F16: a dead letter could not be written, and the partition moves: the next owner writes it", () => {
  const cell = stage({ topic: { attemptsMax: 1 } });
  cell.handler = () => ({ ms: 5, outcome: "failure" });
  cell.acknowledgesSideTopicWrites = false;
  cell.produce(0);
  cell.until("refused once", () => stateAt(cell, "owner") === "writing" && cell.runs[0]?.outcome === "failure");
  cell.advance(100);
  cell.move(0, "other");
  cell.until("moved", () => cell.node("other").ownerships.has(0));
  cell.acknowledgesSideTopicWrites = true;
  cell.drain();
  expect(cell.sideTopicWrites.map(({ kind }) => kind)).toEqual(["dead"]);
  cell.until("forgotten", () => cell.node("owner").core.member.state.revoked.partitions.size === 0, 5_000);
});

test("F16: a dead letter is written while the group joins again: the owner knows afterwards that it was written", () => {
  const cell = stage({ topic: { attemptsMax: 1 } });
  cell.handler = () => ({ ms: 5, outcome: "failure" });
  cell.produce(0);
  cell.until("runs", () => cell.runs.length === 1);
  cell.commitOutcome = () => "lost";
  untilState(cell, "owner", "writing");
  cell.rebalance(true);
  cell.commitOutcome = () => "committed";
  cell.drain();
  expect(cell.sideTopicWrites).toHaveLength(1);
  expect(cell.node("owner").core.member.state.partitions.get(0)!.writes.size).toBe(0);
});
