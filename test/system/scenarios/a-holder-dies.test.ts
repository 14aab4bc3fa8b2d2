/** Section A of docs/internals/failure-matrix.md: the node that asks for a task, or was granted the task, dies. */
import { expect, test } from "bun:test";
import type { Cell } from "../../support/cell.ts";
import {
  anotherLeads,
  counts,
  crashProven,
  EFFECT_SETTLE_MS,
  ended,
  entryAt,
  grantedNotStarted,
  isReserved,
  loses,
  losesNothing,
  onlyRun,
  ownerCommits,
  ownerExecutes,
  ownerExecutesAndHolds,
  ownerHoldsUnasked,
  QUARANTINE_MS,
  stage,
  type StageOptions,
  stateAt,
  untilState,
  watermarkAt,
} from "./stage.ts";

function leaderGrants(cell: Cell): void {
  cell.until("the leader has decided", () => entryAt(cell, "leader") === "granted to owner");
}

/** The owner's commits are lost, so none reserves the task that the owner claims. */
function unnamedStage(options: StageOptions = {}): Cell {
  const cell = stage(options);
  cell.commitOutcome = (node) => (node === "owner" ? "lost" : "committed");
  return cell;
}

function diesAndNobodyWaits(cell: Cell): void {
  expect(isReserved(cell)).toBe(false);
  cell.crash("owner");
  const crashedAt = cell.now;
  losesNothing(cell);
  cell.dropLinks("other"); // a real link breaks when it loses messages
  ended(cell, { runs: 1, checks: 0 });
  expect(onlyRun(cell).startedAt - crashedAt).toBeLessThan(QUARANTINE_MS);
}

test("A1: the owner dies before it asked for its task: the next owner asks and runs it", () => {
  const cell = ownerHoldsUnasked();
  cell.advance(500);
  expect(stateAt(cell, "owner")).toBe("held");
  expect(entryAt(cell, "leader")).toBe("none");

  cell.crash("owner");
  ended(cell, { runs: 1, checks: 0 });
});

test("A2: the owner's claim is lost, and the owner dies: the next owner asks and runs the task", () => {
  const cell = stage();
  const lost = loses(cell, "claims", { from: "owner" });
  cell.produce(0);
  cell.until("the claim is lost", () => lost.count > 0);
  expect(stateAt(cell, "owner")).toBe("asked");
  expect(entryAt(cell, "leader")).toBe("none");

  cell.crash("owner");
  ended(cell, { runs: 1, checks: 0 });
});

test("A3: the owner dies while only the leader knows its grant: the next owner runs the task at once", () => {
  const cell = unnamedStage();
  loses(cell, "deltas");
  cell.produce(0);
  leaderGrants(cell);
  cell.advance(5);
  expect(entryAt(cell, "other")).toBe("none");
  expect(stateAt(cell, "owner")).toBe("asked");
  diesAndNobodyWaits(cell);
});

test("A4: owner and leader die while some nodes know the owner's grant: the next owner runs the task", () => {
  const cell = unnamedStage({ spares: ["spare"] });
  loses(cell, "deltas", { to: "other" });
  cell.produce(0);
  cell.until("one node knows the grant", () => entryAt(cell, "spare") === "granted to owner");
  expect(entryAt(cell, "other")).toBe("none");
  expect(stateAt(cell, "owner")).toBe("asked");

  crashProven(cell, "owner");
  crashProven(cell, "leader");
  losesNothing(cell);
  expect(entryAt(cell, anotherLeads(cell))).toBe("granted to owner");
  ended(cell, { runs: 1, checks: 0 });
});

test("A5: the owner dies when all nodes know its grant, and before the leader answers: the next owner runs the task at once", () => {
  const cell = unnamedStage();
  cell.produce(0);
  leaderGrants(cell);
  const verdicts = counts(cell, "verdicts");
  loses(cell, "reports", { from: "other" });
  cell.advance(5);
  expect(entryAt(cell, "other")).toBe("granted to owner");
  expect(verdicts.count).toBe(0);
  diesAndNobodyWaits(cell);
});

function answerTravels(cell: Cell): void {
  const lost = loses(cell, "verdicts", { to: "owner" });
  cell.produce(0);
  cell.until("the answer is on its way", () => lost.count > 0);
}

test("A6: the owner dies before the leader's answer arrives, and a commit reserves the task: the next owner checks it after the quarantine", () => {
  const cell = stage();
  answerTravels(cell);
  cell.until("a commit reserves the task", () => isReserved(cell));
  expect(stateAt(cell, "owner")).toBe("asked");
  cell.crash("owner");
  losesNothing(cell);
  const crashedAt = cell.now;
  ended(cell, { runs: 1, checks: 1 });
  expect(cell.checks[0]!.at - crashedAt).toBeGreaterThan(QUARANTINE_MS);
});

test("A6: the owner dies before the leader's answer arrives, and no commit reserves the task: the next owner runs it at once", () => {
  const cell = unnamedStage();
  answerTravels(cell);
  expect(stateAt(cell, "owner")).toBe("asked");
  diesAndNobodyWaits(cell);
});

test("A7: the owner dies before it started a granted task that its last commit reserves: the next owner checks it after the quarantine", () => {
  const cell = stage();
  cell.commitOutcome = (node) => (node === "owner" ? "unknown" : "committed");
  cell.produce(0);
  untilState(cell, "owner", "granted");
  expect(entryAt(cell, "other")).toBe("granted to owner");
  expect(isReserved(cell)).toBe(true);

  cell.crash("owner");
  const crashedAt = cell.now;
  ended(cell, { runs: 1, checks: 1 });
  expect(onlyRun(cell).node).toBe("other");
  expect(cell.checks[0]!.at - crashedAt).toBeGreaterThan(QUARANTINE_MS);
});

test("A7: the owner dies while a granted task waits for a slot: no commit reserves the task, so the next owner runs it at once", () => {
  const cell = ownerExecutesAndHolds();
  expect(entryAt(cell, "other", 1)).toBe("granted to owner");
  expect(isReserved(cell, 1)).toBe(false);

  cell.crash("owner");
  const crashedAt = cell.now;
  ended(cell, { runs: 3, checks: 1 });
  expect(cell.checks[0]!.offset).toBe(0);
  expect(onlyRun(cell, 1).startedAt - crashedAt).toBeLessThan(QUARANTINE_MS);
});

test("A8: the owner dies while it runs a task: the next owner checks it after the quarantine and runs it", () => {
  const cell = ownerExecutes();
  expect(entryAt(cell, "leader")).toBe("granted to owner");
  cell.crash("owner", { effect: false });
  const crashedAt = cell.now;
  ended(cell, { runs: 2, checks: 1 });
  expect(cell.checks[0]!.at - crashedAt).toBeGreaterThanOrEqual(QUARANTINE_MS + EFFECT_SETTLE_MS);
});

test("A8: the effect of a dead node's task arrives late: the check waits long enough to see it", () => {
  const cell = ownerExecutes();
  crashProven(cell, "owner", { effect: false });
  const crashedAt = cell.now;
  const run = onlyRun(cell);
  cell.after(EFFECT_SETTLE_MS - 1, () => (run.effect = true));
  cell.move(0, "other");
  ended(cell, { runs: 1, checks: 1 });
  expect(cell.checks[0]!.at - crashedAt).toBeGreaterThanOrEqual(EFFECT_SETTLE_MS);
  expect(cell.checks[0]!.at - crashedAt).toBeLessThan(QUARANTINE_MS);
});

test("A9: the owner dies when only the owner knows that it executed the task: the check finds out after the quarantine", () => {
  const cell = stage();
  cell.produce(0);
  untilState(cell, "owner", "executing");
  loses(cell, "reports", { from: "owner" });
  ownerCommits(cell, "lost");
  untilState(cell, "owner", "executed");
  expect(cell.effects(cell.taskIdOf(0, 0))).toBe(1);
  cell.advance(50);
  expect(entryAt(cell, "leader")).toBe("granted to owner");
  expect(stateAt(cell, "owner")).toBe("executed");

  cell.crash("owner");
  const crashedAt = cell.now;
  losesNothing(cell);
  ended(cell, { runs: 1, checks: 1 });
  expect(cell.checks[0]!.at - crashedAt).toBeGreaterThan(QUARANTINE_MS);
});

test("A10: the owner dies when all nodes know that it executed the task: the next owner drops and commits it at once", () => {
  const cell = stage();
  ownerCommits(cell, "lost");
  cell.produce(0);
  cell.until("all know", () => ["leader", "other"].every((name) => entryAt(cell, name) === "executed"));
  expect(cell.committed[0]).toBe(0);

  cell.crash("owner");
  const crashedAt = cell.now;
  ended(cell, { runs: 1, checks: 0 });
  expect(cell.now - crashedAt).toBeLessThan(QUARANTINE_MS);
  expect(cell.settled()).toMatchObject({ attestedExecuted: 1 });
});

test("A11: the owner dies when Kafka has its commit, and before the answer arrives: Kafka does not deliver the task again", () => {
  const cell = stage();
  ownerCommits(cell, "unknown");
  cell.produce(0);
  cell.until("Kafka has the commit", () => cell.committed[0] === 1);
  expect(cell.node("owner").core.member.state.partitions.get(0)!.committed).toBe(0);

  cell.crash("owner");
  cell.produce(0);
  ended(cell, { runs: 2, checks: 0 });
  expect(cell.settled()).toMatchObject({ attestedExecuted: 0, committed: 0 });
});

test("A11: the owner's commit is lost, and the owner dies: the next owner hears from the leader that the task was executed", () => {
  const cell = stage();
  ownerCommits(cell, "lost");
  cell.produce(0);
  cell.until("the owner tried to commit", () => cell.node("owner").core.ctx.counters.commitsUnknown > 0);
  expect(cell.committed[0]).toBe(0);
  expect(entryAt(cell, "other")).toBe("executed");

  cell.crash("owner");
  ended(cell, { runs: 1, checks: 0 });
  expect(cell.settled()).toMatchObject({ attestedExecuted: 1 });
});

test("A12: the owner dies before the leader heard of its commit: the next owner reads the commit and notifies the leader", () => {
  const cell = stage();
  loses(cell, "commits", { from: "owner" });
  cell.produceMany(0, 3);
  cell.until("committed", () => cell.committed[0] === 3);
  expect(watermarkAt(cell, "leader")).toBe(0);

  cell.crash("owner");
  losesNothing(cell);
  cell.until("the leader knows the watermark", () => watermarkAt(cell, "leader") === 3);
  expect(cell.assignment[0]).toBe("other");
  cell.produce(0);
  ended(cell, { runs: 4, checks: 0 });
  expect(cell.settled()).toMatchObject({ attestedExecuted: 0, committed: 0 });
});

function onlyTheRunningTaskIsChecked(cell: Cell): void {
  losesNothing(cell);
  ended(cell, { checks: 1 });
  expect(cell.checks[0]!.partition).toBe(1);
}

test("A13: the owner dies, and its message that gives a grant back is lost: no commit reserves the task, so the next owner runs it at once", () => {
  const cell = grantedNotStarted();
  const lost = loses(cell, "answers", { from: "owner" });
  cell.move(0, "other");
  cell.until("the owner's answer is lost", () => lost.count > 0);
  expect(entryAt(cell, "leader")).toBe("granted to owner");

  cell.crash("owner");
  const crashedAt = cell.now;
  onlyTheRunningTaskIsChecked(cell);
  expect(onlyRun(cell)).toMatchObject({ node: "other" });
  expect(onlyRun(cell).startedAt - crashedAt).toBeLessThan(1_000);
});

test("A13: the owner dies when all nodes know that it gave a grant back: the next owner runs the task, unchecked", () => {
  const cell = grantedNotStarted();
  const answers = counts(cell, "answers", { from: "owner" });
  cell.move(0, "other");
  cell.until("the owner's answer is on its way", () => answers.count > 0);
  loses(cell, "verdicts", { to: "other" });
  cell.until("the leader grants the task to the next owner", () => entryAt(cell, "leader") === "granted to other");
  cell.advance(5);
  expect(entryAt(cell, "owner")).toBe("granted to other");

  cell.crash("owner");
  cell.dropLinks("other");
  onlyTheRunningTaskIsChecked(cell);
});

test("A13: owner and leader die when only the leader knows that the owner gave a grant back: the last commit says that the task never ran", () => {
  const cell = grantedNotStarted();
  const answers = counts(cell, "answers", { from: "owner" });
  cell.move(0, "other");
  cell.until("the owner's answer is on its way", () => answers.count > 0);
  loses(cell, "deltas");
  cell.until("the leader knows", () => entryAt(cell, "leader") !== "granted to owner");
  expect(entryAt(cell, "other")).toBe("granted to owner");

  cell.crash("owner");
  cell.crash("leader");
  cell.start("leader"); // the in-sync set needs two nodes
  onlyTheRunningTaskIsChecked(cell);
});
