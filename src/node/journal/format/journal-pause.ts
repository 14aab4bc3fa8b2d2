/** The field `pause` of a journal record: an operator has paused or resumed a topic (rule R25). */
import { TIME_MAX } from "./stored-value.ts";

export interface JournalPause {
  readonly topic: string;
  readonly action: "pause" | "resume";
  readonly by: string;
  readonly why: string;
  readonly at: number; // milliseconds since 1970
  /** Counts the pauses and resumes of the cell. An entry that is written again has the same number and time. */
  readonly number: number;
}

/** Returns null if `value` does not have this shape. */
export function parsePause(value: unknown): JournalPause | null {
  if (typeof value !== "object" || value === null) return null;
  const { topic, action, by, why, at, number } = value as JournalPause;
  if (![topic, by, why].every((text) => typeof text === "string")) return null;
  if (![at, number].every(Number.isSafeInteger) || Math.abs(at) > TIME_MAX) return null;
  return action === "pause" || action === "resume" ? { topic, action, by, why, at, number } : null;
}
