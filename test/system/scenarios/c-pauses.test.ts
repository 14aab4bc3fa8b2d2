/** Section C of docs/internals/failure-matrix.md: paused nodes, replaced leaders, and trouble with the coordinator. */
import { expect, test } from "bun:test";
import type { Cell, Run } from "../../support/cell.ts";
import {
  anotherLeads,
  counts,
  EFFECT_SETTLE_MS,
  ended,
  entryAt,
  hangs,
  hangsNoMore,
  ignoresDeadline,
  isReserved,
  isActive,
  LEASE_MS,
  loses,
  losesNothing,
  onlyRun,
  ownerExecutes,
  ownerExecutesAndHolds,
  QUARANTINE_MS,
  SESSION_MS,
  stage,
  stateAt,
  tokensRise,
  untilInSync,
  untilState,
  watermarkAt,
  zombie,
} from "./stage.ts";

function grantNumberOf(cell: Cell, offset: number): number {
  return cell.node("owner").core.member.state.partitions.get(0)!.grantNumberOf(offset);
}

test("C1, C19: the leader stands still for longer than a lease, and wakes within its session: it leads on, and the owner asks again", () => {
  const cell = ownerExecutesAndHolds();
  const grantNumber = grantNumberOf(cell, 1);
  cell.pause("leader");
  cell.until("the owner's lease is over", () => cell.node("owner").core.role === "suspended", 3_500);
  cell.advance(1_000);
  cell.end(onlyRun(cell, 0), "success");
  cell.advance(500);
  expect(cell.runs).toHaveLength(1);
  cell.resume("leader");
  ended(cell, { runs: 2, checks: 0 });
  expect(cell.epoch).toBe(1);
  expect(onlyRun(cell, 1).token[0]).toBe(1);
  expect(onlyRun(cell, 1).token[1]).toBeGreaterThan(grantNumber);
});

for (const guard of ["its deadline", "the epochs"]) {
  test(`C2: the leader stands still before it answers a claim, and wakes when another leads: ${guard} stops its grant`, () => {
    const cell = stage();
    cell.closeMs = 20_000;
    cell.produce(0);
    cell.until("all know the grant", () => entryAt(cell, "other") === "granted to owner");
    const verdicts = counts(cell, "verdicts", { from: "leader" });
    if (guard === "the epochs") ignoresDeadline(cell);
    cell.pause("leader");
    anotherLeads(cell);
    cell.until("executed in the next epoch", () => cell.runs.length === 1);
    expect(verdicts.count).toBe(0);

    const { counters } = cell.node("owner").core.ctx;
    const refusedBefore = counters.refusedMessages;
    cell.resume("leader");
    cell.advance(10);
    if (guard === "the epochs") expect(verdicts.count).toBeGreaterThan(0);
    else expect(verdicts.count).toBe(0);
    expect(counters.refusedMessages - refusedBefore).toBeGreaterThanOrEqual(verdicts.count);
    ended(cell, { runs: 1, checks: 0 });
    expect(onlyRun(cell).token[0]).toBe(2);
  });
}

test("C3: a replaced leader receives a claim: it grants nothing without its whole in-sync set", () => {
  const cell = stage({ spares: ["spare"] });
  zombie(cell, "owner");
  const next = anotherLeads(cell);
  const verdicts = counts(cell, "verdicts", { from: "leader" });
  cell.produce(0);
  cell.until("the old leader has decided", () => entryAt(cell, "leader") === "granted to owner");
  cell.advance(1_000);
  expect(isActive(cell, "leader")).toBe(true);
  expect(cell.node("leader").core.epoch).toBe(1);
  expect(entryAt(cell, next)).toBe("none");
  expect(verdicts.count).toBe(0);
  expect(stateAt(cell, "owner")).toBe("asked");

  cell.healCoordinator("leader");
  cell.healCoordinator("owner");
  ended(cell, { runs: 1, checks: 0 });
  expect(isActive(cell, "leader")).toBe(false);
});

test("C4: a leader is cut off from all nodes and the coordinator: it grants itself nothing, and its in-sync set stays", () => {
  const cell = stage({ partitions: 3 });
  const mine = cell.assignment.indexOf("leader");
  zombie(cell);
  cell.cutPeers("leader");
  cell.produce(mine);
  cell.advance(5_000);
  expect(cell.inSync.incarnations).toHaveLength(3);
  anotherLeads(cell);
  cell.advance(2_000);
  expect(cell.node("leader").core.ctx.counters.claimed).toBe(1);
  expect(cell.runs).toHaveLength(0);

  cell.healPeers("leader");
  cell.healCoordinator("leader");
  ended(cell, { runs: 1, checks: 0 });
});

test("C5: the leader stands still with a grant to itself, and another node runs the task: the leader does not start it when it wakes", () => {
  const cell = stage({ partitions: 3 });
  const mine = cell.assignment.indexOf("leader");
  cell.commitOutcome = (node) => (node === "leader" ? "lost" : "committed"); // so no commit reserves the task
  cell.produce(mine);
  cell.until("all know the grant", () => entryAt(cell, "other", 0, mine) === "granted to leader");
  expect(stateAt(cell, "leader", 0, mine)).toBe("asked");
  ignoresDeadline(cell);
  cell.pause("leader");
  anotherLeads(cell);
  expect(isReserved(cell, 0, mine)).toBe(false);
  cell.commitOutcome = () => "committed";
  hangs(cell);
  cell.rebalanceWithout("leader");
  const next = cell.assignment[mine]!;
  expect(next).not.toBe("leader");
  untilState(cell, next, "executing", 0, mine);

  cell.resume("leader");
  cell.advance(2_000);
  cell.end(onlyRun(cell, 0, mine), "success");
  ended(cell, { runs: 1, checks: 0 });
  expect(onlyRun(cell, 0, mine)).toMatchObject({ node: next, token: [2, expect.any(Number)] });
});

test("C6: a replaced leader hears that a task was executed and committed: it announces no watermark and settles no doubt", () => {
  const cell = stage({ spares: ["spare"] });
  hangs(cell);
  cell.produce(0, "payment-7");
  untilState(cell, "owner", "executing");
  cell.produce(0, "payment-7");
  untilState(cell, "owner", "doubtful", 1);
  hangsNoMore(cell);
  zombie(cell, "owner");
  const next = anotherLeads(cell);
  const watermarks = counts(cell, "watermarks", { from: "leader" });
  cell.end(onlyRun(cell), "success");
  cell.until("the old leader knows the commit", () => watermarkAt(cell, "leader") === 1);
  cell.advance(1_000);
  expect(watermarks.count).toBe(0);
  expect(stateAt(cell, "owner", 1)).toBe("doubtful");
  expect(entryAt(cell, "leader", 0)).toBe("none");
  expect(watermarkAt(cell, next)).toBe(0);

  cell.healCoordinator("leader");
  cell.healCoordinator("owner");
  ended(cell, { runs: 1, checks: 0 });
  expect(cell.settled()).toMatchObject({ waitedForHolder: 1 });
  cell.until("the new leader announces the watermark", () => watermarkAt(cell, next) === 2, 1_000);
});

/** The owner is paused right after it has started a task. When the quarantine is over, "other" runs the task again. */
function sleepsAfterStart(): { cell: Cell; first: Run; second: Run } {
  const cell = ownerExecutes();
  cell.pause("owner");
  const pausedAt = cell.now;
  cell.rebalanceWithout("owner");
  cell.handler = () => ({ ms: 500, outcome: "success" });
  cell.until("it runs again", () => cell.runs.length === 2);
  expect(cell.checks).toHaveLength(1);
  expect(cell.checks[0]!.at - pausedAt).toBeGreaterThanOrEqual(QUARANTINE_MS + EFFECT_SETTLE_MS);
  return { cell, first: cell.runs[0]!, second: cell.runs[1]! };
}

test("C7: a node stands still between its start check and its handler for longer than the quarantine: the task has two effects, and only the tokens tell which one is late", () => {
  const { cell, first, second } = sleepsAfterStart();
  cell.until("the second run is done", () => second.outcome === "success");
  cell.end(first, "success");
  cell.resume("owner");
  cell.drain();
  expect(cell.effects(cell.taskIdOf(0, 0))).toBe(2);
  tokensRise(cell);
  const sink = { token: [0, 0] as readonly [number, number], effects: 0 };
  for (const { token } of [second, first]) {
    if (token[0] < sink.token[0] || (token[0] === sink.token[0] && token[1] < sink.token[1])) continue;
    sink.token = token;
    sink.effects++;
  }
  expect(sink.effects).toBe(1); // the sink refuses old tokens, so the task has one effect (G3)
});

test("C8: a node stands still in a handler for longer than the quarantine: it aborts the handler when it wakes", () => {
  const { cell, first } = sleepsAfterStart();
  cell.resume("owner");
  expect(first).toMatchObject({ outcome: "unknown", endedAt: cell.now, effect: false });
  ended(cell, { runs: 2, checks: 1 });
});

test("C9: a replaced leader returns with decisions that only it knows: it drops them and takes the state of the cell", () => {
  const cell = stage({ spares: ["spare"], partitions: 2 });
  expect(cell.assignment).toEqual(["owner", "other"]);
  loses(cell, "deltas");
  cell.produce(0);
  cell.produce(1);
  cell.until("the leader has granted one", () => entryAt(cell, "leader") === "granted to owner");
  cell.until("and the other", () => entryAt(cell, "leader", 0, 1) === "granted to other");
  cell.advance(1);
  cell.pause("leader");
  losesNothing(cell);
  for (const what of ["claims", "doubts"] as const) loses(cell, what, { from: "other" });
  cell.mayLead = (name) => name !== "other"; // its claims to itself would not be lost
  const next = anotherLeads(cell);
  cell.rebalanceWithout("leader");
  hangs(cell);
  cell.move(0, "spare");
  untilState(cell, "spare", "executing");
  expect(entryAt(cell, next)).toBe("granted to spare");

  cell.resume("leader");
  untilInSync(cell, "leader");
  for (const name of ["leader", next]) {
    expect(entryAt(cell, name, 0, 0)).toBe("granted to spare");
    expect(entryAt(cell, name, 0, 1)).toBe("none");
  }
  losesNothing(cell);
  cell.dropLinks("other");
  hangsNoMore(cell);
  cell.end(cell.runs[0]!, "success");
  ended(cell, { runs: 2, checks: 0 });
});

test("C10: the leader loses all other nodes and keeps the coordinator: it resigns, and another leads", () => {
  const cell = stage();
  cell.cutPeers("leader");
  const cutAt = cell.now;
  cell.produce(0);
  const next = anotherLeads(cell);
  expect(cell.now - cutAt).toBeLessThan(10_000);
  expect(cell.node("leader").logs.join("\n")).toContain("fewer than 2 live members for 6000 ms");
  ended(cell, { runs: 1, checks: 0 });

  cell.healPeers("leader");
  untilInSync(cell, "leader");
  expect(cell.leaderName()).toBe(next);
});

test("C11: the leader loses the coordinator and keeps the other nodes: it falls silent at its deadline, before another can lead", () => {
  const cell = stage();
  cell.cutCoordinator("leader");
  cell.advance((2 * SESSION_MS) / 3 + 10);
  const says = counts(cell, ({ kind }) => kind !== "delta" && kind !== "welcome", { from: "leader" });
  cell.produce(0);
  cell.advance(1_500);
  expect(says.count).toBe(0);
  expect(cell.runs).toHaveLength(0);
  expect(cell.node("owner").core.role).toBe("suspended");
  expect(cell.epoch).toBe(1);

  anotherLeads(cell);
  untilState(cell, "owner", "executed");
  cell.healCoordinator("leader");
  ended(cell, { runs: 1, checks: 0 });
});

test("C12: a node loses only its leader: it leaves the in-sync set and the group, and its task is checked after the quarantine", () => {
  const cell = ownerExecutes();
  cell.cutPeers("owner");
  const cutAt = cell.now;
  cell.until("out of the set", () => !cell.inSync.incarnations.includes(cell.node("owner").incarnation), 10_000);
  cell.until("its lease is over", () => cell.node("owner").core.role === "suspended", 10_000);
  cell.produce(0);
  cell.until("out of the group", () => cell.assignment[0] === "other", 20_000);
  const [mine] = cell.runsOf(0, 0);
  expect(mine).toMatchObject({ node: "owner", outcome: "unknown", effect: false });
  ended(cell, { runs: 3, checks: 1 });
  expect(onlyRun(cell, 1).node).toBe("other");
  expect(cell.checks[0]!.at).toBeGreaterThanOrEqual(mine!.endedAt + EFFECT_SETTLE_MS);
  expect(cell.checks[0]!.at - cutAt).toBeGreaterThanOrEqual(QUARANTINE_MS);
});

test("C13: the coordinator answers no node: all nodes pause at the leader's deadline, and go on in the same epoch", () => {
  const cell = stage({ partitions: 3 });
  cell.coordinatorDown = true;
  const downAt = cell.now;
  const deadline = downAt + (2 * SESSION_MS) / 3;
  while (cell.now - downAt < 10_000) {
    for (let partition = 0; partition < 3; partition++) cell.produce(partition);
    cell.advance(200);
  }
  expect(cell.runs.length).toBeGreaterThan(10);
  expect(cell.runs.every((run) => run.startedAt < deadline + LEASE_MS)).toBe(true);
  expect(cell.activeLeader()?.name).toBe("leader");

  cell.coordinatorDown = false;
  ended(cell, { runs: 150, checks: 0 });
  expect(cell.epoch).toBe(1);
  expect(cell.activeLeader()!.name).toBe("leader");
});

test("C15: the leader restarts before its old session has ended: all nodes wait for the end of that session", () => {
  const cell = stage();
  const before = cell.node("leader").incarnation;
  cell.crash("leader");
  cell.start("leader");
  cell.produce(0);
  cell.advance(SESSION_MS - 10);
  expect(cell.epoch).toBe(1);
  expect(cell.node("leader").core.election.leader?.incarnation).toBe(before);
  expect(cell.activeLeader()).toBeNull();

  ended(cell, { runs: 1, checks: 0 });
  expect(cell.epoch).toBe(2);
});

test("C16: a node wins the election, and the answer is lost: it finds itself named as the leader, and leads that epoch", () => {
  const cell = stage();
  let writes = 0;
  cell.electionOutcome = () => (writes++ === 0 ? "unknown-applied" : "normal");
  cell.crash("leader");
  cell.produce(0);
  ended(cell, { runs: 1, checks: 0 });
  expect(writes).toBe(1);
  expect(cell.epoch).toBe(2);
  expect(cell.activeLeader()!.core.epoch).toBe(2);
});

test("C17: the leader loses its session every two seconds: each loss costs one election, and tasks run in between", () => {
  const cell = stage({ partitions: 3 });
  const somebodyLeads = (): void => cell.until("somebody leads", () => cell.activeLeader() !== null);
  for (let loss = 0; loss < 10; loss++) {
    somebodyLeads();
    const before = cell.runs.length;
    for (let partition = 0; partition < 3; partition++) cell.produceMany(partition, 3);
    cell.advance(2_000);
    expect(cell.runs.length).toBeGreaterThan(before);
    cell.expireSession(cell.leaderName()!);
  }
  somebodyLeads();
  ended(cell, { runs: 90, checks: 0 });
  expect(cell.epoch).toBe(11);
});

test("C18: the clocks of a node disagree: it starts nothing until a later report is answered, and aborts nothing", () => {
  const cell = ownerExecutesAndHolds();
  const grantNumber = grantNumberOf(cell, 1);
  loses(cell, "reports", { from: "owner" });
  cell.tell("owner", { type: "clock-jump" });
  expect(stateAt(cell, "owner", 0)).toBe("executing");
  cell.end(onlyRun(cell, 0), "success");
  cell.advance(1_000);
  expect(cell.runs).toHaveLength(1);
  losesNothing(cell);
  ended(cell, { runs: 2, checks: 0 });
  expect(onlyRun(cell, 1).token[1]).toBeGreaterThan(grantNumber);
});
