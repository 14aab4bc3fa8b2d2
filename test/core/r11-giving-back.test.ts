/** R11: a holder that may not ask for a task again gives it back, so that another record with its id can go on. */
import { expect, test } from "bun:test";
import { LIMITS } from "../../src/core/protocol/settings.ts";
import { topicWaits } from "../../src/node/inspect/task-waits.ts";
import { Cell, type CellOptions } from "../support/cell.ts";
import { BusyNode, endsOf } from "./scheduler/busy-node.ts";

const SLOW_RETRIES = { order: "key", retryDelaysMs: [20_000] } as const;

/** The owner of partition 0 never leads. */
function ownedByMember(options: CellOptions) {
  const cell = new Cell(options);
  cell.until("a leader", () => cell.activeLeader() !== null && cell.assignment[0] !== null);
  cell.advance(2_000);
  const owner = ["a", "b", "c"].find((name) => name !== cell.leaderName())!;
  cell.mayLead = (name) => name !== owner;
  cell.move(0, owner);
  cell.advance(1_000);
  return { cell, owner };
}

function expectAllDone(cell: Cell): void {
  cell.until("all is committed", () => cell.committed[0] === cell.log[0]!.length, 120_000);
  cell.verifyOnce();
}

test("R26: a task that gave its grant back while it waited for its key refuses again if its answer was lost with the connection", () => {
  const { cell, owner } = ownedByMember({ topic: { order: "key" } });
  let wasLost = false;
  cell.dropMessage = (_from, _to, message) => {
    if (wasLost || message.kind !== "answer") return false;
    wasLost = message.items.some(({ offset, status }) => offset === 2 && status === "refused");
    if (wasLost) cell.after(0, () => cell.dropLinks(owner));
    return wasLost;
  };
  cell.handler = ({ offset }) => ({ ms: offset === 0 ? 2_000 : 5, outcome: "success" });
  for (const id of ["w", "x", "x"]) cell.produce(0, id, 1, 7);
  expectAllDone(cell);
  expect(wasLost).toBe(true);
});

test("R26: after an election, a task that holds its key does not wait for ever for a later one without a key", () => {
  const { cell } = ownedByMember({ topic: SLOW_RETRIES, settings: { claimBatchMax: 2, concurrency: 2 } });
  cell.handler = ({ offset, attempt }) => ({
    ms: offset === 0 ? 8_000 : 5,
    outcome: offset === 6 && attempt === 1 ? "failure" : "success",
  });
  cell.produce(0, "w", 1, 7);
  cell.advance(200);
  for (const id of ["x", "p", "q", "r", "s"]) cell.produce(0, id, 1, 7);
  cell.produce(0, "x", 1, 0);
  cell.advance(2_000);
  cell.expireSession(cell.leaderName()!);
  expectAllDone(cell);
});

test("R11: after a rebalance, tried tasks that are not read again give their ids to doubts that pause the fetch [long]", () => {
  const { cell, owner } = ownedByMember({ topic: SLOW_RETRIES, settings: { doubtfulMax: 2 } });
  const far = 6_003;
  cell.handler = ({ offset, attempt }) => ({
    ms: offset < 2 && attempt === 1 && cell.now < 8_000 ? 8_000 : 5,
    outcome: offset >= far && attempt === 1 ? "failure" : "success",
  });
  ["v", "w", "x", "y"].forEach((id, i) => cell.produce(0, id, 1, 1 + (i % 2)));
  while (cell.log[0]!.length < far) cell.produce(0, null, 1, 1);
  cell.produce(0, "x", 1, 3);
  cell.produce(0, "y", 1, 4);
  cell.advance(3_000);
  expect(cell.runs.filter(({ offset }) => offset >= far)).toHaveLength(2);
  cell.move(0, owner);
  expectAllDone(cell);
});

function holderOf(cell: Cell, offset: number): string {
  return cell.activeLeader()!.core.replica.table.partition(0).holderOf(offset);
}

test.each(["failure", "threw"] as const)(
  "R11: after %s, a task gives its grant back, and keeps its attempts, its due time and its doubt",
  (outcome) => {
    const { cell } = ownedByMember({ topic: { order: "key", retryDelaysMs: [16_000] } });
    cell.handler = ({ attempt }) => ({ ms: 5, outcome: attempt === 1 ? outcome : "success" });
    cell.produce(0, "x", 1, 7);
    cell.advance(7_000);
    expect([holderOf(cell, 0), cell.runs.length, cell.checks.length]).toEqual(["", 1, 0]);
    expectAllDone(cell);
    expect([cell.runs.map(({ attempt }) => attempt), cell.checks.length]).toEqual([
      [1, 2],
      outcome === "threw" ? 1 : 0,
    ]);
  },
);

test("R11: the tasks of a paused topic give their grants back, and run after the pause", () => {
  const node = new BusyNode([{ hasCheck: true }]);
  const tasks = node.send(1_000, () => ({ ms: 50 }));
  node.run(200);
  node.pause(0);
  expect(node.member.partition.granted).toBeGreaterThan(500);
  node.run(1_100);
  expect(node.member.partition.granted).toBe(0);
  node.pause();
  node.run(1_000);
  expect(endsOf(tasks)).toEqual({ executed: 1_000 });
});

test.each([
  ["failure", {}],
  ["threw", {}],
  ["threw", { order: "key" }],
  ["threw", { limits: { perKey: { concurrency: 2 } } }],
] as const)("R11: after %s in a topic with %j, tasks without their grants still count as waiting", (outcome, topic) => {
  const node = new BusyNode([{ hasCheck: true, retryDelaysMs: [4_000], ...topic }]);
  node.send(3, () => ({ outcome }), { keyOf: (i) => i + 1 });
  node.run(2_500);
  expect(topicWaits(node.state, node.now)).toMatchObject([{ waiting: 3, waitsFor: "a back-off or a run-at" }]);
  node.pause(0);
  node.run(10_000);
  const waitsFor = "an operator to resume the topic: it is paused";
  expect(topicWaits(node.state, node.now)).toMatchObject([{ waiting: 3, waitsFor }]);
});

test("R11: behind an open circuit breaker, only the probe has a grant", () => {
  const node = new BusyNode([{ onUnknown: "park" }]);
  node.send(500, () => ({ outcome: "unknown" }));
  node.run(6_000);
  expect(node.state.slots.of(0).health.breaker.isOpen).toBe(true);
  expect(node.member.partition.granted).toBeLessThanOrEqual(1);
});

test.each([1, 3])(
  "R11: %d partitions whose last tasks gave their grants back still get their turns to probe",
  (few) => {
    const cell = new Cell({
      nodes: ["a"],
      partitions: few + 1,
      topic: { hasCheck: false, onUnknown: "park" },
      settings: { concurrency: 1, minInSync: 1, limits: { ...LIMITS, grantsMin: 8 } },
    });
    cell.handler = () => ({ ms: 5, outcome: "unknown" });
    const each = few === 1 ? 16 : 8;
    for (let i = 0; i < few * each; i++) cell.produce(i % few, `few-${i}`);
    for (let i = 0; i < 500; i++) cell.produce(few, `many-${i}`);
    cell.advance(100_000);
    for (let partition = 0; partition < few; partition++) expect(cell.committed[partition]).toBe(each);
  },
);

test.each([
  ["an open breaker", (i: number) => 1 + i],
  ["its key's brake", () => 1],
])("R11: with limits per key, a task behind %s gives way to its duplicate on a healthy node", (_, keyOf) => {
  const topic = { hasCheck: false, onUnknown: "park", concurrency: 2, limits: { perKey: { concurrency: 1 } } } as const;
  const cell = new Cell({ nodes: ["a", "b"], partitions: 2, topic });
  cell.until("each node has a partition", () => cell.nodes.values().every(({ ownerships }) => ownerships.size === 1));
  cell.handler = ({ node }) => ({ ms: 5, outcome: node === cell.assignment[0] ? "unknown" : "success" });
  for (let i = 0; i < 200; i++) cell.produce(0, `task-${i}`, 1, keyOf(i));
  cell.advance(4_000);
  cell.produce(1, "task-150", 1, keyOf(150));
  cell.advance(3_000);
  expect(cell.committed[1]).toBe(1);
});

test("R11: two records of a task behind a key's circuit breaker do not pass the grant back and forth without a pause", () => {
  const topic = { hasCheck: false, onUnknown: "park", concurrency: 2, limits: { perKey: { concurrency: 1 } } } as const;
  const cell = new Cell({ nodes: ["a"], topic, settings: { minInSync: 1, doubtPageMax: 1 } });
  cell.handler = () => ({ ms: 5, outcome: "unknown" });
  for (let i = 0; i < 200; i++) cell.produce(0, `task-${i}`, 1, 1);
  cell.until("the key is braked", () => cell.runs.length > 21);
  const { counters } = cell.node("a").core.ctx;
  const before = counters.granted;
  cell.produce(0, "task-150", 1, 1);
  cell.advance(1_000);
  expect(counters.granted - before).toBeWithin(1, 10);
});
