/** Section B of docs/internals/failure-matrix.md: the leader dies. */
import { expect, test } from "bun:test";
import type { Cell } from "../../support/cell.ts";
import {
  anotherLeads,
  counts,
  ended,
  entryAt,
  hangs,
  hangsNoMore,
  isInSync,
  LEASE_MS,
  loses,
  losesNothing,
  onlyRun,
  ownerCommits,
  ownerDiesExecuting,
  ownerExecutes,
  ownerExecutesAndHolds,
  QUARANTINE_MS,
  stage,
  stateAt,
  untilInSync,
  untilState,
  watermarkAt,
} from "./stage.ts";

const DROPS_DOUBTS = { hasCheck: false, onUnknown: "drop" } as const;

test("B1: the leader dies before it receives a claim: the owner asks the next leader", () => {
  const cell = stage();
  const lost = loses(cell, "claims", { to: "leader" });
  cell.produce(0);
  cell.until("the claim is lost", () => lost.count > 0);
  expect(stateAt(cell, "owner")).toBe("asked");

  cell.crash("leader");
  losesNothing(cell);
  ended(cell, { runs: 1, checks: 0 });
  expect(onlyRun(cell).token[0]).toBe(2);
  expect(cell.node("owner").core.ctx.counters.verdictsLost).toBe(1);
});

test("B2: the leader dies while only the leader knows a grant: the next leader grants the task", () => {
  const cell = stage();
  loses(cell, "deltas");
  cell.produce(0);
  cell.until("the leader has decided", () => entryAt(cell, "leader") === "granted to owner");
  cell.advance(5);
  expect(entryAt(cell, "owner")).toBe("none");
  expect(entryAt(cell, "other")).toBe("none");

  cell.crash("leader");
  losesNothing(cell);
  ended(cell, { runs: 1, checks: 0 });
  expect(onlyRun(cell).token[0]).toBe(2);
});

function sameNodeGetsItAgain(cell: Cell): void {
  ended(cell, { runs: 1, checks: 0 });
  expect(onlyRun(cell)).toMatchObject({ node: "owner", token: [2, expect.any(Number)] });
  expect(cell.settled()).toMatchObject({ regranted: 1, byPolicy: 0 });
}

for (const next of ["owner", "other"]) {
  test(`B3: the leader dies when some nodes know a grant, and "${next}" leads: the owner gets the task again`, () => {
    const settings = { syncMaxMs: 5_000 }; // the other nodes connect late, because they first dial the dead leader
    const cell = stage({ ...DROPS_DOUBTS, settings });
    loses(cell, "deltas", { to: "owner" });
    cell.produce(0);
    cell.until("one node knows the grant", () => entryAt(cell, "other") === "granted to owner");
    expect(entryAt(cell, "owner")).toBe("none");

    cell.crash("leader");
    losesNothing(cell);
    cell.mayLead = (name) => name === next;
    expect(anotherLeads(cell)).toBe(next);
    expect(entryAt(cell, next)).toBe("granted to owner");
    sameNodeGetsItAgain(cell);
  });
}

test("B4: the leader dies when all nodes know a grant, and before it answers: the owner gets the task again", () => {
  const cell = stage(DROPS_DOUBTS);
  const lost = loses(cell, "verdicts", { from: "leader" });
  cell.produce(0);
  cell.until("the answer is lost", () => lost.count > 0);
  expect(entryAt(cell, "other")).toBe("granted to owner");
  expect(entryAt(cell, "owner")).toBe("granted to owner");
  expect(stateAt(cell, "owner")).toBe("asked");

  cell.crash("leader");
  losesNothing(cell);
  sameNodeGetsItAgain(cell);
});

for (const loss of ["dies", "loses its session"]) {
  const epochBegins = (cell: Cell): void => {
    cell.mayLead = (name) => name === "other";
    if (loss === "dies") cell.crash("leader");
    else cell.expireSession("leader");
    anotherLeads(cell);
    cell.until("the owner knows the epoch", () => cell.node("owner").core.epoch === 2);
  };

  test(`B5, D6: the leader ${loss} while the owner runs a task: the run goes on, and no other node starts the task`, () => {
    const cell = ownerExecutes();
    epochBegins(cell);
    cell.advance(500);
    expect(stateAt(cell, "owner")).toBe("executing");
    expect(entryAt(cell, "other")).toMatch(/(granted to|executing at) owner/);
    cell.move(0, "other");
    cell.advance(2_000);
    expect(stateAt(cell, "other")).toBe("doubtful");
    cell.end(onlyRun(cell), "success");
    ended(cell, { runs: 1, checks: 0 });
    expect(onlyRun(cell).token[0]).toBe(1);
  });

  test(`B5, D5: the leader ${loss} before the owner started a granted task: the grant is void, and the owner gets another`, () => {
    const cell = ownerExecutesAndHolds();
    epochBegins(cell);
    expect(cell.node("owner").core.ctx.counters.heldAgain).toBe(1);
    untilState(cell, "owner", "granted", 1);
    cell.end(onlyRun(cell, 0), "success");
    ended(cell, { runs: 2, checks: 0 });
    expect(onlyRun(cell, 1).token[0]).toBe(2);
  });
}

test("B6: the leader dies when all nodes know an adoption, and before it answers: the same node gets the adoption again", () => {
  const cell = ownerDiesExecuting({ spares: ["spare"] });
  untilState(cell, "other", "doubtful");
  const lost = loses(cell, "adoptions", { to: "other" });
  cell.until("adopted", () => entryAt(cell, "spare") === "granted to other dirty");
  cell.until("the answer is lost", () => lost.count > 0);

  cell.crash("leader");
  losesNothing(cell);
  expect(entryAt(cell, anotherLeads(cell))).toBe("granted to other dirty");
  expect(cell.checks).toHaveLength(0);
  ended(cell, { runs: 2, checks: 1 });
  expect(cell.checks[0]!.node).toBe("other");
  expect(cell.runs[1]).toMatchObject({ node: "other", token: [2, expect.any(Number)] });
});

test("B7: the leader dies, and the check answers when the lease is over: nothing starts, and the task is checked again", () => {
  const cell = ownerDiesExecuting({ spares: ["spare"] });
  cell.checkMs = LEASE_MS + 500;
  cell.until("the check runs", () => cell.checks.length === 1);
  cell.crash("leader");
  cell.advance(cell.checkMs + 100);
  expect(cell.node("other").core.member.state.slots.checking).toBe(0);
  expect(cell.node("other").core.epoch).toBe(1);
  expect(cell.runs).toHaveLength(1);

  cell.checkMs = 1;
  cell.until("the next epoch begins", () => cell.node("other").core.epoch === 2);
  const epochBeganAt = cell.now;
  ended(cell, { runs: 2, checks: 2 });
  expect(cell.checks[1]!.at).toBeGreaterThan(epochBeganAt);
  expect(cell.runsOf(0, 0)[1]).toMatchObject({ node: "other", token: [2, expect.any(Number)] });
});

test("B8: the leader dies while only the leader and the owner know that a task was executed: the owner notifies the next leader", () => {
  const cell = stage({ spares: ["spare"] });
  cell.produce(0);
  untilState(cell, "owner", "executing");
  ownerCommits(cell, "lost");
  loses(cell, "deltas");
  cell.until("the leader knows", () => entryAt(cell, "leader") === "executed");
  cell.advance(5);
  expect(entryAt(cell, "other")).toBe("granted to owner");

  cell.crash("leader");
  losesNothing(cell);
  const next = anotherLeads(cell);
  cell.until("the next leader knows", () => entryAt(cell, next) === "executed");
  cell.move(0, "spare");
  ended(cell, { runs: 1, checks: 0 });
  expect(cell.settled()).toMatchObject({ attestedExecuted: 1 });
});

test("B9: the leader dies when all nodes know that a task was executed: the owner reports it again, and nothing changes", () => {
  const cell = stage({ spares: ["spare"] });
  ownerCommits(cell, "lost");
  cell.produce(0);
  cell.until("all know", () => ["other", "spare"].every((name) => entryAt(cell, name) === "executed"));

  cell.crash("leader");
  const told = counts(cell, "outcomes", { from: "owner" });
  cell.mayLead = (name) => name === "other";
  anotherLeads(cell);
  cell.until("reported again", () => told.count > 0);
  cell.advance(50);
  expect(entryAt(cell, "other")).toBe("executed");
  expect(cell.node("other").core.replica.table.ledger).toBe(1);
  cell.move(0, "spare");
  ended(cell, { runs: 1, checks: 0 });
  expect(cell.settled()).toMatchObject({ attestedExecuted: 1 });
});

test("B10: the leader dies while a new node has half of its state: that half counts for nothing", () => {
  const cell = ownerExecutes();
  const lost = loses(cell, (message) => message.kind === "state-chunk" && message.last);
  cell.start("joiner");
  cell.until("the last part is lost", () => lost.count > 0);
  cell.advance(2);
  expect(entryAt(cell, "joiner")).toBe("granted to owner");
  expect(cell.node("joiner").core.replica.appliedEpoch).toBe(0);
  expect(isInSync(cell, "joiner")).toBe(false);

  cell.mayLead = (name) => name !== "joiner";
  cell.crash("leader");
  losesNothing(cell);
  anotherLeads(cell);
  untilInSync(cell, "joiner");
  cell.end(onlyRun(cell), "success");
  ended(cell, { runs: 1, checks: 0 });
});

test("B11: the next leader dies before it is active: the one after it has a higher epoch and begins with the last written set", () => {
  const cell = stage({ spares: ["spare"] });
  hangs(cell, 0);
  cell.produce(0);
  untilState(cell, "owner", "executing");
  loses(cell, "verdicts");
  cell.produce(0);
  untilState(cell, "owner", "asked", 1);

  const { version } = cell.inSync;
  cell.mayLead = (name) => name === "other";
  cell.crash("leader");
  cell.until("activating", () => cell.node("other").core.role === "activating");
  cell.advance(4);
  expect(cell.node("other").core.role).toBe("activating");
  expect(cell.inSync.version).toBe(version);
  cell.crash("other");
  losesNothing(cell);
  cell.mayLead = () => true;
  expect(cell.node(anotherLeads(cell)).core.epoch).toBe(3);
  hangsNoMore(cell);
  cell.end(cell.runs[0]!, "success");
  ended(cell, { runs: 2, checks: 0 });
});

/** The leader adds a node to the in-sync set, and does not learn whether the write succeeded. */
function changesTheSet(how: "unknown-applied" | "unknown-lost"): Cell {
  const cell = stage();
  cell.start("joiner");
  cell.inSyncOutcome = () => {
    cell.after(0, () => (cell.coordinatorDown = true));
    return how;
  };
  cell.until("the write is sent", () => cell.coordinatorDown);
  cell.inSyncOutcome = () => "normal";
  expect(cell.node("leader").core.leader!.state.inSync.pending).toContain(cell.node("joiner").incarnation);
  return cell;
}

for (const how of ["unknown-applied", "unknown-lost"] as const) {
  test(`B12: the outcome of a set change is unknown (${how}): the leader waits for the members of both sets`, () => {
    const cell = changesTheSet(how);
    loses(cell, "reports", { from: "joiner" });
    const verdicts = counts(cell, "verdicts");
    cell.produce(0);
    cell.until("the old set knows the grant", () => entryAt(cell, "other") === "granted to owner");
    cell.advance(500);
    expect(verdicts.count).toBe(0);
    expect(stateAt(cell, "owner")).toBe("asked");

    losesNothing(cell);
    cell.dropLinks("joiner");
    cell.coordinatorDown = false;
    ended(cell, { runs: 1, checks: 0 });
  });

  test(`B12: the leader dies while the outcome of a set change is unknown (${how}): the next leader reads the set and merges the states of its members`, () => {
    const cell = changesTheSet(how);
    loses(cell, "verdicts");
    cell.produce(0);
    cell.until("the new node knows the grant", () => entryAt(cell, "joiner") === "granted to owner");

    cell.coordinatorDown = false;
    cell.crash("leader");
    losesNothing(cell);
    expect(cell.inSync.incarnations).toHaveLength(how === "unknown-applied" ? 4 : 3);
    expect(entryAt(cell, anotherLeads(cell))).toBe("granted to owner");
    ended(cell, { runs: 1, checks: 0 });
  });
}

test("B13: the leader dies while it runs a task itself: the task is checked after the quarantine, like that of any node", () => {
  const cell = stage({ partitions: 3 });
  const mine = cell.assignment.indexOf("leader");
  hangs(cell);
  cell.produce(mine);
  untilState(cell, "leader", "executing", 0, mine);
  expect(entryAt(cell, "other", 0, mine)).toBe("granted to leader");

  cell.crash("leader");
  hangsNoMore(cell);
  anotherLeads(cell);
  const activatedAt = cell.now;
  ended(cell, { runs: 2, checks: 1 });
  expect(cell.checks[0]!.at - activatedAt).toBeGreaterThanOrEqual(QUARANTINE_MS);
});

test("B14: the leader dies while only the leader knows a watermark: the owner notifies the next leader", () => {
  const cell = stage();
  cell.produceMany(0, 5);
  cell.until("executed", () => cell.runs.length === 5 && cell.runs.every((run) => run.outcome === "success"));
  loses(cell, (message) => message.kind === "delta" && message.delta.watermarks.length > 0);
  cell.until("the leader knows", () => watermarkAt(cell, "leader") === 5);
  expect(watermarkAt(cell, "other")).toBe(0);
  expect(watermarkAt(cell, "owner")).toBe(0);

  cell.crash("leader");
  losesNothing(cell);
  const next = anotherLeads(cell);
  cell.until("the next leader knows", () => watermarkAt(cell, next) === 5, 2_000);
  cell.produce(0);
  ended(cell, { runs: 6, checks: 0 });
});
