/**
 * Whether a task may get another attempt, and which `onUnknown` policy applies to a task that may have run. That policy
 * says to run the task again ("execute"), to give it up ("drop"), or to leave it to an operator ("park").
 */
import { covers } from "../collections/ranges.ts";
import { isLater } from "../protocol/identity.ts";
import type { TopicSettings } from "../protocol/settings.ts";
import type { PartitionState } from "./partition/partition-state.ts";
import { Flag } from "./partition/task-life.ts";
import type { SharedState } from "./shared-state.ts";

export function hasNoAttemptLeft(state: SharedState, partition: PartitionState, offset: number): boolean {
  return partition.attemptsOf(offset) >= state.ctx.topic(partition.partitionId).attemptsMax;
}

/**
 * The definition's `onUnknown`, with two exceptions that park the task: "drop" for a task that `isSparedFromDrop`, and
 * "execute" for a task that an operator has cancelled (it has a cancel marker), which must not run again (J16).
 */
export function effectiveOnUnknown(
  state: SharedState,
  partition: PartitionState,
  offset: number,
): TopicSettings["onUnknown"] {
  const { onUnknown } = state.ctx.topic(partition.partitionId);
  if (isSparedFromDrop(state, partition, offset)) return "park";
  return onUnknown === "execute" && partition.waits.cancelMarkers.has(offset) ? "park" : onUnknown;
}

/**
 * Whether `onUnknown: "drop"` must not drop this task, because it is in doubt only through lost offsets or a
 * pre-reservation (R20). Most such tasks have never run.
 *
 * A commit lists ("reserves") the offsets that may run before the next commit. It can pre-reserve the offsets 10 to 59
 * while the log ends at 10. After a crash, the next 50 tasks that are sent are then in doubt, although they never ran.
 * Only a definition that drops nothing pre-reserves, but a deploy can bring `"drop"` after the crash.
 */
export function isSparedFromDrop(state: SharedState, partition: PartitionState, offset: number): boolean {
  if (state.ctx.topic(partition.partitionId).onUnknown !== "drop") return false;
  // `runs` also counts the runs that used no attempt. A record in `<topic>.later` brings the counts of its earlier
  // records with it, so they do not show a run of this one.
  const hasRun = isLater(partition.partitionId)
    ? partition.has(offset, Flag.checked | Flag.failedHere)
    : partition.attemptsOf(offset) > 0 || (partition.waits.runs.get(offset)?.count ?? 0) > 0;
  return !hasRun && covers(partition.assignment.sparedFromDrop, offset);
}
