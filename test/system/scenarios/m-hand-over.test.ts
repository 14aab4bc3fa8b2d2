/** A node gets SIGTERM while it runs a long handler: offset 0 of partition 0, the export. */
import { expect, test } from "bun:test";
import type { Cell } from "../../support/cell.ts";
import {
  ended,
  hangs,
  hangsNoMore,
  isReserved,
  onlyRun,
  ownerExecutes,
  QUARANTINE_MS,
  stage,
  type StageOptions,
  syncedCell,
  untilInSync,
} from "./stage.ts";

const ORDERS = [
  ["owner", "other", "leader"],
  ["owner", "leader", "other"],
  ["leader", "other", "owner"],
  ["other", "owner", "leader"],
] as const;

function handedOver(options: StageOptions = {}): Cell {
  const cell = ownerExecutes({ hasCheck: false, ...options });
  cell.drainNode("owner");
  cell.until("the partition has moved", () => cell.assignment[0] !== "owner", 2_000);
  cell.advance(1_000);
  return cell;
}

function returns(cell: Cell, name = "owner"): number {
  return cell.node(name).logs.filter((line) => line.includes("joining the consumer group to commit")).length;
}

function untilStopped(cell: Cell, name: string, limitMs = 1_000): void {
  cell.until(`${name} has stopped`, () => !cell.node(name).alive, limitMs);
}

/** Waits until all nodes have stopped. Returns the offsets that were committed then, and lets new nodes do the rest. */
function restartAll(cell: Cell): readonly (number | null)[] {
  const names = [...cell.nodes.keys()];
  for (const name of names) untilStopped(cell, name, 60_000);
  const committed = [...cell.committed];
  cell.advance(10_000);
  for (const name of names) cell.start(name);
  cell.drain();
  return committed;
}

for (const who of ["owner", "leader"]) {
  test(`M18: the ${who} drains with a long handler: other nodes run its new tasks, and the long one runs once`, () => {
    const cell = stage({ hasCheck: false });
    cell.move(0, who);
    hangs(cell, 0);
    cell.produce(0);
    cell.until("the export runs", () => cell.runs.length === 1);
    cell.drainNode(who);
    cell.produceMany(0, 50);
    cell.until("the others have run the rest", () => cell.runs.filter(({ effect }) => effect).length === 50, 2_500);
    cell.advance(75_000);
    expect(cell.committed[0]).toBe(0);
    cell.end(onlyRun(cell), "success");
    untilStopped(cell, who);
    expect(cell.node(who).stoppedReason).toBe("drained");
    expect(returns(cell, who)).toBe(0);
    ended(cell, { runs: 51, checks: 0 });
    expect(cell.sideTopicWrites).toEqual([]);
  });
}

test("M18: a node whose drainTimeoutMs leaves no time to come back keeps its partitions while its handler runs", () => {
  const cell = ownerExecutes({ hasCheck: false, settings: { drainTimeoutMs: 1_000 } });
  cell.drainNode("owner");
  cell.advance(5_000);
  expect(cell.assignment[0]).toBe("owner");
  cell.end(onlyRun(cell), "success");
  untilStopped(cell, "owner");
  expect([cell.node("owner").stoppedReason, cell.committed[0]]).toEqual(["drained", 1]);
});

test("M18: the only node stays in the group while its handler runs", () => {
  const cell = syncedCell({ nodes: ["a"], settings: { minInSync: 1 } });
  hangs(cell);
  cell.produce(0);
  cell.until("the export runs", () => cell.runs.length === 1);
  cell.drainNode("a");
  cell.advance(20_000);
  expect(cell.node("a").inGroup).toBe(true);
});

test("M18: the handler fails after the partition has moved: the new owner makes the second attempt", () => {
  const cell = handedOver();
  cell.end(onlyRun(cell), "failure");
  untilStopped(cell, "owner");
  ended(cell, { runs: 2, checks: 0 });
  expect([cell.runs[1]!.attempt, returns(cell)]).toEqual([2, 0]);
});

test("M18: the handler ends unknown after the partition has moved: the new owner asks the check", () => {
  const cell = handedOver({ hasCheck: true });
  cell.end(onlyRun(cell), "unknown", true);
  untilStopped(cell, "owner", 5_000);
  ended(cell, { runs: 1, checks: 1 });
});

test("M18: the handler hangs after the partition has moved: the check waits until the node has stopped", () => {
  const cell = handedOver({ hasCheck: true });
  cell.tell("owner", { type: "handler-hangs", partitionId: 0, offset: 0, runMs: 61_000 });
  untilStopped(cell, "owner", 31_000);
  expect(cell.checks).toEqual([]);
  cell.crash("owner");
  ended(cell, { runs: 2, checks: 1 });
});

test("M18: the node is killed while it is out of the group: only its long task waits, and is checked", () => {
  const cell = handedOver({ hasCheck: true });
  cell.crash("owner", { effect: true });
  const killedAt = cell.now;
  cell.produceMany(0, 5);
  cell.until("the new tasks have run", () => cell.runs.length === 6, 1_000);
  ended(cell, { runs: 6, checks: 1 });
  expect(cell.checks[0]!.at - killedAt).toBeGreaterThanOrEqual(QUARANTINE_MS);
});

test("M18: the new owner reads one read-ahead beyond the long task, and goes on when that task has ended", () => {
  const cell = handedOver({ settings: { uncommittedSpanMax: 100 } });
  cell.produceMany(0, 300);
  cell.advance(10_000);
  expect(cell.runs).toHaveLength(100);
  cell.end(onlyRun(cell), "success");
  ended(cell, { runs: 301, checks: 0 });
});

test("M18: the last attempt fails just when the node leaves the group: the task gets one dead letter", () => {
  const runs = new Set<number>();
  for (let afterMs = 1_495; afterMs < 1_535; afterMs += 2) {
    const cell = ownerExecutes({ hasCheck: false, topic: { attemptsMax: 1 } });
    cell.handler = () => ({ ms: 5, outcome: "failure" });
    cell.drainNode("owner");
    cell.advance(afterMs);
    cell.end(onlyRun(cell), "failure");
    untilStopped(cell, "owner");
    cell.drain();
    runs.add(cell.runs.length);
    expect(cell.sideTopicWrites).toMatchObject([{ kind: "dead" }]);
  }
  expect([...runs]).toEqual([1]); // the failure may have come after the effect, so the new owner only writes the dead letter
});

test("M18: the journal is down when the long task ends: the node stays until the task has its row", () => {
  const cell = handedOver();
  cell.journalDown = true;
  cell.end(onlyRun(cell), "success");
  cell.advance(15_000);
  expect(cell.node("owner").alive).toBe(true);
  cell.journalDown = false;
  untilStopped(cell, "owner", 5_000);
  ended(cell, { runs: 1, checks: 0 });
});

test("M18: a rolling deploy in which every node has a long handler: each task runs once", () => {
  const cell = syncedCell({ partitions: 3, hasCheck: false });
  for (const name of ["a", "b", "c"]) {
    cell.advance(2_000);
    const partition = Math.max(0, cell.assignment.indexOf(name));
    cell.move(partition, name);
    cell.handler = () => ({ ms: 40_000, outcome: "success" });
    const offset = cell.produce(partition);
    cell.until("the export runs", () => cell.runsOf(partition, offset).length === 1);
    hangsNoMore(cell);
    cell.drainNode(name);
    const mail = cell.produce(partition);
    cell.until("the mail has run", () => cell.runsOf(partition, mail).length === 1, 2_500);
    untilStopped(cell, name, 41_000);
    cell.start(name);
    untilInSync(cell, name);
  }
  ended(cell, { runs: 6, checks: 0 });
  expect(cell.sideTopicWrites).toEqual([]);
});

for (const order of ORDERS) {
  for (const gapMs of [0, 5_000]) {
    test(`M19: ${order.join(", ")} drain ${gapMs} ms apart: the long task is committed before the last one stops${gapMs === 0 ? "" : " [long]"}`, () => {
      for (const [id, runsOnMs] of [
        [null, 3_000],
        ["export", 3_000],
        [null, 60_000],
        ["export", 60_000],
      ] as const) {
        const cell = stage({ hasCheck: false });
        hangs(cell, 0);
        cell.produce(0, id);
        cell.produceMany(0, 10);
        cell.advance(1_000);
        for (const name of order) {
          cell.drainNode(name);
          cell.advance(gapMs);
        }
        cell.produce(0);
        cell.advance(runsOnMs);
        cell.end(onlyRun(cell), "success");
        expect({ id, runsOnMs, committed: restartAll(cell) }).toEqual({ id, runsOnMs, committed: [11] });
        ended(cell, { runs: 12, checks: 0 });
        expect(cell.sideTopicWrites).toEqual([]);
      }
    });
  }
}

test("M19: all nodes drain with long handlers that succeed or fail together: nothing is parked", () => {
  for (const outcome of ["success", "failure"] as const) {
    const cell = stage({ partitions: 3, hasCheck: false });
    hangs(cell);
    for (const partition of [0, 1, 2]) cell.produce(partition);
    cell.until("the exports run", () => cell.runs.length === 3);
    hangsNoMore(cell);
    for (const name of cell.nodes.keys()) cell.drainNode(name);
    cell.advance(20_000);
    for (const run of cell.runs) cell.end(run, outcome);
    restartAll(cell);
    expect(cell.sideTopicWrites).toEqual([]);
    ended(cell, { runs: outcome === "success" ? 3 : 6, checks: 0 });
  }
});

test("M19: the leader drains first, then all others, and then its handler fails: the task is not in doubt", () => {
  const cell = stage({ hasCheck: false });
  cell.move(0, "leader");
  hangs(cell);
  cell.produce(0);
  cell.until("the export runs", () => cell.runs.length === 1);
  hangsNoMore(cell);
  cell.drainNode("leader");
  cell.advance(5_000);
  for (const name of ["owner", "other"]) cell.drainNode(name);
  cell.advance(5_000);
  cell.end(onlyRun(cell), "failure");
  restartAll(cell);
  expect(cell.sideTopicWrites).toEqual([]);
  ended(cell, { runs: 2, checks: 0 });
});

test("M19: the new owner drains with a long handler of its own, and commits the former owner's task too", () => {
  const cell = handedOver();
  hangs(cell);
  cell.produce(0);
  cell.until("the second export runs", () => cell.runs.length === 2);
  for (const name of ["other", "leader"]) cell.drainNode(name);
  cell.advance(5_000);
  cell.end(onlyRun(cell, 0), "success");
  cell.advance(10_000);
  cell.end(onlyRun(cell, 1), "success");
  expect(restartAll(cell)).toEqual([2]);
  ended(cell, { runs: 2, checks: 0 });
});

test("M19: the other nodes die: the node joins again and commits its task", () => {
  const cell = handedOver();
  for (const name of ["other", "leader"]) cell.crash(name);
  cell.advance(11_000);
  cell.end(onlyRun(cell), "success");
  untilStopped(cell, "owner", 31_000);
  expect(restartAll(cell)).toEqual([1]);
  ended(cell, { runs: 1, checks: 0 });
  expect(cell.sideTopicWrites).toEqual([]);
});

function twoExports(): Cell {
  const cell = ownerExecutes({ hasCheck: false });
  hangs(cell);
  cell.produce(0);
  cell.until("both run", () => cell.runs.length === 2);
  cell.drainNode("owner");
  cell.advance(5_000);
  return cell;
}

test("M19: one of two long handlers ends, and the new owner waits for the other: the node stays away", () => {
  const cell = twoExports();
  cell.end(onlyRun(cell, 1), "success");
  cell.advance(20_000);
  expect([returns(cell), isReserved(cell, 1)]).toEqual([0, false]);
});

test("M19: one of two long handlers ends, and no other node works: it is committed before the node is killed", () => {
  const cell = twoExports();
  for (const name of ["other", "leader"]) cell.drainNode(name);
  cell.advance(5_000);
  cell.end(onlyRun(cell, 1), "success");
  cell.advance(5_000);
  expect([returns(cell), isReserved(cell, 0), isReserved(cell, 1)]).toEqual([1, true, false]);
});

const LAST_TO_END = ORDERS.flatMap((order) =>
  [30_000, 5_000].flatMap((ms) => [8_000, 300].map((gapMs) => [order, gapMs, ms] as const)),
);

test.each(LAST_TO_END)(
  "M19: all nodes drain, and the handlers of %j end %d ms apart: none is parked (drainTimeoutMs %d)",
  (order, gapMs, drainTimeoutMs) => {
    // With limits per key, a node cannot mark a task as final in a commit unless it has read the task (J6).
    const cell = stage({
      partitions: 3,
      hasCheck: false,
      settings: { drainTimeoutMs },
      topic: { limits: { perKey: { concurrency: 5 } } },
    });
    for (const [partition, name] of order.entries()) cell.move(partition, name);
    hangs(cell);
    for (const partition of [0, 1, 2]) cell.produce(partition);
    cell.until("the exports run", () => cell.runs.length === 3);
    hangsNoMore(cell);
    for (const name of cell.nodes.keys()) cell.drainNode(name);
    for (const partition of [0, 1, 2]) {
      cell.advance(gapMs);
      cell.end(
        cell.runs.find((run) => run.partition === partition)!,
        "success",
      );
    }
    restartAll(cell);
    expect(cell.sideTopicWrites).toEqual([]);
    ended(cell, { runs: 3, checks: 0 });
  },
);
