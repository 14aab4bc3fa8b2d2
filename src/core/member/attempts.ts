/** Whether a task may get another attempt. */
import type { TopicSettings } from "../protocol/settings.ts";
import type { PartitionWindow } from "./partition/window.ts";
import type { SharedState } from "./shared-state.ts";

export function hasNoAttemptLeft(state: SharedState, window: PartitionWindow, offset: number): boolean {
  return window.attemptsOf(offset) >= state.ctx.topic(window.partitionId).attemptsMax;
}

/** What `onUnknown` means for a task that may have run. One with a cancel mark does not run again (J16). */
export function policyOf(state: SharedState, window: PartitionWindow, offset: number): TopicSettings["onUnknown"] {
  const { onUnknown } = state.ctx.topic(window.partitionId);
  return onUnknown === "execute" && window.waits.marks.has(offset) ? "park" : onUnknown;
}
