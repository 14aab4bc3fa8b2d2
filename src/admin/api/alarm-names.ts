/**
 * The names of all alarms that a node can raise. Each is a series of the metric `vouch_alarm`, and a heading in
 * docs/reference/alarms.md. `src/node/operations/alarms` raises them.
 */

export const ALARM_NAMES = [
  "calls-lost",
  "clock",
  "coalesce",
  "commit-fatal",
  "copies-gone",
  "dedup-window",
  "event-loop",
  "file",
  "foreign-commit",
  "handler-hangs",
  "ids-deleted",
  "journal",
  "kafka-login",
  "later",
  "no-handler",
  "offsets-lost",
  "order",
  "out-of-range",
  "outbox",
  "partition-unavailable",
  "position-below-from",
  "quota",
  "retention",
  "rights",
  "schedule",
  "set-aside-refused",
  "stalled",
  "start-at",
  "takeover-refused",
  "ticks-skipped",
  "too-few-nodes",
  "topic-fails",
  "topic-settings",
  "truncated",
  "twins-apart",
  "unreadable",
  "verdicts",
] as const;

export type AlarmName = (typeof ALARM_NAMES)[number];

export interface RaisedAlarm {
  readonly alarm: AlarmName;
  /** The topic, partition or node that the alarm is about; "" for an alarm that has no subjects. */
  readonly subject: string;
  readonly message: string;
}
