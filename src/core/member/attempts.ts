/** Whether a task may get another attempt. */
import { covers } from "../collections/ranges.ts";
import type { TopicSettings } from "../protocol/settings.ts";
import type { PartitionWindow } from "./partition/window.ts";
import type { SharedState } from "./shared-state.ts";

export function hasNoAttemptLeft(state: SharedState, window: PartitionWindow, offset: number): boolean {
  return window.attemptsOf(offset) >= state.ctx.topic(window.partitionId).attemptsMax;
}

/** What `onUnknown` means for a task that may have run. One with a cancel mark does not run again (J16). */
export function policyOf(state: SharedState, window: PartitionWindow, offset: number): TopicSettings["onUnknown"] {
  const { onUnknown } = state.ctx.topic(window.partitionId);
  if (isSparedFromDrop(state, window, offset)) return "park";
  return onUnknown === "execute" && window.waits.marks.has(offset) ? "park" : onUnknown;
}

/**
 * R20: headroom is reserved only under a definition that drops nothing, but a deploy can bring `"drop"` after a crash.
 * A commit that names the offsets 10 to 59 while the log ends at 10 also names the next 50 tasks that are sent after
 * the crash. Those never ran, and must not be lost.
 */
export function isSparedFromDrop(state: SharedState, window: PartitionWindow, offset: number): boolean {
  if (state.ctx.topic(window.partitionId).onUnknown !== "drop") return false;
  const hasRun = window.attemptsOf(offset) > 0 || (window.waits.runs.get(offset)?.count ?? 0) > 0;
  return !hasRun && covers(window.assignment.inheritedHeadroom, offset);
}
