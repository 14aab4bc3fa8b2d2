/** Every alarm that a node can raise. Each is a series of `vouch_alarm`, and a heading in docs/reference/alarms.md. */
export const ALARM_NAMES = [
  "clock",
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
  "partition-unavailable",
  "position-below-from",
  "quota",
  "rights",
  "schedule",
  "set-aside-refused",
  "stalled",
  "start-at",
  "takeover-refused",
  "ticks-skipped",
  "too-few-nodes",
  "topic-fails",
  "truncated",
  "twins-apart",
  "unreadable",
  "verdicts",
] as const;

export type AlarmName = (typeof ALARM_NAMES)[number];

export interface RaisedAlarm {
  readonly alarm: AlarmName;
  /** The topic, partition or node, if the alarm is raised for each by itself; else "". */
  readonly subject: string;
  readonly message: string;
}
