/** R21: one cancel marker can cover all that a node has fetched. No step of its core may take on all of that. */
import { expect, test } from "bun:test";
import type { CancelMarkerInfo, MarkedRecords } from "../../src/core/protocol/events.ts";
import { syncedCell } from "../system/scenarios/stage.ts";
import type { Cell, CellOptions } from "../support/cell.ts";
import { OneMember } from "./one-member.ts";

const PARTITIONS = 12;
/** The step that gets new markers may also go on with the scan for the old ones. */
const TASKS_PER_STEP_MAX = 2 * 4_096;

function cellOf(nodes: readonly string[], options: CellOptions = {}): Cell {
  const settings = { minInSync: Math.min(2, nodes.length), claimBatchMax: 1_024 };
  return syncedCell({ nodes, partitions: PARTITIONS, skipsInvariants: true, settings, ...options });
}

function tellAll(cell: Cell, isPaused: boolean, marked?: MarkedRecords): void {
  const paused = new Set(isPaused ? [0] : []);
  for (const name of cell.nodes.keys())
    cell.tell(name, { type: "paused-topics", paused, resumedAgoMs: new Map(), registeredUntil: Infinity, marked });
}

/** Stores a marker, and confirms it a second later. */
function cancel(cell: Cell, isPaused: boolean, covers: (offset: number) => boolean): void {
  for (const isConfirmed of [false, true]) {
    const marker = { id: "all", by: "ann", since: 0, isConfirmed };
    tellAll(cell, isPaused, (_, from, to) => {
      const marked = new Map<number, CancelMarkerInfo>();
      for (let offset = from; offset < to; offset++) if (covers(offset)) marked.set(offset, marker);
      return marked;
    });
    cell.advance(1_000);
  }
  cell.drain();
}

test.each([
  ["one node", 20_000, ["a"]],
  ["three nodes", 36_000, ["a", "b", "c"]],
  ["one node [long]", 200_000, ["a"]],
  ["three nodes [long]", 200_000, ["a", "b", "c"]],
])("%s: a cancel of %d tasks marks, claims and ends a few thousand in each step", (_, tasks, nodes) => {
  const cell = cellOf(nodes, { hasCheck: false });
  tellAll(cell, true);
  for (let i = 0; i < tasks; i++) cell.produce(i % PARTITIONS, `t${i}`);
  cell.advance(3_000);
  let marked = 0;
  let most = [0, 0, 0, 0];
  for (const { core } of cell.nodes.values()) {
    const step = core.step.bind(core);
    const { ctx } = core;
    const count = (): number[] => [marked, ctx.counters.claimed, ctx.counters.granted, ctx.countersOf(0).dropped];
    core.step = (...given) => {
      const before = count();
      const effects = step(...given);
      most = count().map((after, i) => Math.max(most[i]!, after - before[i]!));
      return effects;
    };
  }

  cancel(cell, true, () => (marked++, true));

  expect(cell.runs).toEqual([]);
  expect(most.filter((count) => count === 0 || count > TASKS_PER_STEP_MAX)).toEqual([]);
});

test("a large cancel comes while tasks run and many have grants: no covered task starts, and all others do", () => {
  const cell = cellOf(["a"], { handlerMs: 5, settings: { minInSync: 1, claimBatchMax: 8_192, concurrency: 1_000 } });
  for (let partition = 0; partition < PARTITIONS; partition++) cell.produceMany(partition, 2_000);
  cell.until("tasks run", () => cell.runs.length > 1_000);
  const startedBefore = cell.runs.length;
  const covers = (offset: number): boolean => offset % 10 !== 0;

  cancel(cell, false, covers);

  expect(cell.runs.slice(startedBefore).filter(({ offset }) => covers(offset)).length).toBe(0);
  expect(cell.runs.filter(({ offset }) => !covers(offset)).length).toBe(PARTITIONS * 200);
});

test("the step that gets a large marker applies it to all claimed tasks, and claims no task without it", () => {
  const member = new OneMember({ settings: { claimBatchMax: 3_000 } }).own().deliver(0, 20_000);
  member.answerAll();
  expect(member.claimed.length).toBeGreaterThan(4_096);
  const marker = { id: "all", by: "ann", since: 0, isConfirmed: false };
  const marked: MarkedRecords = (_, from, to) =>
    new Map(Array.from({ length: to - from }, (_, i) => [from + i, marker]));
  member.step({ type: "paused-topics", paused: new Set(), resumedAgoMs: new Map(), registeredUntil: Infinity, marked });
  const isUnmarked = (offset: number): boolean => !member.partition.waits.cancelMarkers.has(offset);
  expect([member.claimed.filter(isUnmarked).length, isUnmarked(19_999)]).toEqual([0, true]);
  expect(isUnmarked(member.core.member.state.claimsEnd(member.partition) - 1)).toBe(false);
});
