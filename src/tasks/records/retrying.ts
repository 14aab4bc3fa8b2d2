/**
 * Whether a record of `<topic>.later` is that of a retrying task, and since when. A task is *retrying* from its first
 * failed attempt until it ends or snoozes. Only what operators see depends on this.
 */
import type { EffectOf } from "../../core/protocol/effects.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import { DeadLetterHeader, RETRYING_SINCE_HEADER } from "./dead-letter.ts";
import { peekHeaderText, readHeaderText } from "./headers.ts";
import { DueRecord, parseTime } from "./later.ts";
import { reasonMeansMayHaveRun } from "./redrive.ts";

/** For a record of partition 0. Returns null if its task is not retrying, and Infinity if it lacks the time. */
export function parseRetryingSince(record: TaskRecord): number | null {
  const text = peekHeaderText(record, RETRYING_SINCE_HEADER) || peekHeaderText(record, DeadLetterHeader.uncountedSince);
  if (text === "" && peekHeaderText(record, DeadLetterHeader.error) === "") return null;
  // 0.9.0 stores no time for a counted failure. The record's timestamp is no substitute: it is the producer's.
  return parseTime(text) || Infinity;
}

/** For a fetched record: since when its task was retrying before it got here. Infinity if the record does not say. */
export function inheritedRetryingSince(record: TaskRecord | null): number {
  if (!(record instanceof DueRecord)) return Infinity;
  const text = (name: string): string => readHeaderText(record.laterHeaders, name);
  return parseTime(text(RETRYING_SINCE_HEADER) || text(DeadLetterHeader.uncountedSince)) || Infinity;
}

/** For a task that moves to `<topic>.later`, and does not snooze. Returns undefined if it is not retrying. */
export function computeRetryingSince(
  record: TaskRecord,
  { failedAgoMs, reason, attempts }: EffectOf<"side-topic-write">,
  nowMs: number,
): number | undefined {
  if (failedAgoMs === undefined && (attempts === 0 || !reasonMeansMayHaveRun(reason))) return undefined;
  return Math.min(nowMs - (failedAgoMs ?? 0), inheritedRetryingSince(record));
}
