/** The past of an aged cell: which tasks ended when, and which still wait. The builders write it, and tests ask for it. */
import type { Decision } from "../../../src/core/protocol/decisions.ts";

export interface Past {
  /** The executed tasks and the reminders take turns among these. The dead letters are of the first. */
  readonly topics: readonly string[];
  readonly executed: number;
  /** Of all topics together. They are due in a week. */
  readonly reminders: number;
  readonly openLetters: number;
  readonly closedLetters: number;
  /** The last task ended at this time, and the first one 30 days before. */
  readonly untilMs: number;
}

export const TASKS_PER_RECORD = 2;
const DAY_MS = 24 * 3_600_000;
const AGE_MS = 30 * DAY_MS;
export const REMINDER_LEAD_MS = 7 * DAY_MS;

/**
 * The task topics stay empty. So the old tasks claim offsets of partition 0 that no new task of a test will get. A
 * reminder's number is its offset too (`waitingRecord`). The other tasks have ended in the order of their offsets.
 */
export const FIRST_OFFSET = { reminder: 100_000_000, ended: 300_000_000 } as const;

export interface OldTask {
  readonly topic: string;
  readonly id: string;
  readonly offset: number;
}

export interface OldLetter extends OldTask {
  readonly isOpen: boolean;
  /** Its entry does not say where its letter is, as before 0.10.0. */
  readonly isOfOlderRelease: boolean;
  /** It died just before the executed task with this number. */
  readonly before: number;
}

/** `n` counts from 0, the oldest first, here and below. */
export function executedTask(past: Past, n: number): OldTask {
  const { topics, executed } = past;
  const record = Math.floor(n / TASKS_PER_RECORD);
  const inTopic = TASKS_PER_RECORD * Math.floor(record / topics.length) + (n % TASKS_PER_RECORD);
  const letters = record % topics.length === 0 ? countLetters(past) : 0;
  const lettersBefore = Math.min(letters, Math.ceil(((TASKS_PER_RECORD * record + 1) * letters) / executed));
  // As long as a UUID.
  const id = `done-${String(n).padStart(31, "0")}`;
  return { topic: topics[record % topics.length]!, id, offset: FIRST_OFFSET.ended + inTopic + lettersBefore };
}

export function reminder({ topics }: Past, n: number): OldTask {
  const offset = FIRST_OFFSET.reminder + n;
  return { topic: topics[n % topics.length]!, id: `task-${offset}`, offset };
}

export function countLetters({ openLetters, closedLetters }: Past): number {
  return openLetters + closedLetters;
}

/** The letters are spread evenly over the past, and so are the open ones among them. The oldest is open, if any is. */
export function letter(past: Past, n: number): OldLetter {
  const count = countLetters(past);
  const before = Math.floor((n * past.executed) / count);
  const recordsBefore = Math.ceil(Math.ceil(before / TASKS_PER_RECORD) / past.topics.length);
  return {
    topic: past.topics[0]!,
    id: `dead-${n}`,
    offset: FIRST_OFFSET.ended + TASKS_PER_RECORD * recordsBefore + n,
    isOpen: (n * past.openLetters) % count < past.openLetters,
    isOfOlderRelease: n === numberOfOlderLetter(past),
    before,
  };
}

/** One open letter is of an older release. No bisection meets it early by luck. */
export function numberOfOlderLetter(past: Past): number {
  return Math.ceil((Math.floor(0.37 * past.openLetters) * countLetters(past)) / past.openLetters);
}

export function positionOf({ topic, offset }: OldTask): string {
  return `${topic}:0:${offset}`;
}

/** The arguments of `vouch task` for each kind of old task, with the state that it has. */
export function oldTasksByKind(past: Past): Readonly<Record<string, readonly [id: string, state: string]>> {
  const executedAt = (share: number): OldTask => executedTask(past, Math.floor(share * past.executed));
  const older = letter(past, numberOfOlderLetter(past));
  return {
    "never sent": ["nobody", "unknown"],
    executed: [executedAt(0.9).id, "executed"],
    "a reminder": [reminder(past, 1).id, "later"],
    "the oldest dead": [letter(past, 0).id, "dead"],
    "dead in an older release": [older.id, "dead"],
    "closed long ago": [letter(past, countLetters(past) - 2).id, "closed"],
    "a recent position": [positionOf(executedAt(0.93)), "executed"],
    "an old position": [positionOf(executedAt(0.11)), "executed"],
    "the position of a dead task": [positionOf(older), "dead"],
    "a position before the journal": [`${older.topic}:0:${FIRST_OFFSET.ended / 2}`, "unknown"],
    "a position in no partition": [`${older.topic}:99:5`, "unknown"],
  };
}

/** `since`: the journal's offset after the row of the letter. */
export function closeOf({ id, offset }: OldLetter, since: number): Decision {
  return { id: `close-${id}`, action: "did-not-happen", by: "operator", answers: [0, offset], since };
}

/** When the executed task with this number ended. */
export function endedAtMs({ executed, untilMs }: Past, n: number): number {
  return Math.floor(untilMs - AGE_MS * (1 - n / Math.max(1, executed)));
}
