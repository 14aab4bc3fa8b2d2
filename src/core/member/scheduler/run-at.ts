/**
 * Lets a delayed task start at its `run-at`, and not a commit later (R23c, rule C3).
 *
 * Such a task has its grant, and waits among its partition's timed tasks. If it is due at 12:00:00.000, the partition
 * becomes active at 11:59:59.800, which is two commit intervals before, and the next commit reserves the task. At
 * 12:00:00.000 the driver's timer fires, and nothing is left to ask.
 *
 * Invariant: a task is reserved before its time only if its topic has a check. A crash puts the task in doubt, and only
 * a check then lets it both run and be cancelled. In other topics it is reserved when it is due.
 */
import { RangeBuilder } from "../../collections/ranges.ts";
import { allowsPreReservation } from "../../protocol/settings.ts";
import type { PartitionState } from "../partition/partition-state.ts";
import type { NextTasks } from "../partition/reserved-offsets.ts";
import { LocalTaskState } from "../partition/task-life.ts";
import type { SharedState } from "../shared-state.ts";
import { mergeNextTasks } from "./next-tasks.ts";

/** When the partition's first timed task is due, if it lacks only its time and its reservation. Otherwise Infinity. */
export function findNextRunAt(partition: PartitionState): number {
  const { first, lowest } = partition.lanes.timed;
  return first !== undefined && awaitsRunAt(partition, first) ? lowest : Infinity;
}

/** From when on commits reserve the partition's task that is due at `runAt`. Infinity if none does before that time. */
export function findReserveTime({ ctx, slots }: SharedState, { partitionId }: PartitionState, runAt: number): number {
  if (runAt === Infinity) return Infinity;
  const { hasCheck, share, health, completionRate } = slots.of(partitionId);
  const isReserved = hasCheck && allowsPreReservation(ctx.topic(partitionId)) && share === null && !health.isSlowed;
  return isReserved ? runAt - completionRate.horizonMs : Infinity;
}

/**
 * Adds the tasks that are due before the next commit but one, for the free slots that the plan leaves. `partitions` are
 * of one topic. They get equal parts, and what one cannot use goes to the next.
 */
export function reserveSoonDue(
  state: SharedState,
  plan: Map<PartitionState, NextTasks>,
  partitions: readonly PartitionState[],
): void {
  const { ctx, slots } = state;
  const soonDue = partitions.filter((each) => findReserveTime(state, each, findNextRunAt(each)) <= ctx.now);
  if (soonDue.length === 0) return;
  const { slotsMax, used, completionRate } = slots.of(soonDue[0]!.partitionId);
  let spare = Math.min(slotsMax - used, slots.free);
  for (const partition of partitions) spare -= plan.get(partition)?.count ?? 0;
  for (const [index, partition] of soonDue.entries()) {
    const offsets = partition.lanes.timed
      .front(ctx.now + completionRate.horizonMs, Math.ceil(spare / (soonDue.length - index)))
      .filter((offset) => awaitsRunAt(partition, offset));
    const chosen = new RangeBuilder(Infinity);
    for (const offset of offsets.sort((a, b) => a - b)) chosen.add(offset, offset + 1, false);
    plan.set(partition, mergeNextTasks(plan.get(partition), { ranges: chosen.ranges, count: offsets.length }));
    spare -= offsets.length;
  }
}

/** For a timed task. Where keys have gates, its time does not say when it starts. */
function awaitsRunAt(partition: PartitionState, offset: number): boolean {
  const { keys, waits } = partition;
  const hasRun = waits.wasTried(offset) || waits.runs.has(offset);
  return keys === null && !hasRun && partition.stateOf(offset) === LocalTaskState.granted;
}
