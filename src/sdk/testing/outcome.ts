/** What a test cell reports about a task. These types are part of `vouch/test`. */
import type { CheckAnswer } from "../../core/protocol/events.ts";

export type TaskResult =
  "executed" | "checked" | "duplicate" | "dead" | "parked" | "dropped" | "cancelled" | "passed-by";

/** A task that a handler or a check has sent with `context.send`. */
export interface FollowUp {
  readonly topic: string;
  readonly id: string;
  readonly payload: unknown;
  /** The option of that name, as a time in ISO 8601. */
  readonly runAt?: string;
  readonly urgent?: true;
}

/** What became of one task. */
export interface TaskOutcome<Topic extends string = string> {
  readonly topic: Topic;
  readonly id: string;
  /** As in `vouch history`. "checked": the check answered "executed". */
  readonly result: TaskResult;
  /** Why a task is dead or parked, as in the header `vouch-reason` of its dead letter. */
  readonly reason: string | undefined;
  /** Only if the task is dead, and its `onFailed` has closed it by returning `"close"`. */
  readonly closed?: true;
  /** Only for a "duplicate" by `coalesce`: the run of another task stands for this one. */
  readonly coalesced?: true;
  /** How often `execute` was called. */
  readonly attempts: number;
  /** What the check answered, in order. "none": it threw, or returned something else. */
  readonly checks: readonly (CheckAnswer | "none")[];
  /** The last thing that `execute` or `check` threw, or why the record is invalid. */
  readonly error: unknown;
  readonly followUps: readonly FollowUp[];
  /** From the send to the end, with the time that was skipped. */
  readonly elapsedMs: number;
}
