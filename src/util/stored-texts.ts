/** **These words must not change.** Stored dead letters have them, or are grouped by them. */

/** Begins the stored error of an aborted task, whose reason is "poison". */
export const ABORTED_BY = "aborted by ";
/** The `error` of a group whose dead letters have expired or were deleted. Its `key` depends on this text. */
export const DEAD_LETTER_GONE = "(the letter is gone)";
/** The stored error of a task that is parked although its check has found it. Its reason is "unknown". */
export const FOLLOW_UP_MISSING =
  "the check has found the effect, but sent no follow-up, which may be lost (alarm check-follow-ups)";
