/**
 * Keeps a plain replay from repeating the follow-ups of the run that it replays (J17).
 *
 * A follow-up that is sent twice is normally dropped as a duplicate. A replay cannot rely on that: it can come after
 * the dedup window has forgotten the follow-up, and it must not revive one that is dead, closed or cancelled. Nor can it
 * send nothing, because the faulty handler may have returned before its `context.send`.
 *
 * So the replay's record lists what the journal knows of the first run's follow-ups, and these are not sent. That list
 * can be incomplete: it has at most 20, and a crash loses it. Then any other follow-up is looked up in its own topic,
 * and is sent only if the cell knows that it has never had it.
 *
 * Nothing is known of a topic outside the cell. Such a topic gets an unlisted follow-up only if the first run has most
 * likely ended before it sent one: its notes are whole and do not name the topic, and it had no effect.
 */
import type { EarlierFollowUps } from "../../tasks/records/replay.ts";
import { hashedTaskId, type TaskName } from "../../tasks/records/task-id.ts";

export type WasSent = "yes" | "perhaps" | "no";

export interface SendTimes {
  /** The first run has sent no follow-up before this time, by the wall clock. */
  readonly sinceMs: number;
  /** When the replay's present run has begun to send, by the node's monotonic clock. */
  readonly runBeganMs: number;
}

/** Whether this task was sent between those two times. Returns null for a topic that is not the cell's. */
export type FindFollowUp = (followUp: TaskName, times: SendTimes) => Promise<WasSent> | null;

export async function wasSentBefore(
  { ids, unlistedSinceMs, hasLostNotes = false }: EarlierFollowUps,
  { topic, id, isFromCheck, runBeganMs }: TaskName & { readonly isFromCheck: boolean; readonly runBeganMs: number },
  find: FindFollowUp | undefined,
): Promise<WasSent> {
  const listed = Object.hasOwn(ids, topic) ? ids[topic]! : [];
  if (listed.includes(hashedTaskId(id))) return "yes";
  if (unlistedSinceMs === undefined) return "no";
  const outsideTheCell = hasLostNotes || listed.length > 0 || isFromCheck ? "perhaps" : "no";
  return find?.({ topic, id }, { sinceMs: unlistedSinceMs, runBeganMs }) ?? outsideTheCell;
}
