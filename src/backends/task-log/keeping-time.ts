/**
 * The mark of a task topic whose finished records its cells delete. Kafka's retention would delete a record whether or
 * not its task has run, so such a topic has none, and a *keeping time* for finished records instead.
 *
 * The mark is a setting of the topic, because `vouch produce` and Terraform create topics and know no cell. Kafka has no
 * settings of a user's own, but `delete.retention.ms` means nothing without compaction, and managed clusters let users
 * set it. Tools that write out every setting give it a round value, also in an event log that must be kept for ever. So
 * only a value that ends in 868 ("VOU" on a telephone) is the mark.
 *
 * Example: `retention.ms=-1` and `delete.retention.ms=604800868` keep finished records for 7 days. With `604800000`,
 * nothing is ever deleted.
 */

/** Kafka's default retention, and the keeping time where no other is known. */
export const KAFKA_RETENTION_MS = 604_800_000;

export const MARK_SETTING = "delete.retention.ms";
const MARK = 868;
const SECOND_MS = 1_000;

/** The settings of a topic that keeps each task until it is finished, and for at least this long. */
export function markedTopicSettings(keepsFinishedMs: number): Readonly<Record<string, number>> {
  const value = Math.ceil(keepsFinishedMs / SECOND_MS) * SECOND_MS + MARK;
  // Nobody outlives a time that is too long for an exact number, so such a topic needs no mark.
  return { "retention.ms": -1, "retention.bytes": -1, ...(Number.isSafeInteger(value) && { [MARK_SETTING]: value }) };
}

/** Returns the keeping time in this value of `MARK_SETTING`, or null if it is no mark. */
export function parseMark(value: number): number | null {
  return Number.isSafeInteger(value) && value % SECOND_MS === MARK ? value - MARK : null;
}
