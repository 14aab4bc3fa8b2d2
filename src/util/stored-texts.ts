/** **These words must not change.** Stored dead letters have them, or are grouped by them. */

/** Begins the stored error of an aborted task, whose reason is "poison". */
export const ABORTED_BY = "aborted by ";
/** The `error` of a group whose dead letters have expired or were deleted. Its `key` depends on this text. */
export const DEAD_LETTER_GONE = "(the letter is gone)";
