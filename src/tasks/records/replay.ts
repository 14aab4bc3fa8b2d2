/**
 * The record of a replay, which runs a task again that has succeeded (J17).
 *
 * It is a rerun (J14) of a dead letter that was never written: the original record under the replay's id, with the
 * header `vouch-replay`. Every release takes that for a header of the user, so it stays with the task through retries,
 * dead letters and reruns. It counts only beside the id of a replay in `vouch-task-id`, so a producer that sets or
 * copies it changes nothing.
 *
 * The origin is made up, like that of a tick. With the real one, the leader would find another task's final entry at
 * that position, and put the replay in doubt (J6). And a cancel of one replay would cover the next.
 */
import type { PositionInTopic } from "../../core/protocol/events.ts";
import type { RecordHeader, TaskRecord } from "../../backends/task-log/task-log.ts";
import { isObject, parseObjectOrEmpty } from "../../util/values.ts";
import { BYPASS_OFFSETS_FROM } from "./bypass.ts";
import { DeadLetterHeader, isBookkeepingHeader, listHeaders } from "./dead-letter.ts";
import { isPlainRecord, isSameName, readHeaderText, REPLAY_HEADER, RUN_AT } from "./headers.ts";
import { parseRunAt } from "./later.ts";
import { effectIdOf, isReplayId, mapFirstId, parseReplayId } from "./replay-id.ts";

/** The follow-ups that the earlier runs of a task have sent. */
export interface EarlierFollowUps {
  /** By topic: their ids, as `hashedTaskId` returns them. */
  readonly ids: Readonly<Record<string, readonly string[]>>;
  /** Set if the journal may lack some. None of those was sent before this time. */
  readonly unlistedSinceMs?: number;
  /** Notes are known to be gone or full. Otherwise an incomplete list is only a suspicion, as after a doubt. */
  readonly hasLostNotes?: boolean;
}

/** The content of the header, as JSON. */
export interface ReplayHeader {
  /** `task.id` and `task.offset` in the first run. */
  readonly id: string;
  readonly offset: number;
  /** Missing with `--again`, whose follow-ups are new. */
  readonly followUps?: EarlierFollowUps;
}

export interface Replay extends ReplayHeader {
  /** Takes the place of the id in `task.reference`, and in the ids of follow-ups. */
  readonly effectId: string;
}

/** The made-up offsets end where those of ticks begin. */
const OFFSETS_FROM = 8e14;
const OFFSET_COUNT = 1e14;

/** A position at which no topic has a record. */
export const NO_RECORD: PositionInTopic = [0, OFFSETS_FROM];

/** True for the origin of a replay, a tick, or a task that has bypassed a backlog. The topic has no record there. */
export function isMadeUpOffset(offset: number): boolean {
  return offset >= BYPASS_OFFSETS_FROM;
}

export interface ReplayedTask {
  readonly topic: string;
  readonly partition: number;
  readonly replayId: string;
  readonly header: ReplayHeader;
  readonly dedupEpoch: number;
}

/** Returns what `rerunRecord` takes. */
export function toReplayLetter(original: TaskRecord, task: ReplayedTask): TaskRecord {
  const { topic, partition, replayId, header, dedupEpoch } = task;
  // A reschedule can have run the task before its `run-at`. The replay must not wait for that time.
  const isEarly = parseRunAt(original) > Date.now();
  const kept = listHeaders(original).filter(
    ([name]) =>
      !isBookkeepingHeader(name) && !isSameName(name, REPLAY_HEADER) && !(isEarly && isSameName(name, RUN_AT)),
  );
  // The replay of a tick must be a tick too. Otherwise `filter`, which never saw the first run, could refuse it.
  const offsetsFrom = OFFSETS_FROM + (isMadeUpOffset(original.offset) ? OFFSET_COUNT : 0);
  const added = Object.entries({
    [DeadLetterHeader.taskId]: replayId,
    [DeadLetterHeader.origin]: `${topic}:${partition}:${offsetsFrom + Math.floor(Math.random() * OFFSET_COUNT)}`,
    [DeadLetterHeader.dedupEpoch]: String(dedupEpoch),
    [REPLAY_HEADER]: JSON.stringify(header),
  }).map(([name, text]) => [name, Buffer.from(text)] as const);
  const list: readonly RecordHeader[] = [...kept, ...added];
  const { offset, timestampMs, key, value } = original;
  return { offset, timestampMs, key, value, headers: Object.fromEntries(added), headerList: () => list };
}

/** Returns null unless the record belongs to a replay in `topic`. */
export function readReplay(record: TaskRecord, topic: string): Replay | null {
  if (isPlainRecord(record)) return null;
  const text = (name: string): string => readHeaderText(record.headers, name);
  const ownId = text(DeadLetterHeader.taskId);
  if (!isReplayId(ownId) || !text(DeadLetterHeader.origin).startsWith(`${topic}:`)) return null;
  const { id, offset, followUps } = parseObjectOrEmpty(text(REPLAY_HEADER));
  if (typeof id !== "string" || typeof offset !== "number") return null;
  // The cell may have begun to hash its ids since the first run, whose id the header has.
  const effectId = mapFirstId(effectIdOf(ownId), () => id);
  return { id, offset, effectId, ...(parseReplayId(ownId).replays > 0 && { followUps: parseFollowUps(followUps) }) };
}

/** What is damaged counts as not listed. */
function parseFollowUps(value: unknown): EarlierFollowUps {
  const { ids, unlistedSinceMs, hasLostNotes } = isObject(value) ? value : ({} as Readonly<Record<string, unknown>>);
  if (!isObject(ids) || !Object.values(ids).every(Array.isArray))
    return { ids: {}, unlistedSinceMs: 0, hasLostNotes: true };
  return {
    ids: ids as EarlierFollowUps["ids"],
    ...(typeof unlistedSinceMs === "number" && { unlistedSinceMs }),
    hasLostNotes: hasLostNotes === true,
  };
}
