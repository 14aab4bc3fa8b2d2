/**
 * The format of a dead letter: the copy of a failed task's record in `<topic>.dead`, or of a parked one in
 * `<topic>.parked`. It has the original key, value and headers, and more headers that say what happened to the task.
 * The records in `<topic>.later` build on this format (`later.ts`). `redrive.ts` reads dead letters that come back.
 *
 * To redrive a dead letter is to write it back to its topic. A task is parked when an operator must decide about it.
 * The dedup epoch is a number that an operator raises to make the cell forget all task ids. A due partition is any
 * partition of `<topic>.later` but 0.
 */
import { formatPartition } from "../../core/protocol/identity.ts";
import type { Operator } from "../../core/protocol/operator.ts";
import type { OutgoingHeader, OutgoingRecord, RecordHeader, TaskRecord } from "../../backends/task-log/task-log.ts";
import { readHeaderText } from "./headers.ts";

export const DeadLetterHeader = {
  /** If an operator redrives the dead letter (sends it back to its topic), the task keeps this id (J6). */
  taskId: "vouch-task-id",
  reason: "vouch-reason",
  attempts: "vouch-attempts",
  origin: "vouch-origin", // the position of the original record, as topic:partition:offset
  laterPosition: "vouch-place", // the position in `<topic>.later` at which the task died or was parked, if it was there
  rescheduled: "vouch-rescheduled", // the position of the last reschedule, which now counts as the original (J14)
  error: "vouch-error",
  cause: "vouch-cause",
  timestamp: "vouch-timestamp", // the original record's timestamp, if this record has the present time instead
  dedupEpoch: "vouch-dedup-epoch",
  firstEpoch: "vouch-first-epoch", // the dedup epoch of the original record, if that is an earlier one (J6)
  group: "vouch-group", // the consumer group of the cell; other groups skip the record when it is redriven (J6)
  onFailed: "vouch-on-failed", // when the task failed; only if its definition had an `onFailed`
  followUps: "vouch-follow-ups", // "by-task": the follow-ups of its `onFailed` get their ids from the task
  // The next three are only for a conflict, a record with a known task id and another payload: its own hash, then the
  // hash and the position of the earlier record.
  payloadHash: "vouch-payload-hash",
  conflictPayloadHash: "vouch-conflict-payload-hash",
  conflictOrigin: "vouch-conflict-origin",
  /** To run a parked task, an operator adds this header with the value "run" and redrives the dead letter (J8). */
  decision: "vouch-decision",
  /**
   * An operator has declared once that an earlier run "did not happen". A second such request may be a repeat of the
   * first, so it is refused unless it shows that the operator has seen the newer run (J14).
   */
  overruled: "vouch-overruled",
  parkedAt: "vouch-parked-at", // the position of the parked record that a decision refers to, if it is not the origin
  // Only records in `<topic>.later` have the following headers.
  format: "vouch-format", // the version of the record's format; 1 if the header is missing
  due: "vouch-due", // when the task runs
  backlog: "vouch-backlog", // if it equals `vouch-due`, the task waits for its key and not for that time (R28)
  key: "vouch-key", // the key that the record had in the user's topic
  noValue: "vouch-no-value", // the record had no value in the user's topic
  uncountedRetries: "vouch-excuses", // the number of uncounted retries: failures that used no attempt (R23i)
  uncountedSince: "vouch-excused-since", // the time of the first of them
  runs: "vouch-runs", // numbers with commas between them; see `formatRuns`
  turn: "vouch-turn", // chooses the due partition of a task that has failed, or moves to an idle node
  checked: "vouch-checked", // dedupEpoch:offset; no row of the journal below this offset forbids a run (J13)
  cancelling: "vouch-cancelling", // a cancel was announced, so `vouch-checked` must not advance past its row (J14)
  trigger: "vouch-trigger", // in the records of a tick that an operator has triggered: a `Trigger`, as JSON
  ends: "vouch-ends", // in a tombstone, the offset that it deletes; in a due record, the offset at which it waited
} as const;

/** Kafka Connect's names for the same facts. Tools that show dead letters look for these headers. */
export const CONNECT_PREFIX = "__connect.errors.";
export const STACK_HEADER = `${CONNECT_PREFIX}exception.stacktrace`;
/** See `rerun-stamp.ts`. With this prefix, every release knows that the header is not the user's. */
export const RERUN_HEADER = `${CONNECT_PREFIX}vouch-rerun`;
/** Only in `<topic>.later`: see `DueRecord.renewal`. It has the prefix for the same reason. */
export const RENEWAL_HEADER = `${CONNECT_PREFIX}vouch-renewal`;
/** Only in `<topic>.later`: see `retrying.ts`. It has the prefix for the same reason. */
export const RETRYING_SINCE_HEADER = `${CONNECT_PREFIX}vouch-retrying-since`;
/** Only in `<topic>.later`: see `WaitingState.journalEnd`. It has the prefix for the same reason. */
export const MOVED_HEADER = `${CONNECT_PREFIX}vouch-moved`;
/** Only in `<topic>.later`: see `WaitingState.waitingSinceMs`. It has the prefix for the same reason. */
export const WAITING_SINCE_HEADER = `${CONNECT_PREFIX}vouch-waiting-since`;

const OWN_HEADERS: ReadonlySet<string> = new Set(Object.values(DeadLetterHeader));

const REASONS: Readonly<Record<string, string>> = {
  attempts: "every attempt failed",
  invalid: "its record has no usable task id or payload, and its handler was not started",
  "failed-for-good": "its handler said that no attempt can succeed",
  poison: "its runs took their process down, or did not end when they were told to, or an operator aborted one",
  unknown: "nobody can say whether it ran",
  conflict: "its task id was executed with another payload",
};

/** Explains a value of the header `vouch-reason`. */
export function describeReason(reason: string): string {
  return REASONS[reason] ?? reason;
}

export interface TaskError {
  readonly name: string; // the error's class
  readonly message: string;
  readonly cause?: string | undefined; // class and message of the innermost cause
  readonly stack?: string | undefined;
  /** Only for an operator's abort. It is for the task's row, which the partition's next owner may write. */
  readonly abort?: Operator;
}

/** The arguments are the texts of an error's three headers. Returns null if there was no error. */
export function parseTaskError(error: string, cause: string, stack: string): TaskError | null {
  const [, name, message] = /^(.*?): (.*)$/s.exec(error) ?? [];
  return name === undefined || message === undefined ? null : { name, message, cause: cause || undefined, stack };
}

/** The earlier record that has the same task id and another payload. Hashes are 16 hexadecimal digits. */
export interface DeadLetterConflict {
  readonly origin: string;
  readonly payloadHash: string;
  readonly ownPayloadHash: string;
}

export interface DeadLetterContent {
  readonly record: TaskRecord;
  readonly topic: string;
  readonly partition: number;
  readonly taskId: string | null; // null if the record has no valid id
  readonly reason: string;
  readonly attempts: number;
  readonly error: TaskError | null;
  readonly conflict: DeadLetterConflict | null;
  readonly dedupEpoch: number;
  /** The dedup epoch of the task's original record, if that is an earlier one. */
  readonly firstEpoch?: string | undefined;
  readonly group: string;
  /** The time of the failure, if the definition has an `onFailed`. */
  readonly onFailedAtMs?: number | undefined;
  /** False in `<topic>.later`. The follow-ups of a dead letter without this header, as of 0.6.0, get other ids. */
  readonly hasFollowUpsByTask?: boolean;
  /** The position of the parked record, and whether an operator has decided that its task runs (J8). */
  readonly parked: { readonly at: string; readonly isDecided: boolean } | null;
  /** True if the dead letter keeps the timestamp of its record. Otherwise it gets the present time. */
  readonly keepsTime: boolean;
  /** Only for a record in `<topic>.later`: its header `vouch-checked`. */
  readonly checked?: OutgoingHeader;
}

export function buildDeadLetter(content: DeadLetterContent): OutgoingRecord {
  const { record, topic, partition, taskId, reason, attempts, error, conflict, dedupEpoch, keepsTime } = content;
  const { group, parked } = content;
  // `record.origin` is set only if the record comes from `<topic>.later`. It is the position of the original record.
  const origin = record.origin ?? { partition, offset: record.offset };
  const addedHeaders = presentHeaders([
    [DeadLetterHeader.taskId, taskId],
    [DeadLetterHeader.reason, reason],
    [DeadLetterHeader.attempts, attempts],
    [DeadLetterHeader.origin, `${topic}:${origin.partition}:${origin.offset}`],
    [DeadLetterHeader.laterPosition, record.origin && `${formatPartition(topic, partition)}:${record.offset}`],
    [DeadLetterHeader.rescheduled, record.rescheduledAt],
    [DeadLetterHeader.error, error === null ? undefined : `${error.name}: ${error.message}`],
    [DeadLetterHeader.cause, error?.cause],
    [DeadLetterHeader.timestamp, keepsTime ? undefined : record.timestampMs],
    [DeadLetterHeader.dedupEpoch, dedupEpoch],
    [DeadLetterHeader.firstEpoch, content.firstEpoch],
    [DeadLetterHeader.group, group],
    [DeadLetterHeader.onFailed, content.onFailedAtMs],
    [DeadLetterHeader.followUps, content.hasFollowUpsByTask === true ? "by-task" : undefined],
    [DeadLetterHeader.decision, parked?.isDecided === true ? "run" : undefined],
    [DeadLetterHeader.overruled, wasOverruled(record) ? "true" : undefined],
    [DeadLetterHeader.parkedAt, parked?.at],
    [DeadLetterHeader.payloadHash, conflict?.ownPayloadHash],
    [DeadLetterHeader.conflictPayloadHash, conflict?.payloadHash],
    [DeadLetterHeader.conflictOrigin, conflict?.origin],
    [`${CONNECT_PREFIX}topic`, topic],
    [`${CONNECT_PREFIX}partition`, origin.partition],
    [`${CONNECT_PREFIX}offset`, origin.offset],
    [`${CONNECT_PREFIX}exception.class.name`, error?.name],
    [`${CONNECT_PREFIX}exception.message`, error?.message],
    [STACK_HEADER, error?.stack || undefined],
  ]);
  if (content.checked !== undefined) addedHeaders.push(content.checked);
  return {
    key: record.key,
    value: record.value,
    headers: [...listHeaders(record).filter(([name]) => !isBookkeepingHeader(name)), ...addedHeaders],
    preferredPartition: origin.partition,
    ...(keepsTime ? { timestampMs: record.timestampMs } : {}),
  };
}

/** Leaves out the headers without a value, and writes numbers as texts. */
export function presentHeaders(
  headers: readonly (readonly [name: string, value: OutgoingHeader[1] | number | undefined])[],
): OutgoingHeader[] {
  return headers.flatMap(([name, value]): OutgoingHeader[] =>
    value === undefined || value === null ? [] : [[name, typeof value === "number" ? String(value) : value]],
  );
}

/** True if an operator has declared that a run of this record's task "did not happen". */
export function wasOverruled({ headers }: TaskRecord): boolean {
  return (
    readHeaderText(headers, DeadLetterHeader.decision) === "run" ||
    readHeaderText(headers, DeadLetterHeader.overruled) !== ""
  );
}

/** Returns the headers as a list, with repeated names if the log keeps those. */
export function listHeaders(record: TaskRecord): readonly RecordHeader[] {
  return record.headerList?.() ?? Object.entries(record.headers);
}

/** True for the headers that Vouch adds to a dead letter or a requeued record. A redriven record still has them. */
export function isBookkeepingHeader(name: string): boolean {
  return OWN_HEADERS.has(name.toLowerCase()) || name.startsWith(CONNECT_PREFIX);
}
