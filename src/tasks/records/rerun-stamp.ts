/**
 * What a rerun carries: when it was ordered, and how its task had failed. The task returns to that failure if the rerun
 * is taken back (J16), or is parked again without a run (J14).
 *
 * All reruns of a task have the same origin, so a cancel marker can tell them apart only by that time. The stamp is a
 * kept header (`later.ts`). So every release copies it to the rerun's retries, and leaves it out of a dead letter.
 */
import { isRerun } from "../../core/protocol/decisions.ts";
import { isDeadOrParked, JournalOutcome } from "../../core/protocol/outcomes.ts";
import type { OutgoingHeader, TaskRecord } from "../../backends/task-log/task-log.ts";
import { parseObjectOrEmpty } from "../../util/values.ts";
import { DeadLetterHeader, parseTaskError, RERUN_HEADER, STACK_HEADER, type TaskError } from "./dead-letter.ts";
import { readHeaderText } from "./headers.ts";
import type { DueRecord } from "./later.ts";
import { parseRedriveHeaders } from "./redrive.ts";

export interface RerunStamp {
  /** When the command began, by the cell's clock. */
  readonly orderedAtMs: number;
  /** Undefined for a replay, which has no failure to return to. */
  readonly outcome: JournalOutcome | undefined;
  readonly attempts: number;
  readonly error: TaskError | null;
}

export function stampHeader(headers: TaskRecord["headers"], orderedAtMs: number, outcome: number): OutgoingHeader {
  const attempts = Number(readHeaderText(headers, DeadLetterHeader.attempts)) || 0;
  const error = readHeaderText(headers, DeadLetterHeader.error);
  const cause = readHeaderText(headers, DeadLetterHeader.cause);
  return [RERUN_HEADER, JSON.stringify({ orderedAtMs, outcome, attempts, error, cause })];
}

/**
 * Releases before 0.8.0 wrote no stamp. The first record of such a rerun was due when it was written, and its retries
 * count as older than any marker.
 */
export function readStamp({ headers, laterHeaders, decision, dueAtMs }: DueRecord): RerunStamp {
  const { orderedAtMs, outcome, attempts, error, cause } = parseObjectOrEmpty(readHeaderText(headers, RERUN_HEADER));
  const text = (value: unknown): string => (typeof value === "string" ? value : "");
  const wasOverruled = readHeaderText(headers, DeadLetterHeader.decision) === "run";
  const guessedOutcome = wasOverruled ? JournalOutcome.parked : JournalOutcome.dead;
  const failure = typeof outcome === "number" && isDeadOrParked(outcome) ? (outcome as JournalOutcome) : guessedOutcome;
  return {
    orderedAtMs: Number(orderedAtMs) || (decision !== null && isRerun(decision.action) ? dueAtMs : 0),
    outcome: outcome === JournalOutcome.executed ? undefined : failure,
    attempts: Number(attempts) || 0,
    error: parseTaskError(text(error), text(cause), readHeaderText(laterHeaders, STACK_HEADER)),
  };
}

/** True for a rerun, its retries and their reschedules. Their own headers still have the origin of the dead letter. */
export function belongsToRerun({ decision, headers, origin }: DueRecord, topic: string): boolean {
  if (decision !== null && decision.action !== "reschedule") return isRerun(decision.action);
  const deadLetterOrigin = parseRedriveHeaders(headers, topic)?.origin;
  return deadLetterOrigin?.[0] === origin.partition && deadLetterOrigin[1] === origin.offset;
}
