/**
 * Reads and builds the entries of the index of unresolved tasks (`unresolved-task-index.ts`), which are records in
 * partition 0 of `<topic>.later`. For a delayed task, the requeued record itself is the entry. A dead or parked task
 * has a small entry without the payload, which points to the record that died or was parked.
 *
 * `vouch-checked` is a journal offset: the leader looks for earlier runs of the task only from there on. A conflict is
 * a record with a known task id and another payload. The reason "later-unclear" means that the task may have run.
 */
import { endName, JournalOutcome, sideTopicForOutcome } from "../../core/protocol/outcomes.ts";
import { type Operator, operatorOf } from "../../core/protocol/operator.ts";
import { parseObjectOrEmpty } from "../../util/values.ts";
import type { LetterBatch } from "../../core/protocol/runs.ts";
import type { PartitionReader } from "../../backends/task-log/partition-reader.ts";
import { checkedHeader, parseCheckedText } from "../../tasks/records/checked-header.ts";
import { peekHeaderText } from "../../tasks/records/headers.ts";
import { parseDueTime, WAITING_PARTITION } from "../../tasks/records/later.ts";
import { listHeaders, DeadLetterHeader, MOVED_HEADER } from "../../tasks/records/dead-letter.ts";
import { type CellScope, reasonMeansMayHaveRun } from "../../tasks/records/redrive.ts";
import type { OutgoingHeader, OutgoingRecord, TaskRecord } from "../../backends/task-log/task-log.ts";
import { type EntryKind, KEEPS_CHECKED, SETTLED, TOO_LATE, UNKNOWN } from "./entry-table.ts";

/** This header is only in the entry of a dead or parked task. Its value is "dead" or "parked". */
const KIND_HEADER = "vouch-letter";
/** See `readFirstPark`. Releases before 0.7.0 did not write it. */
const FIRST_PARK_HEADER = "vouch-first-park";
/** See `readCancelled`. Releases before 0.10.0 did not write it. */
const CANCELLED_HEADER = "vouch-cancelled";
/** See `readLetterBatch`. Releases before 0.10.0 did not write it. */
const LETTER_BATCH_HEADER = "vouch-letter-batch";
/** A delayed task whose id was executed meanwhile gets this due time, so that the leader can drop it at once. */
const STALE_DUE_MS = 0;
/**
 * Marks a cancel that came too late. It is no longer than "true", which it replaces, so that Kafka does not refuse the
 * rewritten record as too large.
 */
const LATE = "late";

export interface UnresolvedEntry {
  readonly kind: EntryKind;
  readonly taskId: string;
  /**
   * For a delayed task: the reason in its record's headers. For the others: the name of their outcome in the journal.
   */
  readonly reason: string;
  /**
   * topic:partition:offset. For a delayed task: its original record. For the others: the record that died or was
   * parked.
   */
  readonly origin: string;
  /** null unless the task is delayed. */
  readonly dueAtMs: number | null;
  /** The journal offset in the header `vouch-checked`; null if the entry has none of this dedup epoch. */
  readonly checkedTo: number | null;
  /** The entry in partition 0 of `<topic>.later`. */
  readonly record: TaskRecord;
}

/** Returns null for a tombstone, and for a record of another cell. @throws NewerFormatError */
export function parseEntry(
  record: TaskRecord,
  { group, dedupEpoch }: CellScope,
  dueAtMs: number | null = parseDueTime(record, group),
): UnresolvedEntry | null {
  const named =
    dueAtMs === null && peekHeaderText(record, DeadLetterHeader.group) === group
      ? peekHeaderText(record, KIND_HEADER)
      : "";
  const kind = dueAtMs !== null ? "later" : named === "dead" || named === "parked" ? named : null;
  if (kind === null) return null;
  const taskId = peekHeaderText(record, DeadLetterHeader.taskId);
  const reason = peekHeaderText(record, DeadLetterHeader.reason);
  const origin =
    peekHeaderText(record, DeadLetterHeader.rescheduled) || peekHeaderText(record, DeadLetterHeader.origin);
  const checkedTo = parseCheckedText(peekHeaderText(record, DeadLetterHeader.checked), dedupEpoch);
  return { kind, taskId, reason, origin, dueAtMs, checkedTo, record };
}

/**
 * When the task began to wait, died or was parked. An entry can be written long after its row, so it has the row's
 * time.
 */
export function readSinceMs({ kind, record }: UnresolvedEntry): number {
  const text = kind === "later" ? "" : peekHeaderText(record, DeadLetterHeader.timestamp);
  return /^\d{1,15}$/.test(text) ? Number(text) : record.timestampMs;
}

/**
 * Returns the position of the record because of which the id is parked. That is the entry's origin, unless the id was
 * sent again, and was parked again without a run. Only the dead letter of that first record has the error.
 */
export function readFirstPark({ record, origin }: UnresolvedEntry): string {
  return peekHeaderText(record, FIRST_PARK_HEADER) || origin;
}

/** Returns who has cancelled this dead or parked task with `closeDead`, which could not close it (J16). */
export function readCancelled({ kind, record }: Pick<UnresolvedEntry, "kind" | "record">): Operator | undefined {
  const text = kind === "later" ? "" : peekHeaderText(record, CANCELLED_HEADER);
  if (text === "") return undefined;
  const { by, why } = parseObjectOrEmpty(text);
  return operatorOf({ by: typeof by === "string" ? by : "", why });
}

/**
 * Returns the journal offset of the row in which the task has failed, or null if that is of another dedup epoch. That is
 * the entry's `vouch-checked`, unless the entry was marked later.
 */
export function readFailureOffset({ record, checkedTo }: UnresolvedEntry): number | null {
  const text = peekHeaderText(record, CANCELLED_HEADER);
  const { failedAt } = text === "" || checkedTo === null ? { failedAt: undefined } : parseObjectOrEmpty(text);
  return typeof failedAt === "number" ? failedAt : checkedTo;
}

/** See `WaitingState.journalEnd`. Returns null if the entry does not say. */
export function readMoveOffset({ record }: UnresolvedEntry): number | null {
  const text = peekHeaderText(record, MOVED_HEADER);
  return /^\d{1,15}$/.test(text) ? Number(text) : null;
}

/**
 * Returns the entry of a dead or parked task, marked as cancelled. It gets a new `vouch-checked`, or the next round would
 * read the journal again from a failure that can be months old.
 */
export function markCancelled(entry: UnresolvedEntry, operator: Operator, checked: OutgoingHeader): OutgoingRecord {
  const { record, checkedTo } = entry;
  const headers = replaceHeaders(listHeaders(record), [cancelledHeader(operator, checkedTo ?? 0), checked]);
  return { partition: WAITING_PARTITION, key: record.key, value: record.value, headers };
}

function cancelledHeader(operator: Operator, failedAt: number): OutgoingHeader {
  return [CANCELLED_HEADER, JSON.stringify({ ...operatorOf(operator), failedAt })];
}

/**
 * Where the task's dead letter was written, or null if its row did not say. It is only a hint: the topic may have been
 * mirrored or created again since.
 */
export function readLetterBatch({ record }: UnresolvedEntry): LetterBatch | null {
  const match = /^(\d{1,4}):(\d{1,15}):(\d{1,3})$/.exec(peekHeaderText(record, LETTER_BATCH_HEADER));
  return match && [Number(match[1]), Number(match[2]), Number(match[3])];
}

/** Derives the flags of `entry-table.ts` from an entry. */
export function computeFlags(entry: Pick<UnresolvedEntry, "kind" | "reason" | "dueAtMs" | "record">): number {
  const { kind, reason, dueAtMs, record } = entry;
  // A conflict shares its id with another task. That task's outcome must not resolve the conflict's entry.
  if (dueAtMs === STALE_DUE_MS || reason === endName(JournalOutcome.conflict)) return SETTLED;
  // A dead or parked task is not changed by a later row with an unknown outcome, so it gets the flag too.
  if (kind !== "later") return UNKNOWN;
  const cancelling = peekHeaderText(record, DeadLetterHeader.cancelling);
  return (
    (reasonMeansMayHaveRun(reason) ? UNKNOWN : 0) |
    (cancelling ? KEEPS_CHECKED : 0) |
    (cancelling === LATE ? TOO_LATE : 0)
  );
}

/** The row of a dead or parked task, at `offset` of the journal. */
export interface DeadLetterRow {
  readonly taskId: string;
  /** The row's `JournalOutcome`. */
  readonly end: number;
  /** topic:partition:offset of the record that died or was parked. */
  readonly position: string;
  /** The hash of the record's value. */
  readonly payload: string;
  readonly offset: number;
  readonly atMs: number;
  /** See `readFirstPark`. */
  readonly firstPark?: string | undefined;
  /** See `readCancelled`. */
  readonly cancelled?: Operator | undefined;
  readonly letter?: LetterBatch | undefined;
}

export function buildDeadLetterEntry(row: DeadLetterRow, { group, dedupEpoch }: CellScope): OutgoingRecord {
  const { taskId, end, position, payload, offset, atMs, firstPark = position } = row;
  const kind = sideTopicForOutcome(end)!;
  const headers: OutgoingHeader[] = [
    [KIND_HEADER, kind],
    [DeadLetterHeader.group, group],
    [DeadLetterHeader.taskId, taskId],
    [DeadLetterHeader.reason, endName(end)],
    [DeadLetterHeader.origin, position],
    [DeadLetterHeader.timestamp, String(atMs)],
    checkedHeader(dedupEpoch, offset),
  ];
  if (firstPark !== position) headers.push([FIRST_PARK_HEADER, firstPark]);
  if (row.cancelled !== undefined) headers.push(cancelledHeader(row.cancelled, offset));
  if (row.letter !== undefined) headers.push([LETTER_BATCH_HEADER, row.letter.join(":")]);
  // The key makes a task's newest entry replace the one before. A conflict shares its id with other tasks, so its key
  // also has the hash of its payload. The word "letter" is part of stored keys, so it must not change.
  const what = end === JournalOutcome.conflict ? `conflict-${payload}` : "letter";
  return { partition: WAITING_PARTITION, key: `${group} ${what} ${taskId}`, value: kind, headers };
}

/** The header that each kind of journal update sets in the record of a delayed task. */
const REVISIONS = {
  executed: [DeadLetterHeader.due, new Date(STALE_DUE_MS).toISOString()],
  unknown: [DeadLetterHeader.reason, "later-unclear"],
  cancelling: [DeadLetterHeader.cancelling, "true"],
  tooLate: [DeadLetterHeader.cancelling, LATE],
} as const;

/**
 * Returns the record that replaces a delayed task's record after a journal update. It keeps the old record's time in a
 * header.
 */
export function rewriteEntry(
  { record }: UnresolvedEntry,
  update: keyof typeof REVISIONS,
  checked: OutgoingHeader,
): OutgoingRecord {
  const newHeaders = REVISIONS[update];
  const hasTime = peekHeaderText(record, DeadLetterHeader.timestamp) !== "";
  const time: OutgoingHeader[] = hasTime ? [] : [[DeadLetterHeader.timestamp, String(record.timestampMs)]];
  const headers = replaceHeaders(listHeaders(record), [newHeaders, checked, ...time]);
  return { partition: WAITING_PARTITION, key: record.key, value: record.value, headers };
}

/** Returns `headers` with the new ones added. These replace headers of the same name. */
export function replaceHeaders(
  headers: readonly OutgoingHeader[],
  newHeaders: readonly OutgoingHeader[],
): OutgoingHeader[] {
  return [...headers.filter(([name]) => !newHeaders.some(([other]) => other === name)), ...newHeaders];
}

/** `offsets` must rise. Leaves out records that were deleted. */
export async function* readEntries(
  reader: PartitionReader,
  offsets: readonly number[],
  cell: CellScope,
): AsyncGenerator<UnresolvedEntry> {
  for await (const found of reader.readOffsets(offsets))
    yield* found.flatMap(([, record]) => (record && parseEntry(record, cell)) ?? []);
}
