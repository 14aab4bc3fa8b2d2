import { expect, test } from "bun:test";
import { findBlockers } from "../../../src/node/inspect/find-blockers.ts";
import { runningCell } from "../../core/support.ts";

/** One task runs on a node that does not lead, and does not end by itself. */
function withLongTask() {
  const cell = runningCell({ partitions: 1, handlerMs: Infinity });
  const [holder, heir] = ["a", "b", "c"].filter((name) => name !== cell.leaderName()) as [string, string];
  cell.move(0, holder);
  cell.produce(0, "payment-77");
  cell.until("the task runs", () => cell.runsOf(0, 0).length > 0);
  return { cell, holder, heir, at: (name: string) => findBlockers(cell.node(name).core, cell.now) };
}

test("a running task holds up its partition only after ten seconds", () => {
  const { cell, holder, at } = withLongTask();
  cell.advance(5_000);
  expect(at(holder).own).toEqual([]);
  cell.advance(6_000);
  expect(at(holder).own).toMatchObject([{ offset: 0, id: "payment-77", why: `it runs on ${holder}` }]);
  expect(at(cell.leaderName()!).leader).toEqual([]);
});

test("the task of a silent node starts again within the time that the leader names", () => {
  const { cell, holder, heir, at } = withLongTask();
  cell.crash(holder, { effect: false });
  cell.move(0, heir);
  cell.until("the new owner waits", () => at(heir).own.length > 0);
  expect(at(heir).own).toMatchObject([{ offset: 0, id: "payment-77", isInDoubt: true }]);
  const [obstacle] = at(cell.leaderName()!).leader;
  expect(obstacle).toMatchObject({ offset: 0, why: `its node ${holder} fell silent` });
  cell.advance(obstacle!.withinMs! - 100);
  expect(cell.runsOf(0, 0)).toHaveLength(1);
  cell.until("the task runs again", () => cell.runsOf(0, 0).length === 2, 1_100);
  expect(at(cell.leaderName()!).leader).toEqual([]);
});

test("after a rebalance, the leader names the former owner that still runs the task", () => {
  const { cell, holder, heir, at } = withLongTask();
  cell.move(0, heir);
  cell.until("the new owner waits", () => at(heir).own.length > 0);
  const why = `${holder} had the partition before, and may still run it`;
  expect(at(cell.leaderName()!).leader).toMatchObject([{ offset: 0, why, withinMs: null }]);
});
