/** Rules that only several nodes together can show, and that have no row in docs/internals/failure-matrix.md. */
import { expect, test } from "bun:test";
import { parseMetadata } from "../../../src/core/member/partition/metadata.ts";
import { Cell, type CellNode } from "../../support/cell.ts";
import {
  allInSync,
  anotherLeads,
  hangs,
  hangsNoMore,
  isInSync,
  ownerExecutesAndHolds,
  rewritesCommit,
  stage,
  syncedCell,
  untilInSync,
} from "./stage.ts";

function finishes(cell: Cell, limitMs?: number): void {
  cell.drain(limitMs);
  cell.verifyOnce();
}

function produceEverywhere(cell: Cell, count: number): void {
  for (let partition = 0; partition < cell.log.length; partition++) cell.produceMany(partition, count);
}

function aFollower(cell: Cell): CellNode {
  return [...cell.nodes.values()].find((node) => node !== cell.activeLeader())!;
}

function allInGroup(cell: Cell): void {
  cell.until("all are in the group", () => [...cell.nodes.values()].every((node) => node.inGroup));
}

test("R1: a node knows a higher epoch than the leader: the leader resigns, and the next epoch is above both", () => {
  const cell = syncedCell({ partitions: 2, nodes: ["a", "b"] });
  cell.produceMany(0, 10);
  cell.start("c").core.epoch = 50;
  cell.produceMany(1, 10);
  cell.until("a leader above it", () => (cell.activeLeader()?.core.epoch ?? 0) > 50, 30_000);
  finishes(cell);
  expect(cell.epoch).toBeGreaterThan(50);
});

for (const load of [50, 0]) {
  test(`R3: a member stands still and its link stays open (${load > 0 ? "under load" : "no tasks"}): it is evicted, and returns when it wakes`, () => {
    const cell = syncedCell({ partitions: 3 });
    const stopped = aFollower(cell).name;
    produceEverywhere(cell, load);
    cell.advance(100);
    cell.pause(stopped);
    produceEverywhere(cell, load);
    const { inSyncEvictionMs, heartbeatMs } = cell.settings(stopped);
    cell.until("it is evicted", () => !isInSync(cell, stopped), inSyncEvictionMs + 3 * heartbeatMs);
    cell.advance(inSyncEvictionMs);
    expect(isInSync(cell, stopped)).toBe(false);
    cell.resume(stopped);
    untilInSync(cell, stopped);
    finishes(cell);
  });
}

test("R3: an evicted member gets its state again: it joins the in-sync set only when it has all of it", () => {
  const cell = syncedCell();
  cell.produceMany(0, 20);
  cell.drain();
  const away = aFollower(cell);
  cell.cutPeers(away.name);
  cell.until("evicted", () => !isInSync(cell, away.name));
  cell.advance(500);
  cell.latencyMs = (_, __, message) => (message.kind === "state-chunk" && message.last ? 300 : 1);
  cell.healPeers(away.name);
  untilInSync(cell, away.name);
  expect(away.core.replica.appliedEpoch).toBe(cell.epoch);
});

function ownerHoldsMany(): Cell {
  const cell = ownerExecutesAndHolds();
  cell.produceMany(0, 48);
  cell.advance(200);
  cell.produceMany(0, 50);
  return cell;
}

test("R7: another tool moves the offset forward: the cell waits for the task that runs, and takes back the grants that were not started", () => {
  const cell = ownerHoldsMany();
  cell.assignment[0] = "other";
  rewritesCommit(cell, 60, "somebody else's");
  cell.advance(5_000);
  expect(cell.node("other").core.member.state.partitions.get(0)!.assignment.hasLeaderInfo).toBe(false);
  cell.end(cell.runs[0]!, "success");
  cell.drain(10_000);
  expect(cell.runs.filter(({ offset }) => offset < 60)).toHaveLength(1);
  expect(cell.runs.filter(({ offset }) => offset >= 60)).toHaveLength(40);
  expect(cell.node("leader").alarms.join()).toContain("foreign-commit");
});

test("R7: another tool moves the offset forward, and the owner is dead: the cell waits only until the owner counts as gone", () => {
  const cell = ownerHoldsMany();
  cell.crash("owner");
  rewritesCommit(cell, 60, "somebody else's");
  cell.drain(60_000);
  expect(cell.runs.filter(({ offset }) => offset >= 60)).toHaveLength(40);
});

test("R11: a node refuses grants of an epoch with high stamps: it takes the grants of the next epoch, whose stamps are low", () => {
  const cell = stage({ settings: { concurrency: 1 }, spares: ["spare"] });
  (cell.activeLeader()!.core.leader!.state.grants as { grantNumber: number }).grantNumber = 1_000_000;
  hangs(cell);
  cell.produceMany(0, 10);
  cell.until("one runs", () => cell.runs.length === 1);
  cell.advance(200);
  cell.mayLead = (name) => name === "spare";
  cell.crash("leader");
  anotherLeads(cell);
  cell.move(0, "other");
  cell.until("a grant was given back", () => cell.node("other").core.ctx.counters.granted > 0);
  cell.advance(100);
  cell.move(0, "owner");
  cell.until("at the owner again", () => cell.node("owner").core.member.state.partitions.has(0));
  const { counters } = cell.node("owner").core.ctx;
  const staleBefore = counters.staleVerdicts;
  for (const run of cell.runs) if (run.endedAt === Infinity) cell.end(run, "success");
  hangsNoMore(cell);
  finishes(cell, 20_000);
  expect(counters.staleVerdicts - staleBefore).toBeLessThan(50);
});

test("R15: all nodes die, and only the last commit says which tasks are done: duplicates of these tasks are dropped, unchecked", () => {
  const cell = syncedCell({ partitions: 2, nodes: ["a", "b"] });
  hangs(cell, 0);
  for (let i = 0; i < 6; i++) cell.produce(0, `id${i}`);
  cell.until("all but the first ran", () => cell.runs.filter(({ outcome }) => outcome === "success").length === 5);
  cell.advance(500);
  expect(cell.committed[0]).toBe(0);
  for (const name of ["a", "b"]) cell.crash(name);
  cell.advance(1_000);
  hangsNoMore(cell);
  for (let i = 1; i < 6; i++) cell.produce(1, `id${i}`);
  for (const name of ["a", "b"]) cell.start(name);
  finishes(cell);
  expect(cell.checks).toMatchObject([{ partition: 0, offset: 0 }]);
});

test("R15: a partition stands still because its first commit was not this cell's: after an election the tasks of other partitions run", () => {
  const cell = new Cell({ partitions: 2, nodes: ["a", "b", "c", "d"] });
  cell.committed[1] = 5;
  cell.produceMany(1, 10);
  allInSync(cell);
  cell.advance(2_000);
  cell.crash(cell.activeLeader()!.name);
  cell.until("another leads", () => cell.activeLeader() !== null);
  for (let i = 0; i < 5; i++) cell.produce(0, `id${i}`);
  cell.until("partition 0 is done", () => cell.committed[0] === 5, 30_000);
});

test("R16: all members left the group while the coordinator was down, and their links stayed: they join it again", () => {
  const cell = syncedCell({ partitions: 3 });
  allInGroup(cell);
  const { epoch } = cell;
  cell.coordinatorDown = true;
  cell.until("all isolated", () => [...cell.nodes.values()].every((node) => !node.inGroup), 30_000);
  cell.coordinatorDown = false;
  produceEverywhere(cell, 10);
  finishes(cell, 30_000);
  expect(cell.epoch).toBe(epoch);
});

test("R22: all nodes drain under load, at once or one after the other: no commit reserves a task that may have run", () => {
  for (const apartMs of [0, 130, 400]) {
    const cell = syncedCell({ partitions: 3, handlerMs: 300, hasCheck: false, settings: { concurrency: 4 } });
    produceEverywhere(cell, 40);
    cell.until("they work", () => cell.runs.length > 20);
    [...cell.nodes.keys()].forEach((name, i) => cell.after(i * apartMs, () => cell.drainNode(name)));
    cell.until("all have left", () => [...cell.nodes.values()].every((node) => node.stoppedReason !== ""), 10_000);
    for (const node of cell.nodes.values()) expect(node.stoppedReason).toStartWith("drained");
    cell.metadata.forEach((text, p) => expect(parseMetadata(text, cell.committed[p]!)!.mayRun).toEqual([]));
    expect(cell.runs.length).toBeLessThan(120);
    for (const name of cell.nodes.keys()) cell.start(name);
    finishes(cell);
    expect(cell.runs).toHaveLength(120);
  }
});

test("R22: all nodes drain while one handler runs for longer than drainTimeoutMs: its task is committed", () => {
  const cell = syncedCell({ hasCheck: false, settings: { drainTimeoutMs: 5_000 } });
  allInGroup(cell);
  const partition = cell.assignment.findIndex((owner) => owner !== null && owner !== cell.activeLeader()!.name);
  cell.handler = () => ({ ms: 20_000, outcome: "success" });
  cell.produce(partition);
  cell.until("the handler runs", () => cell.runs.length === 1);
  for (const name of cell.nodes.keys()) cell.drainNode(name);
  cell.until("all have left", () => [...cell.nodes.values()].every((node) => node.stoppedReason !== ""), 21_000);
  for (const node of cell.nodes.values()) expect(node.stoppedReason).toStartWith("drained");
  for (const name of cell.nodes.keys()) cell.start(name);
  finishes(cell);
  expect(cell.runs).toHaveLength(1);
});

test("a node with a long backlog makes few claims, and its handlers never wait for one", () => {
  const cell = syncedCell({ handlerMs: 20, settings: { claimBatchMax: 100, concurrency: 10 } });
  cell.produceMany(0, 2_000);
  cell.until("its owner works", () => cell.runs.length > 0);
  const startedAt = cell.now;
  const { counters } = cell.node(cell.runs[0]!.node).core.ctx;
  const claims = new Set<number>();
  cell.until("done", () => {
    claims.add(counters.claimed);
    return cell.committed[0] === 2_000;
  });
  expect(claims.size).toBeLessThan(50);
  // 2,000 tasks on ten handlers take at least 200 rounds of 20 ms.
  expect(cell.now - startedAt).toBeLessThan(1.5 * 200 * 20 + 500);
});

test("V3: one partition of a node has a long backlog: the node's other partition goes on", () => {
  for (const busy of [0, 1]) {
    const cell = syncedCell({ partitions: 2, handlerMs: 10, settings: { claimBatchMax: 100, concurrency: 4 } });
    allInGroup(cell);
    cell.advance(500);
    cell.assignment = ["a", "a"];
    cell.rebalance(true);
    cell.advance(500);
    expect(cell.assignment).toEqual(["a", "a"]);
    cell.produceMany(busy, 4_000);
    cell.until("at work", () => cell.runs.length > 100);
    cell.produceMany(1 - busy, 40);
    cell.advance(3_000);
    expect(cell.committed[1 - busy]).toBe(40);
    expect(cell.committed[busy]).toBeLessThan(3_000);
  }
});
