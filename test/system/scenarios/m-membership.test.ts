/** Section M of docs/internals/failure-matrix.md: nodes join, leave, restart and fall behind. */
import { expect, test } from "bun:test";
import { coreStatus } from "../../../src/node/inspect/read-core-status.ts";
import { Cell, hashOf } from "../../support/cell.ts";
import {
  allInSync,
  anotherLeads,
  counts,
  EFFECT_SETTLE_MS,
  ended,
  entryAt,
  hangs,
  hangsNoMore,
  isInSync,
  LEASE_MS,
  loses,
  losesNothing,
  onlyRun,
  QUARANTINE_MS,
  SESSION_MS,
  slows,
  slowsNothing,
  stage,
  stateAt,
  syncedCell,
  untilInSync,
  untilState,
} from "./stage.ts";

test("M1: the table changes while a new node gets the state: the node joins the in-sync set when it has the changes too", () => {
  const cell = stage({ partitions: 3 });
  for (let p = 0; p < 3; p++) cell.produceMany(p, 100);
  cell.until("the leader knows some tasks", () => cell.runs.length > 150);
  cell.handler = () => ({ ms: 200, outcome: "success" });
  const late = slows(cell, 400, "state", { from: "leader", to: "joiner" });
  cell.start("joiner");
  cell.until("its state is on its way", () => late.count > 0);
  const seqOfState = cell.node("leader").core.leader!.state.replication.seq;
  while (!isInSync(cell, "joiner")) {
    for (let p = 0; p < 3; p++) cell.produceMany(p, 3);
    cell.advance(20);
    expect(cell.now).toBeLessThan(60_000);
  }
  const { replica } = cell.node("joiner").core;
  expect(replica.appliedSeq).toBeGreaterThan(seqOfState);
  ended(cell, { checks: 0 });
  cell.advance(1_000);
  const leader = cell.node("leader").core.replica;
  expect([replica.appliedEpoch, replica.appliedSeq]).toEqual([leader.appliedEpoch, leader.appliedSeq]);
  expect(replica.watermarkRows()).toEqual(leader.watermarkRows());
  expect(replica.table.entries).toBe(leader.table.entries);
  expect(replica.ids.readTo).toBe(leader.ids.readTo);
});

test("M2: a new node without state wins the election: it takes the state of the last set before it answers claims", () => {
  const cell = stage();
  cell.produceMany(0, 20);
  cell.drain();
  hangs(cell);
  cell.produce(0);
  untilState(cell, "owner", "executing", 20);
  hangsNoMore(cell);
  loses(cell, "state", { to: "empty" });
  cell.start("empty");
  cell.advance(500);
  expect(isInSync(cell, "empty")).toBe(false);
  expect(entryAt(cell, "empty", 20)).toBe("none");

  cell.mayLead = (name) => name === "empty";
  cell.crash("leader");
  losesNothing(cell);
  const diedAt = cell.now;
  anotherLeads(cell);
  expect(cell.now - diedAt).toBeGreaterThan(SESSION_MS + LEASE_MS);
  expect(entryAt(cell, "empty", 20)).toMatch(/(granted to|executing at) owner/);
  expect(cell.node("empty").core.replica.watermarkRows()).toMatchObject([{ partitionId: 0, from: 0, watermark: 20 }]);
  cell.end(onlyRun(cell, 20), "success");
  ended(cell, { runs: 21, checks: 0 });
});

test("M3: a node restarts at once under its name, without its state: grants wait until its new incarnation is in sync", () => {
  const cell = stage();
  const before = cell.node("other").incarnation;
  loses(cell, "state", { to: "other" });
  cell.crash("other");
  cell.start("other");
  const verdicts = counts(cell, "verdicts");
  cell.produce(0);
  cell.until("the leader has decided", () => entryAt(cell, "owner") === "granted to owner");
  expect(cell.inSync.incarnations).toContain(before);
  expect(isInSync(cell, "other")).toBe(false);
  expect(verdicts.count).toBe(0);
  losesNothing(cell);
  cell.dropLinks("other");
  untilInSync(cell, "other");
  expect(cell.inSync.incarnations).not.toContain(before);
  expect(cell.node("other").core.replica.appliedEpoch).toBe(1);
  expect(cell.node("other").core.replica.appliedSeq).toBeGreaterThanOrEqual(1);
  ended(cell, { runs: 1, checks: 0 });
});

test("M3: a node restarts at once, and the leader dies before the node has its state: the next leader takes the others' state", () => {
  const cell = stage();
  loses(cell, "state", { to: "other" });
  cell.crash("other");
  cell.start("other");
  cell.produce(0);
  cell.until("the leader has decided", () => entryAt(cell, "owner") === "granted to owner");
  losesNothing(cell);
  cell.crash("leader");
  expect(entryAt(cell, anotherLeads(cell))).toBe("granted to owner");
  ended(cell, { runs: 1, checks: 0 });
});

/**
 * Offset 0 is committed, and offset 1 runs. Offsets 2 and 3 are executed, but only offset 2 is in the stored commit.
 */
function untilDisaster(cell: Cell): void {
  cell.produce(0);
  cell.drain();
  hangs(cell, 1, 3);
  cell.produceMany(0, 3);
  untilState(cell, "owner", "executed", 2);
  cell.advance(500);
  cell.commitOutcome = () => "lost";
  cell.end(onlyRun(cell, 3), "success");
  untilState(cell, "owner", "executed", 3);
  expect(cell.committed[0]).toBe(1);
  hangsNoMore(cell);
}

function startsUnclean(cell: Cell): number {
  cell.commitOutcome = () => "committed";
  cell.produce(0);
  cell.until("somebody leads", () => cell.activeLeader() !== null);
  const ledAt = cell.now;
  ended(cell, { runs: 6, checks: 3 });
  // Offset 4 came during the outage, and the pre-reservation of the last commit covers it.
  expect(new Set(cell.checks.map((check) => check.offset))).toEqual(new Set([1, 3, 4]));
  return ledAt;
}

test("M5: all nodes die: tasks that the last commit reserves are checked, and tasks that it marks as done are not", () => {
  const cell = stage();
  untilDisaster(cell);
  for (const name of ["leader", "owner", "other"]) cell.crash(name);
  for (const name of ["leader", "owner", "other"]) cell.start(name);
  const ledAt = startsUnclean(cell);
  for (const { at } of cell.checks) expect(at - ledAt).toBeGreaterThanOrEqual(QUARANTINE_MS + EFFECT_SETTLE_MS);
  expect(cell.runsOf(0, 1)).toHaveLength(2);
});

function twoAreLeft(): Cell {
  const cell = stage();
  cell.cutPeers("other");
  cell.until("two are left", () => cell.inSync.incarnations.length === 2);
  untilDisaster(cell);
  cell.crash("leader");
  return cell;
}

test("M4: all members of the in-sync set die, and a node outside it lives: the cell starts as if all had died", () => {
  const cell = twoAreLeft();
  cell.crash("owner");
  cell.healPeers("other");
  cell.start("fresh");
  startsUnclean(cell);
});

test("M4: the last member of the in-sync set lives and cannot be reached: the others wait for it, and nothing is lost", () => {
  const cell = twoAreLeft();
  cell.cutPeers("owner");
  cell.healPeers("other");
  cell.start("fresh");
  cell.commitOutcome = () => "committed";
  cell.advance(12_000);
  expect(cell.activeLeader()).toBeNull();
  cell.healPeers("owner");
  cell.produce(0);
  cell.until("somebody leads", () => cell.activeLeader() !== null);
  cell.end(onlyRun(cell, 1), "success");
  ended(cell, { runs: 5, checks: 0 });
});

test("M6: all nodes are replaced under load, one after the other: nothing is checked", () => {
  const cell = stage({ partitions: 3, handlerMs: 30 });
  const load = (ms: number) => {
    for (const end = cell.now + ms; cell.now < end; cell.advance(50))
      for (let partition = 0; partition < 3; partition++) cell.produce(partition);
  };
  for (const name of ["owner", "leader", "other"]) {
    load(500);
    const leaver = cell.node(name);
    cell.drainNode(name);
    for (let i = 0; i < 200 && leaver.stoppedReason === ""; i++) load(100);
    expect(leaver.stoppedReason).toBe("drained");
    cell.start(name);
    for (let i = 0; i < 200 && !isInSync(cell, name); i++) load(100);
    expect(cell.inSync.incarnations).toHaveLength(3);
  }
  ended(cell, { checks: 0 });
  expect(cell.runs.length).toBe(cell.log.reduce((sum, records) => sum + records.length, 0));
});

const filter = { remember: 400, generations: 5, capacityPerGeneration: 125, falsePositiveRate: 1e-6, seed: 7 };

function remembers(cell: Cell, id: string): boolean {
  return cell.node("leader").core.replica.ids.has(...hashOf(`t:${id}`));
}

function finishesMany(cell: Cell, from: number, to: number): void {
  for (let i = from; i < to; i++) {
    cell.produce(0, `other-${i}`);
    if (i % 50 === 49) cell.advance(100);
  }
}

test("M7: the cell forgets the id of a task that still runs: the table knows it, and its duplicate waits", () => {
  const cell = stage({ partitions: 2, settings: { filter } });
  hangs(cell, 0);
  cell.produce(0, "payment-7");
  untilState(cell, "owner", "executing");
  finishesMany(cell, 0, 700);
  cell.until("forgotten", () => !remembers(cell, "payment-7"));
  cell.produceGap(1, 1); // the duplicate must not get offset 0, whose runs hang
  cell.produce(1, "payment-7");
  untilState(cell, "other", "doubtful", 1, 1);
  cell.advance(5_000);
  expect(stateAt(cell, "other", 1, 1)).toBe("doubtful");
  hangsNoMore(cell);
  cell.end(onlyRun(cell), "success");
  ended(cell, { runs: 701, checks: 0 });
});

test("M11: a task was finished longer ago than the cell remembers: only this task runs again when its id comes again", () => {
  const cell = stage({ settings: { filter } });
  cell.produce(0, "payment-7");
  finishesMany(cell, 0, 1_000);
  cell.drain();
  const { filterFalsePositiveRate } = coreStatus(cell.node("leader").core, cell.now);
  expect(filterFalsePositiveRate).toBeLessThan(10 * filter.falsePositiveRate);
  expect(remembers(cell, "payment-7")).toBe(false);
  cell.produce(0, "payment-7");
  finishesMany(cell, 1_000 - filter.remember, 1_000);
  cell.drain();
  expect(cell.runs.slice(1_001).map(({ taskId }) => taskId)).toEqual(["payment-7"]);
  expect(cell.checks).toHaveLength(0);
});

interface Lag {
  readonly what: string;
  readonly begin: (cell: Cell) => void;
  readonly end: (cell: Cell) => void;
}

const reconnects = (cell: Cell): void => {
  slowsNothing(cell);
  cell.dropLinks("other");
};
const LAGS: readonly Lag[] = [
  {
    what: "acknowledges too slowly",
    begin: (cell) => {
      slows(cell, 8_000, "reports", { from: "other", to: "leader" });
      cell.advance(1_000);
    },
    end: reconnects,
  },
  {
    what: "gets the leader's decisions too slowly",
    begin: (cell) => void slows(cell, 20_000, "deltas", { from: "leader", to: "other" }),
    end: reconnects,
  },
  { what: "stands still", begin: (cell) => cell.pause("other"), end: (cell) => cell.resume("other") },
];

for (const { what, begin, end } of LAGS) {
  test(`M10: a node ${what}: grants wait for it until it is out of the in-sync set, and later it comes back`, () => {
    const cell = stage();
    begin(cell);
    const producedAt = cell.now;
    cell.produce(0);
    cell.advance(1_500);
    expect(cell.inSync.incarnations).toHaveLength(3);
    expect(stateAt(cell, "owner")).toBe("asked");
    untilState(cell, "owner", "executed");
    expect(isInSync(cell, "other")).toBe(false);
    expect(cell.now - producedAt).toBeLessThan(4_500);

    end(cell);
    allInSync(cell);
    ended(cell, { runs: 1, checks: 0 });
  });
}

for (const who of ["a member", "the leader"]) {
  test(`M12, M13: ${who} drains under load: the others go on at once, and nothing is checked`, () => {
    const cell = syncedCell({ partitions: 3, handlerMs: 50 });
    for (let p = 0; p < 3; p++) cell.produceMany(p, 1_000);
    cell.advance(300);
    const leads = who === "the leader";
    const leaver = [...cell.nodes.values()].find((node) => (node === cell.activeLeader()) === leads)!;
    cell.drainNode(leaver.name);
    cell.until("it has left", () => leaver.stoppedReason !== "", 10_000);
    expect(leaver.stoppedReason).toBe("drained");
    expect(isInSync(cell, leaver.name)).toBe(false);
    cell.drain(20_000);
    cell.verifyOnce();
    expect(cell.checks).toHaveLength(0);
  });
}

test("M15: the network splits evenly, and both halves reach the coordinator: only the leader's half goes on", () => {
  const cell = stage({ spares: ["spare"], partitions: 4 });
  const here = ["leader", "owner"];
  cell.isSplit = (a, b) => here.includes(a) !== here.includes(b);
  cell.dropLinks("other");
  cell.dropLinks("spare");
  const splitAt = cell.now;
  cell.until("the others are out of the set", () => cell.inSync.incarnations.length === 2, 10_000);
  cell.advance(3_000);
  const before = cell.runs.length;
  for (let partition = 0; partition < 4; partition++) cell.produceMany(partition, 10);
  cell.until("the others are out of the group", () => cell.assignment.every((name) => here.includes(name!)), 30_000);
  expect(cell.now - splitAt).toBeGreaterThan(15_000);
  cell.drain();
  expect(cell.runs.slice(before).every((run) => here.includes(run.node))).toBe(true);
  expect(cell.epoch).toBe(1);

  cell.isSplit = () => false;
  allInSync(cell);
  ended(cell, { runs: 40, checks: 0 });
});

test("M16: a cell of one node (min-in-sync 1) crashes: each restart is as if all nodes had died", () => {
  const cell = new Cell({ nodes: ["solo"], settings: { minInSync: 1 } });
  cell.produceMany(0, 10);
  cell.drain();
  hangs(cell);
  cell.produce(0);
  untilState(cell, "solo", "executing", 10);
  hangsNoMore(cell);
  for (let restart = 1; restart <= 2; restart++) {
    const before = cell.node("solo").incarnation;
    cell.crash("solo");
    cell.start("solo");
    cell.tell("solo", { type: "death-proven", incarnation: before });
    cell.produce(0);
    const startedAt = cell.now;
    cell.drain();
    expect(cell.checks.length).toBeGreaterThan(0);
    expect(cell.checks[0]!.at).toBeGreaterThanOrEqual(EFFECT_SETTLE_MS);
    expect(cell.now - startedAt).toBeLessThan(15_000);
  }
  ended(cell, { runs: 14, checks: 3 }); // the task that ran, and one in the pre-reservation at each restart
});

test("M16: one node is alone in a cell with min-in-sync 2: it runs nothing, and says what it waits for", () => {
  const cell = new Cell({ nodes: ["solo"] });
  cell.produce(0);
  cell.advance(30_000);
  expect(cell.activeLeader()).toBeNull();
  expect(cell.node("solo").core.waitingFor).toContain("1 more node (min-in-sync 2)");
  expect(cell.runs).toHaveLength(0);
  cell.start("second");
  ended(cell, { runs: 1, checks: 0 });
});

for (const [dead, survivor] of [
  ["owner", "leader"],
  ["leader", "owner"],
] as const) {
  test(`M17: one of two nodes dies (${dead}): the other runs nothing until there are two again, and nothing is lost`, () => {
    const cell = stage({ nodes: ["owner", "leader"], partitions: 2 });
    cell.crash(dead);
    cell.produceMany(0, 3);
    cell.produceMany(1, 3);
    cell.advance(30_000);
    expect(cell.inSync.incarnations).toHaveLength(2);
    expect(cell.runs).toHaveLength(0);
    expect(cell.node(survivor).core.waitingFor).toContain("1 more node");
    cell.start(dead);
    ended(cell, { runs: 6, checks: 0 });
  });
}
