/** The outcomes of attempts that did not succeed, with their lines in the log. */
import type { TaskType } from "../api/define.ts";
import { isFailedForGood, OUTAGE, troubleOf } from "../api/outcome-errors.ts";
import { Outcome, type ServiceTrouble } from "../core/protocol/events.ts";
import type { Attempt } from "./attempt.ts";

export const ENDS = {
  failed: { outcome: Outcome.failure, message: "an attempt failed" },
  threw: { outcome: Outcome.threw, message: "an attempt failed, and its effect may have happened" },
  "failed-for-good": { outcome: Outcome.failedForGood, message: "an attempt failed for good: it was the last" },
} as const;
export const SENT_OWN_ID = {
  outcome: Outcome.threwForGood,
  message: "an attempt sent its own task id: it was the last",
} as const;
export const ABORTED = {
  outcome: Outcome.unknown,
  message: "an attempt ended unknown: it was aborted before it ended",
} as const;

/** The error of an aborted handler comes from the abort, and says nothing about the service. */
export function troubleAfter(attempt: Attempt, { check }: TaskType, thrown: unknown): ServiceTrouble | null {
  if (!attempt.aborted) return troubleOf(thrown);
  // Without a check, nobody can find out whether the silent service did the work.
  return attempt.hasTimedOut && check !== null && !isFailedForGood(thrown) ? OUTAGE : null;
}

/** The `result` of a run in a task's story. */
export function resultOf(outcome: Outcome): "snoozed" | "unknown" | "failed" {
  if (outcome === Outcome.snoozed || outcome === Outcome.snoozedInDoubt) return "snoozed";
  return outcome === Outcome.unknown || outcome === Outcome.threw || outcome === Outcome.threwForGood
    ? "unknown"
    : "failed";
}
