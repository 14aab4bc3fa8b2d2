/** R11: a holder that may not ask for a task again gives it back, so that another record with its id can go on. */
import { expect, test } from "bun:test";
import { Cell, type CellOptions } from "../support/cell.ts";

const SLOW_RETRIES = { order: "key", retryBackoffMs: 20_000, retryBackoffMaxMs: 20_000 } as const;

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

test("R26: a task that gave way refuses again if its answer was lost with the connection", () => {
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

test("R26: after an election, a task with the turn does not wait for ever for a later one without a key", () => {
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

test("R11: after a rebalance, tried tasks that are not read again give their ids to doubts that pause the fetch", () => {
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
}, 30_000);
