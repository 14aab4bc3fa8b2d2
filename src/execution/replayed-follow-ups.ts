/**
 * Keeps a plain replay from repeating the follow-ups of the run that it replays (J17).
 *
 * A follow-up that is sent twice is normally dropped as a duplicate. A replay cannot rely on that: it can come after
 * the dedup window has forgotten the follow-up, and it must not revive one that is dead or cancelled. Nor can it send
 * nothing, because the faulty handler may have returned before its `context.send`.
 *
 * So the replay's record lists what the journal knows of the first run's follow-ups, and these are not sent. That list
 * can be incomplete, as after a crash. Then any other follow-up is sent only if the cell would recognise a duplicate.
 *
 * Nothing is known of the memory of a topic outside the cell. Such a topic gets an unlisted follow-up only if the first
 * run has most likely ended before it sent one: its notes are whole and do not name the topic, and it had no effect.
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
  { ids, unlistedSinceMs, hasLostNotes = false }: EarlierFollowUps,
  { topic, id, isFromCheck }: TaskName & { readonly isFromCheck: boolean },
  hasForgotten: HasForgotten | undefined,
): "yes" | "perhaps" | "no" {
  const listed = Object.hasOwn(ids, topic) ? ids[topic]! : [];
  if (listed.includes(hashedTaskId(id))) return "yes";
  if (unlistedSinceMs === undefined) return "no";
  const mayRepeat = hasForgotten?.(topic, unlistedSinceMs) ?? (hasLostNotes || listed.length > 0 || isFromCheck);
  return mayRepeat ? "perhaps" : "no";
}
