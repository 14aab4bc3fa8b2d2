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
  /** The entries of the dead tasks do not say where their letters are, as before 0.10.0. */
  readonly isOfOlderRelease?: boolean;
  /** The last task ended at this time, and the first one 30 days before. */
  readonly untilMs: number;
}

export const TASKS_PER_RECORD = 2;
const DAY_MS = 24 * 3_600_000;
const AGE_MS = 30 * DAY_MS;
export const REMINDER_LEAD_MS = 7 * DAY_MS;

/**
 * The task topics stay empty. So the old tasks claim offsets of partition 0 that no new task of a test will get. A
 * reminder's number is its offset too (`waitingRecord`).
 */
export const FIRST_OFFSET = { reminder: 100_000_000, letter: 200_000_000, executed: 300_000_000 } as const;

export interface OldTask {
  readonly topic: string;
  readonly id: string;
  readonly offset: number;
}

export interface OldLetter extends OldTask {
  readonly isOpen: boolean;
  /** It died just before the executed task with this number. */
  readonly before: number;
}

/** `n` counts from 0, the oldest first, here and below. */
export function executedTask({ topics }: Past, n: number): OldTask {
  const record = Math.floor(n / TASKS_PER_RECORD);
  const inTopic = TASKS_PER_RECORD * Math.floor(record / topics.length) + (n % TASKS_PER_RECORD);
  // As long as a UUID.
  const id = `done-${String(n).padStart(31, "0")}`;
  return { topic: topics[record % topics.length]!, id, offset: FIRST_OFFSET.executed + inTopic };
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
  return {
    topic: past.topics[0]!,
    id: `dead-${n}`,
    offset: FIRST_OFFSET.letter + n,
    isOpen: (n * past.openLetters) % count < past.openLetters,
    before: Math.floor((n * past.executed) / count),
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
