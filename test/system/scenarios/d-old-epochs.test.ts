/** Section D of docs/internals/failure-matrix.md: messages of an old epoch arrive in a new epoch. */
import { expect, test } from "bun:test";
import type { Cell } from "../../support/cell.ts";
import {
  anotherLeads,
  counts,
  ended,
  entryAt,
  falsePositive,
  grantedNotStarted,
  hangs,
  loses,
  losesNothing,
  onlyRun,
  ownerCommits,
  ownerDiesExecuting,
  refusals,
  SESSION_MS,
  slows,
  slowsNothing,
  stage,
  type StageOptions,
  stateAt,
  untilInSync,
  untilState,
  watermarkAt,
  type What,
  zombie,
} from "./stage.ts";

function aboutToBeReplaced(options: StageOptions = {}): Cell {
  const cell = stage({ spares: ["spare"], ...options });
  zombie(cell);
  cell.mayLead = (name) => name === "spare";
  cell.advance(SESSION_MS - 200);
  return cell;
}

function refusesMeanwhile(cell: Cell, node: string, ms: number): void {
  const before = refusals(cell, node);
  cell.advance(ms);
  expect(refusals(cell, node)).toBeGreaterThan(before);
}

test("D1: a delta of the old epoch arrives at a node: the node refuses it, and does not take its entry", () => {
  const cell = aboutToBeReplaced();
  const late = slows(cell, 1_000, "deltas", { from: "leader", to: "other" });
  for (const to of ["owner", "spare"]) loses(cell, "deltas", { from: "leader", to });
  hangs(cell);
  cell.produce(0);
  cell.until("the delta is on its way", () => late.count > 0);
  anotherLeads(cell);
  losesNothing(cell);
  untilState(cell, "owner", "executing");
  expect(cell.node("other").core.epoch).toBe(2);
  refusesMeanwhile(cell, "other", 1_000);
  expect(entryAt(cell, "leader")).toBe("granted to owner");
  expect(cell.node("other").core.replica.table.partition(0).read(0)!.epoch).toBe(2);

  slowsNothing(cell);
  cell.healCoordinator("leader");
  cell.end(cell.runs[0]!, "success");
  ended(cell, { runs: 1, checks: 0 });
});

test("D2: the last acknowledgement of a grant arrives at a leader that was replaced: the grant is not given", () => {
  const cell = stage({ spares: ["spare"] });
  const verdicts = counts(cell, "verdicts", { from: "leader" });
  slows(cell, 1_000, "reports", { from: "other", to: "leader" });
  cell.produce(0);
  cell.until("all know the grant", () => entryAt(cell, "other") === "granted to owner");
  cell.mayLead = (name) => name === "spare";
  cell.expireSession("leader");
  anotherLeads(cell);
  refusesMeanwhile(cell, "leader", 1_000);
  expect(verdicts.count).toBe(0);

  slowsNothing(cell);
  ended(cell, { runs: 1, checks: 0 });
  expect(onlyRun(cell).token[0]).toBe(2);
});

for (const [row, verdict] of [
  ["D3", "the grant"],
  ["D4", 'the answer "doubtful"'],
]) {
  test(`${row}: ${verdict} of the old epoch arrives at the owner: the owner refuses it and asks the new leader`, () => {
    const cell = aboutToBeReplaced({ hasCheck: false, onUnknown: "drop" });
    const late = slows(cell, 1_000, "verdicts", { from: "leader", to: "owner" });
    hangs(cell);
    const offset = cell.produce(0, "payment-7");
    if (row === "D4") falsePositive(cell, offset);
    cell.until("the verdict is on its way", () => late.count > 0);
    expect(cell.epoch).toBe(1);
    expect(stateAt(cell, "owner")).toBe("asked");
    anotherLeads(cell);
    expect(entryAt(cell, "spare")).toBe(row === "D4" ? "none" : "granted to owner");
    untilState(cell, "owner", "executing");
    refusesMeanwhile(cell, "owner", 1_000);

    slowsNothing(cell);
    cell.healCoordinator("leader");
    cell.end(onlyRun(cell), "success");
    ended(cell, { runs: 1, checks: 0 });
    expect(onlyRun(cell).token[0]).toBe(2);
    expect(cell.settled()).toMatchObject({ byPolicy: 0 });
  });
}

test("D7: an epoch begins while a node checks an adopted task: the answer is void, and the task is checked again", () => {
  const cell = ownerDiesExecuting({ spares: ["spare"] });
  cell.checkMs = 1_000;
  cell.until("the check runs", () => cell.checks.length === 1);
  expect(stateAt(cell, "other")).toBe("adopted");
  cell.mayLead = (name) => name === "spare";
  cell.expireSession("leader");
  anotherLeads(cell);
  const ledAt = cell.now;
  ended(cell, { runs: 2, checks: 2 });
  expect(cell.checks[1]!.at).toBeGreaterThan(ledAt);
  expect(cell.runs[1]!.startedAt).toBeGreaterThanOrEqual(cell.checks[1]!.at + 1_000);
});

function arrivesLate(cell: Cell, what: What, cause: () => void): void {
  const late = slows(cell, 800, what, { from: "owner", to: "leader" });
  cause();
  cell.until("it is on its way", () => late.count > 0);
  const before = refusals(cell, "leader");
  cell.mayLead = (name) => name === "leader";
  cell.expireSession("leader");
  cell.until("it leads again", () => cell.node("leader").core.leader !== null);
  expect(cell.node("leader").core.epoch).toBe(2);
  cell.until("refused", () => refusals(cell, "leader") > before, 1_000);
  slowsNothing(cell);
}

test("D8: the leader refuses a report of the old epoch that a task was executed: the owner reports it again", () => {
  const cell = stage({ spares: ["spare"] });
  ownerCommits(cell, "lost");
  arrivesLate(cell, "outcomes", () => cell.produce(0));
  expect(onlyRun(cell).outcome).toBe("success");
  expect(entryAt(cell, "leader")).toBe("granted to owner");
  cell.until("reported again", () => entryAt(cell, "leader") === "executed");
  cell.move(0, "other");
  ended(cell, { runs: 1, checks: 0 });
  expect(cell.settled()).toMatchObject({ attestedExecuted: 1 });
});

test("D9: the leader refuses an answer of the old epoch that gives a grant back: it asks the owner again", () => {
  const cell = grantedNotStarted({ spares: ["spare"] });
  arrivesLate(cell, "answers", () => cell.move(0, "other"));
  expect(entryAt(cell, "leader")).toBe("granted to owner");
  cell.until("the next owner runs it", () => cell.runsOf(0, 0).length === 1);
  expect(onlyRun(cell)).toMatchObject({ node: "other", token: [2, expect.any(Number)] });
  cell.end(cell.runsOf(1, 0)[0]!, "success");
  ended(cell, { runs: 2, checks: 0 });
});

test("D10: the leader refuses a report of the old epoch about a commit: the owner reports it again", () => {
  const cell = stage({ spares: ["spare"] });
  arrivesLate(cell, "commits", () => cell.produce(0));
  expect(cell.committed[0]).toBe(1);
  expect(watermarkAt(cell, "leader")).toBe(0);
  cell.until("reported again", () => watermarkAt(cell, "leader") === 1);
  cell.produce(0);
  ended(cell, { runs: 2, checks: 0 });
});

test("D11: state of the old epoch arrives at a new node: the node throws it away and takes the new leader's state", () => {
  const cell = aboutToBeReplaced();
  loses(cell, "deltas", { from: "leader" });
  cell.produce(0);
  cell.until("only the old leader knows the grant", () => entryAt(cell, "leader") === "granted to owner");
  const late = slows(cell, 1_000, "state", { from: "leader", to: "joiner" });
  cell.start("joiner");
  cell.until("its state is on its way", () => late.count > 0);
  anotherLeads(cell);
  losesNothing(cell);
  cell.until("everything is executed", () => cell.runs.length === 1);
  untilInSync(cell, "joiner");
  refusesMeanwhile(cell, "joiner", 1_500);
  expect(entryAt(cell, "joiner")).toBe(entryAt(cell, "spare"));
  expect(cell.node("joiner").core.replica.appliedEpoch).toBe(2);

  slowsNothing(cell);
  cell.healCoordinator("leader");
  ended(cell, { runs: 1, checks: 0 });
});

test("D12: a node has connected again, and a grant arrives on its old connection: the node refuses it, because it has a newer connection", () => {
  const cell = stage({ hasCheck: false, onUnknown: "drop" });
  const late = slows(cell, 500, "verdicts", { from: "leader", to: "owner" });
  cell.produce(0);
  cell.until("the grant is on its way", () => late.count > 0);
  const oldStamp = cell.node("leader").core.replica.table.partition(0).grantNumberOf(0);
  cell.latencyMs = () => 1;
  // Makes the owner close its link to the leader and dial again.
  for (const name of ["other", "leader"])
    cell.tell("owner", { type: "leader", leader: { incarnation: cell.node(name).incarnation, epoch: 1 } });
  untilState(cell, "owner", "executed");
  expect(onlyRun(cell).token[1]).toBeGreaterThan(oldStamp);
  const before = refusals(cell, "owner");

  cell.advance(500);
  expect(refusals(cell, "owner")).toBe(before + 1);
  expect(entryAt(cell, "leader")).toBe("none");
  ended(cell, { runs: 1, checks: 0 });
});
