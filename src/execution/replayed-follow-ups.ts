/**
 * Keeps a plain replay from repeating the follow-ups of the run that it replays (J17).
 *
 * A follow-up that is sent twice is normally dropped as a duplicate. A replay cannot rely on that: it can come after
 * the dedup window has forgotten the follow-up, and it must not revive one that is dead or cancelled. Nor can it send
 * nothing, because the faulty handler may have returned before its `context.send`.
 *
 * So the replay's record lists what the journal knows of the first run's follow-ups, and these are not sent. That list
 * can be incomplete, as after a crash. Then any other follow-up is sent only if the cell would recognise a duplicate.
 */
import type { WindowSize } from "../core/journal/id-index.ts";
import type { EarlierFollowUps } from "../records/replay.ts";
import { hashedTaskId, type TaskName } from "../records/task-id.ts";

/** A topic that has less than its share of the remembered ids has forgotten none. */
export function hasForgottenSince({ ids, share, atMs }: WindowSize, sinceMs: number): boolean {
  return ids >= share && atMs > sinceMs;
}

/** Returns null for a topic that is not the cell's. */
export type HasForgotten = (topic: string, sinceMs: number) => boolean | null;

export function wasSentBefore(
  { ids, unlistedSinceMs }: EarlierFollowUps,
  { topic, id }: TaskName,
  hasForgotten: HasForgotten | undefined,
): "yes" | "perhaps" | "no" {
  const listed = Object.hasOwn(ids, topic) ? ids[topic]! : [];
  if (listed.includes(hashedTaskId(id))) return "yes";
  if (unlistedSinceMs === undefined) return "no";
  // Nothing is known of another consumer's memory. But the list shows whether the run has got as far as this topic.
  return (hasForgotten?.(topic, unlistedSinceMs) ?? listed.length > 0) ? "perhaps" : "no";
}
