/** Section E of docs/internals/failure-matrix.md: partitions move, commits fail, nodes lose the log or each other. */
import { expect, test } from "bun:test";
import type { DeliveredBatch } from "../../../src/core/protocol/events.ts";
import {
  anotherLeads,
  EFFECT_SETTLE_MS,
  ended,
  entryAt,
  GROUP_SESSION_MS,
  grantedNotStarted,
  hangs,
  hangsNoMore,
  isInSync,
  LEASE_MS,
  loses,
  losesNothing,
  onlyRun,
  otherWaitsForOwner,
  ownerCommits,
  ownerExecutes,
  ownerHoldsUnasked,
  QUARANTINE_MS,
  SESSION_MS,
  slows,
  stage,
  stateAt,
  untilState,
  watermarkAt,
} from "./stage.ts";

test("E1: the partition moves before the owner asked for a task: the next owner runs it", () => {
  const cell = ownerHoldsUnasked();
  cell.move(0, "other");
  ended(cell, { runs: 1, checks: 0 });
  expect(onlyRun(cell).node).toBe("other");
});

test("E1: the partition moves while a grant is on its way to the owner: the owner ignores the grant and gives it back", () => {
  const cell = stage();
  const late = slows(cell, 300, "verdicts", { from: "leader", to: "owner" });
  cell.produce(0);
  cell.until("the grant is on its way", () => late.count > 0);
  cell.move(0, "other");
  cell.until("moved", () => stateAt(cell, "owner") === "absent");
  expect(entryAt(cell, "leader")).toBe("granted to owner");
  ended(cell, { runs: 1, checks: 0 });
  expect(onlyRun(cell).node).toBe("other");
  cell.advance(500);
  expect(cell.node("owner").core.ctx.counters.staleVerdicts).toBe(1);
});

test("E1: the partition moves while the owner doubts a task: the owner forgets the doubt, and the next owner asks", () => {
  const cell = stage({ partitions: 2 });
  const elsewhere = cell.assignment[1]!;
  hangs(cell);
  cell.produce(1, "payment-7");
  untilState(cell, elsewhere, "executing", 0, 1);
  cell.produce(0, "payment-7");
  untilState(cell, "owner", "doubtful");
  cell.move(0, "leader");
  untilState(cell, "leader", "doubtful");
  expect(stateAt(cell, "owner")).toBe("absent");
  cell.end(cell.runs[0]!, "success");
  ended(cell, { runs: 1, checks: 0 });
});

test("E2: the partition moves before the owner started a granted task: the owner gives it back, and the next owner runs it, unchecked", () => {
  const cell = grantedNotStarted({ hasCheck: false, onUnknown: "drop" });
  expect(entryAt(cell, "leader")).toBe("granted to owner");
  cell.move(0, "other");
  cell.until("the next owner runs it", () => cell.runsOf(0, 0).length === 1);
  expect(onlyRun(cell).node).toBe("other");
  cell.end(cell.runs[0]!, "success");
  ended(cell, { runs: 2, checks: 0 });
});

test("E3: the partition moves while the owner runs a task: the next owner waits, and drops the task when it is done", () => {
  const cell = otherWaitsForOwner();
  cell.advance(30_000); // longer than a quarantine
  expect(stateAt(cell, "other")).toBe("doubtful");
  expect(stateAt(cell, "owner")).toBe("executing");
  cell.end(onlyRun(cell), "success");
  const endedAt = cell.now;
  ended(cell, { runs: 1, checks: 0 });
  expect(cell.now - endedAt).toBeLessThan(1_000);
  expect(cell.settled()).toMatchObject({ waitedForHolder: 1 });
});

test("E3, F3: the old owner dies while the next one waits for its task: the next owner checks the task after the quarantine", () => {
  const cell = otherWaitsForOwner();
  cell.advance(30_000);
  cell.crash("owner");
  const crashedAt = cell.now;
  ended(cell, { runs: 2, checks: 1 });
  expect(cell.checks[0]!.at - crashedAt).toBeGreaterThanOrEqual(QUARANTINE_MS + EFFECT_SETTLE_MS - 1_000);
  expect(cell.runs[1]!.node).toBe("other");
});

for (const source of ["its last commit", "the leader"]) {
  test(`E4: the partition moves while tasks 0-8 run and 9-19 are done: the next owner learns from ${source} which tasks are done`, () => {
    const cell = stage();
    hangs(cell, 0, 1, 2, 3, 4, 5, 6, 7, 8);
    if (source === "the leader") {
      cell.commitOutcome = (node) => (node === "owner" && cell.runs.length === 20 ? "lost" : "committed");
    }
    cell.produceMany(0, 20);
    cell.until("the leader knows the last one", () => entryAt(cell, "leader", 19) === "executed");
    expect(cell.committed[0]).toBe(0);
    hangsNoMore(cell);
    cell.move(0, "other");
    cell.advance(5_000);
    expect(cell.settled()).toMatchObject({ attestedExecuted: 11 });
    expect(cell.runs).toHaveLength(20);
    for (const run of cell.runs) if (run.endedAt === Infinity) cell.end(run, "success");
    ended(cell, { runs: 20, checks: 0 });
  });
}

test("E5: Kafka refuses a commit (ILLEGAL_GENERATION): the owner reports its tasks to the leader, and commits no more in this group generation", () => {
  const cell = stage();
  ownerCommits(cell, "refused");
  cell.produce(0);
  const { counters } = cell.node("owner").core.ctx;
  cell.until("refused", () => counters.commitsRefused === 1);
  const { commits } = counters;
  cell.produce(0);
  cell.advance(2_000);
  expect(counters.commits).toBe(commits);
  expect(entryAt(cell, "other")).toBe("executed");
  cell.move(0, "other");
  ended(cell, { runs: 2, checks: 0 });
  expect(cell.settled()).toMatchObject({ attestedExecuted: 1 });
});

test("E10: Kafka refuses a commit (REBALANCE_IN_PROGRESS): the owner commits again when it has joined the group again", () => {
  const cell = stage();
  ownerCommits(cell, "refused");
  cell.produce(0);
  cell.until("refused", () => cell.node("owner").core.ctx.counters.commitsRefused === 1);
  cell.commitOutcome = () => "committed";
  expect(cell.committed[0]).toBe(0);
  cell.move(0, "owner");
  ended(cell, { runs: 1, checks: 0 });
  expect(cell.settled()).toMatchObject({ attestedExecuted: 0 });
});

for (const truth of ["unknown", "lost"] as const) {
  test(`E6: a commit times out (Kafka ${truth === "lost" ? "did not get" : "has"} it): the owner commits again, and nothing else happens`, () => {
    const cell = stage();
    let failures = 2;
    cell.commitOutcome = (node) => (node === "owner" && cell.runs.length > 0 && failures-- > 0 ? truth : "committed");
    cell.produceMany(0, 3);
    const { counters } = cell.node("owner").core.ctx;
    cell.until("two have timed out", () => counters.commitsUnknown === 2);
    expect(cell.committed[0]).toBe(truth === "lost" ? 0 : 3);
    expect(watermarkAt(cell, "leader")).toBe(0);
    cell.until("the leader knows", () => watermarkAt(cell, "leader") === 3, 1_000);
    ended(cell, { runs: 3, checks: 0 });
    expect(counters.commitsRefused).toBe(0);
  });
}

test("E7: Kafka would take commits of a node that lost the partition: the node makes none", () => {
  const cell = stage();
  hangs(cell, 0, 1);
  cell.produceMany(0, 3);
  untilState(cell, "owner", "executed", 2);
  hangsNoMore(cell);
  cell.takesStaleCommits = true;
  cell.move(0, "other");
  untilState(cell, "other", "doubtful");
  const { counters } = cell.node("owner").core.ctx;
  const { commits } = counters;
  let position = cell.committed[0]!;
  for (const run of cell.runs) {
    if (run.endedAt === Infinity) cell.end(run, "success");
    cell.advance(300);
    expect(cell.committed[0]!).toBeGreaterThanOrEqual(position);
    position = cell.committed[0]!;
  }
  expect(counters.commits).toBe(commits);
  ended(cell, { runs: 3, checks: 0 });
});

test("E11: a commit fails for good: the partition stops with an alarm, and its owner does not try forever", () => {
  const cell = stage();
  ownerCommits(cell, "fatal");
  cell.produce(0);
  const { alarms, core } = cell.node("owner");
  cell.until("stopped", () => alarms.length > 0);
  expect(alarms).toEqual([expect.stringContaining("commit-fatal")]);
  const { commits } = core.ctx.counters;
  cell.produceMany(0, 5);
  cell.advance(5_000);
  expect(core.ctx.counters.commits).toBe(commits);
  expect(cell.runs).toHaveLength(1);
});

test("E12: a commit failed, the leader died, and the partition moved: the next owner waits until the old one has reported its task", () => {
  const cell = stage({ spares: ["spare"] });
  ownerCommits(cell, "lost");
  loses(cell, "outcomes", { from: "owner" });
  cell.produce(0);
  untilState(cell, "owner", "executed");
  expect(entryAt(cell, "leader")).toBe("granted to owner");
  cell.mayLead = (name) => name === "spare";
  cell.crash("leader");
  cell.cutPeers("owner");
  losesNothing(cell);
  anotherLeads(cell);
  const ledAt = cell.now;
  cell.move(0, "other");
  untilState(cell, "other", "doubtful");
  cell.advance(3_000);
  expect(entryAt(cell, "spare")).toBe("granted to owner");
  expect(stateAt(cell, "other")).toBe("doubtful");

  cell.healPeers("owner");
  ended(cell, { runs: 1, checks: 0 });
  expect(cell.now - ledAt).toBeLessThan(QUARANTINE_MS);
});

test("E13: a node does not hear that its partition moved: the leader refuses its claims", () => {
  const cell = stage();
  cell.takesStaleCommits = true;
  cell.node("owner").deaf = true;
  cell.move(0, "other");
  cell.until(
    "the new owner has it",
    () => cell.node("other").core.member.state.partitions.get(0)?.assignment.anchored === true,
  );
  expect(cell.node("owner").ownerships.has(0)).toBe(true);
  slows(cell, 200, "reports", { from: "other" }); // so that the old owner's claims arrive first
  cell.produceMany(0, 5);
  untilState(cell, "owner", "doubtful", 4);
  ended(cell, { runs: 5, checks: 0 });
  expect(cell.runs.every((run) => run.node === "other")).toBe(true);
  expect(cell.node("owner").core.ctx.counters).toMatchObject({ claimed: 5, granted: 0 });
});

test("E13: a node does not hear that its partition moved while it runs a task: Kafka refuses its commit, and the new owner drops the task", () => {
  const cell = stage();
  cell.handler = () => ({ ms: 2_000, outcome: "success" });
  cell.produce(0);
  untilState(cell, "owner", "executing");
  cell.node("owner").deaf = true;
  cell.move(0, "other");
  untilState(cell, "other", "doubtful");
  cell.until("the old owner tried to commit", () => cell.node("owner").core.ctx.counters.commitsRefused > 0);
  ended(cell, { runs: 1, checks: 0 });
  expect(onlyRun(cell).node).toBe("owner");
});

test("E14: Kafka delivers a task again to the node that runs it: the node starts no second run and checks nothing", () => {
  const cell = ownerExecutes();
  const { state } = cell.node("owner").core.member;
  const { ownership } = state.group;
  cell.move(0, "owner");
  cell.advance(2_000);
  expect(state.group.ownership).toBe(ownership + 1);
  expect(state.partitions.get(0)!.stateOf(0)).toBeGreaterThan(0);
  expect(stateAt(cell, "owner")).toBe("executing");
  cell.end(onlyRun(cell), "success");
  ended(cell, { runs: 1, checks: 0 });
});

test("E20: partitions move faster than a task takes: every task runs once", () => {
  const cell = stage({ partitions: 3 });
  cell.handler = () => ({ ms: 3_000, outcome: "success" });
  for (let partition = 0; partition < 3; partition++) cell.produceMany(partition, 5);
  cell.until("they run", () => cell.runs.length === 15);
  const names = ["owner", "other", "leader"];
  for (let round = 0; round < 20; round++) {
    cell.move(round % 3, names[(round + Math.floor(round / 3)) % 3]!);
    cell.advance(150);
  }
  ended(cell, { runs: 15, checks: 0 });
});

test("E21: a node loses the task log and keeps the other nodes: it cannot commit, and reports its task to the leader", () => {
  const cell = ownerExecutes();
  cell.node("owner").deaf = true;
  ownerCommits(cell, "lost");
  cell.rebalanceWithout("owner");
  untilState(cell, "other", "doubtful");
  cell.end(onlyRun(cell), "success");
  cell.until("the leader knows", () => entryAt(cell, "leader") === "executed");
  ended(cell, { runs: 1, checks: 0 });
});

test("E22: a node loses the other nodes and keeps the task log: it leaves the group, and others run the tasks of its partitions", () => {
  const cell = stage();
  cell.cutPeers("owner");
  const cutAt = cell.now;
  cell.advance(LEASE_MS);
  cell.produceMany(0, 5);
  cell.until("it left", () => cell.node("owner").core.role === "isolated", 30_000);
  expect(cell.now - cutAt).toBeGreaterThan(15_000);
  expect(stateAt(cell, "owner")).toBe("absent");
  ended(cell, { runs: 5, checks: 0 });
  expect(cell.runs.every((run) => run.node === "other")).toBe(true);
});

test("E23: a node stands still past its sessions while its handler runs: it is evicted, and its run counts", () => {
  const cell = stage();
  cell.handler = () => ({ ms: 12_000, outcome: "success" });
  cell.produce(0);
  untilState(cell, "owner", "executing");
  cell.pause("owner");
  cell.advance(SESSION_MS + 100);
  expect(isInSync(cell, "owner")).toBe(false);
  cell.advance(GROUP_SESSION_MS - SESSION_MS);
  cell.rebalanceWithout("owner");
  untilState(cell, "other", "doubtful");
  cell.resume("owner");
  cell.advance(1_000);
  expect(stateAt(cell, "owner")).toBe("executing");
  expect(stateAt(cell, "other")).toBe("doubtful");
  ended(cell, { runs: 1, checks: 0 });
  expect(onlyRun(cell).node).toBe("owner");
});

test("E24: records of an earlier ownership, or of another position, arrive: the node discards them", () => {
  const cell = stage();
  const partition = () => cell.node("owner").core.member.state.partitions.get(0)!;
  const stale: DeliveredBatch = {
    partitionId: 0,
    ownership: partition().ownership,
    fetchedFrom: 0,
    nextPosition: 2,
    offsets: Float64Array.of(0, 1),
    hashes: Uint32Array.of(1, 2, 3, 4),
    ids: null,
    payloads: null,
    logEpoch: 0,
    logEnd: 2,
  };
  cell.move(0, "owner");
  cell.advance(100);
  const { ownership } = partition();
  expect(ownership).toBe(stale.ownership + 1);
  const { counters } = cell.node("owner").core.ctx;
  cell.tell("owner", { type: "delivered", batch: stale });
  expect(counters.discardedBatches).toBe(1);
  expect(partition().fetchPosition).toBe(0);
  const gap = { ...stale, ownership, fetchedFrom: 1, offsets: Float64Array.of(1) };
  cell.tell("owner", { type: "delivered", batch: gap });
  expect(counters.discardedBatches).toBe(2);
  cell.produceMany(0, 4);
  ended(cell, { runs: 4, checks: 0 });
});

test("E25: the first task of a partition waits for a quarantine: the tasks behind it run, and only the commit waits", () => {
  const cell = ownerExecutes();
  cell.crash("owner");
  cell.until("moved", () => cell.assignment[0] === "other");
  cell.produceMany(0, 50);
  cell.advance(1_000);
  expect(stateAt(cell, "other", 0)).toBe("doubtful");
  expect(cell.runs.filter((run) => run.node === "other" && run.outcome === "success")).toHaveLength(50);
  expect(cell.committed[0]).toBe(0);
  ended(cell, { runs: 52, checks: 1 });
});
