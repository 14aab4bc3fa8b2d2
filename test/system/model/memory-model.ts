/**
 * How the cell remembers that a task was executed, and when it may forget. The table has an entry until the watermark
 * passes the task. The node that ran the task remembers it until the in-sync set has this watermark.
 *
 * Covers: R6, R7, R8 and R13.
 *
 * Does not cover: late verdicts (grant-model, revoke-model), leases as time (lease-model), the reservations in commits
 * (may-run-model), attempts.
 */
import type { ViolationKind } from "./explore.ts";
import { budgetFaults, joinMoves } from "./memory-partitions.ts";
import {
  type Bounds,
  keepAll,
  memoryLayout,
  type MemoryState,
  nodes,
  partitionsOf,
  PROOFS,
  records,
  RULES,
  sameKept,
  shapeOf,
} from "./memory-state.ts";
import { workMoves } from "./memory-work.ts";
import { defineModel } from "./model.ts";

export const memoryModel = defineModel({
  name: "memory",
  layout: memoryLayout,
  rules: RULES,
  proofs: PROOFS,
  start(state, bounds) {
    for (const i of nodes) state.node(i).up = 1;
    for (const p of partitionsOf(shapeOf(bounds)))
      Object.assign(state.partition(p), { owner: p + 1, informed: 1, metaFrom: 1 });
  },
  moves(all) {
    const { from, moves } = all;
    const shape = shapeOf(all.bounds);
    const turn = { ...all, shape };
    budgetFaults(turn);
    if (!sameKept(from)) moves.step("the in-sync set has what the leader has", (to) => keepAll(to));
    for (const p of partitionsOf(shape)) joinMoves(turn, p);
    for (const i of nodes) if (from.node(i).up) workMoves(turn, i);
  },
  violation: violationOf,
  isSettled(state, bounds) {
    const shape = shapeOf(bounds);
    const isDone = (p: number) => state.partition(p).committed === shape.end || state.partition(p).stopped === 1;
    return nodes.every((i) => !state.node(i).up) || partitionsOf(shape).every(isDone);
  },
});

function violationOf(state: MemoryState, bounds: Bounds): ViolationKind | undefined {
  const shape = shapeOf(bounds);
  const { twins, unchecked } = shape;
  const total = state.record(0).effects + state.record(1).effects;
  for (const k of records) {
    const { effects, skipped } = state.record(k);
    if ((twins && !unchecked ? total : effects) > 1) return "double";
    const passed = state.partition(shape.partition(k)).committed > shape.offset(k);
    if (passed && !skipped && (twins ? total : effects) === 0) return "loss";
  }
  return state.world.givenAgain ? "broken" : undefined;
}
