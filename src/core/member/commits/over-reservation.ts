/**
 * Limits how many tasks a commit reserves without need. To *reserve* an offset is to list it in the commit's metadata
 * as a task that may run. A commit has room for 64 ranges of reserved offsets, and merges the nearest ones if there are
 * more (rule C3). If 10 and 14 should run and are merged into one range, then 11 to 13, which wait for their keys or
 * were overtaken by urgent tasks, are **over-reserved**. A crash puts them in doubt although they never started. So a
 * partition with too many of them reserves fewer tasks. `commits.ts` applies this to the scheduler's plan.
 */
import { covers, RangeBuilder } from "../../collections/ranges.ts";
import type { NextTasks } from "../partition/reserved-offsets.ts";
import { isUnfinished, LocalTaskState, Flag } from "../partition/task-life.ts";
import type { PartitionState } from "../partition/partition-state.ts";
import type { MemberState } from "../state/state.ts";
import { buildCommitContent } from "./commit-content.ts";
import { RESERVED_RANGES_MAX } from "../partition/metadata.ts";

/** A commit may over-reserve this many tasks, or as many as the scheduler wants to reserve, if that is more. */
const OVER_RESERVED_ALLOWED = 100;

/** The part of `wanted` that the next commit reserves. It always has the tasks that need no merged range. */
export function limitOverReservation(state: MemberState, partition: PartitionState, wanted: NextTasks): NextTasks {
  // `cutAt` records when a plan was last cut. `keys.queued` counts the tasks that wait for their keys.
  partition.reservedOffsets.setCutAt(null);
  if ((partition.keys?.queued ?? 0) <= OVER_RESERVED_ALLOWED && partition.lanes.urgent.size === 0) return wanted;
  const allowed = Math.max(OVER_RESERVED_ALLOWED, wanted.count);
  const least = countFreeRanges(state, partition);
  let next = wanted;
  while (next.count > least && countOverReserved(state, partition, next) > allowed)
    next = cut(partition, next, next.count < RESERVED_RANGES_MAX ? least : Math.max(least, next.count >> 1));
  if (next !== wanted) partition.reservedOffsets.setCutAt(state.ctx.now);
  return next;
}

/**
 * A finished task keeps its range until the journal has its row. Urgent tasks can lie thousands of offsets apart, so
 * beside them even that moment counts. One task may always start.
 */
function countFreeRanges(state: MemberState, partition: PartitionState): number {
  const free = Math.max(0, RESERVED_RANGES_MAX - partition.running);
  if (partition.lanes.urgent.size === 0) return free;
  const { mayRun } = buildCommitContent(state, partition, partition.committable);
  return Math.min(free, Math.max(1, RESERVED_RANGES_MAX - mayRun.length / 2));
}

function countOverReserved(state: MemberState, partition: PartitionState, { ranges }: NextTasks): number {
  const { mayRun } = buildCommitContent(state, partition, partition.committable, ranges);
  // `mayRun` has two numbers for each range. With fewer ranges than the limit, none were merged.
  if (mayRun.length < 2 * RESERVED_RANGES_MAX) return 0;
  let count = 0;
  for (let i = 0; i < mayRun.length; i += 2)
    for (let at = mayRun[i]!, end = Math.min(mayRun[i + 1]!, partition.fetchPosition); at < end; at++)
      if (isUnfinished(partition.stateOf(at)) && !partition.has(at, Flag.mayHaveRun) && !covers(ranges, at)) count++;
  return count;
}

/**
 * Keeps at most `most` of the tasks. Urgent ones get up to nine tenths of the room, and of all ranges. Half of what is
 * left goes to tasks that no longer wait for their keys, and the rest to the oldest. So no key starves another.
 */
function cut(partition: PartitionState, { ranges }: NextTasks, most: number): NextTasks {
  const tasks: number[] = [];
  for (let i = 0; i < ranges.length; i += 2)
    for (let at = ranges[i]!; at < ranges[i + 1]!; at++) if (isUnfinished(partition.stateOf(at))) tasks.push(at);
  const heads = tasks.filter((offset) => partition.keys?.isQueued(offset) !== true);
  const room = Math.min(Math.ceil(0.9 * most), Math.floor(0.9 * RESERVED_RANGES_MAX) - countRunningUrgent(partition));
  const urgent = partition.lanes.inOrder("urgent").take(Math.max(0, room));
  const kept = new Set(urgent.filter((offset) => covers(ranges, offset)));
  for (const offset of heads.slice(0, Math.ceil((most - kept.size) / 2))) kept.add(offset);
  for (const offset of tasks) if (kept.size < most) kept.add(offset);
  const fewer = new RangeBuilder(Infinity);
  for (const offset of tasks) if (kept.has(offset)) fewer.add(offset, offset + 1, false);
  return { ranges: fewer.ranges, count: kept.size };
}

function countRunningUrgent(partition: PartitionState): number {
  if (partition.lanes.urgent.size === 0) return 0;
  let count = 0;
  for (let at = partition.committable; at < partition.freshFrom; at++)
    if (partition.stateOf(at) === LocalTaskState.executing && partition.has(at, Flag.urgent)) count++;
  return count;
}
