/** Converts an unresolved task and its dead letter into the JSON of `/failed/tasks` and `/task/story`. */
import type { FailedTask, OpenTask, ShownBytes } from "../../../admin/api/failures.ts";
import { decodeUtf8Strictly } from "../../../util/utf8.ts";
import { isUserDefined, type TaskType } from "../../../tasks/definition/task-type.ts";
import { isFailureCall, readFailedTask } from "../../../tasks/records/failure-call.ts";
import { readHeaderText } from "../../../tasks/records/headers.ts";
import { DueRecord, isInBacklog, parseWaitingSince } from "../../../tasks/records/later.ts";
import {
  listHeaders,
  isBookkeepingHeader,
  DeadLetterHeader,
  STACK_HEADER,
} from "../../../tasks/records/dead-letter.ts";
import { readTrigger } from "../../../tasks/records/tick.ts";
import { NO_HEADERS, type TaskRecord } from "../../../backends/task-log/task-log.ts";
import { readCancelled, readFailureOffset, readSinceMs } from "../../unresolved/entry-records.ts";
import { DEAD_LETTER_UNREAD, type LoadedEntry } from "./failure-index.ts";

export type RetriedType = Pick<TaskType, "topic"> & Partial<Pick<TaskType, "attemptsMax">>;

const SHOWN_BYTES_MAX = 64 * 1024;
const LISTED_BYTES_MAX = 256;
/** If the limit cuts a UTF-8 character, at most this many of its bytes are left, and must be removed too. */
const CUT_BYTES_MAX = 3;
/** Avro and Protobuf are often valid UTF-8. But text has no control characters other than white space and ESC. */
// oxlint-disable-next-line no-control-regex
const BINARY = /(?![\t\n\r\u001b])\p{Cc}/u;

/** `group` is the task's group of failures. It is null for a delayed task, and `deadLetter` is null if it is gone. */
export function toFailedTask(loaded: LoadedEntry, topic: string): FailedTask {
  const { unresolved, deadLetter, errorHeaders, group } = loaded;
  const text = (name: string): string => readHeaderText(deadLetter?.headers ?? NO_HEADERS, name);
  // If the id was parked again without a run, its first dead letter says how it has run.
  const runText = (name: string): string => (errorHeaders ? readHeaderText(errorHeaders, name) : text(name));
  // The group's error is "" while the dead letter has not been looked for.
  const isGone = deadLetter === null && group !== null && group.error !== "" && group.error !== DEAD_LETTER_UNREAD;
  const cancelled = readCancelled(unresolved);
  return {
    id: unresolved.taskId,
    topic,
    kind: group?.kind ?? "dead",
    reason: group?.reason ?? unresolved.reason,
    rerunNeeds: group?.rerunNeeds ?? "nothing",
    group: group?.key ?? "",
    error: runText(DeadLetterHeader.error),
    ...(isGone && { deadLetterGone: true }),
    ...(cancelled && { cancelled }),
    ...(deadLetter !== null && shownCall(deadLetter, topic, [])),
    attempts: Number(runText(DeadLetterHeader.attempts)) || 0,
    origin: originOf(loaded),
    at: new Date(readSinceMs(unresolved)).toISOString(),
    // The journal offset of the failure. An action can name it, to leave out later failures.
    asOf: readFailureOffset(unresolved) ?? 0,
  };
}

/** The position of the task's original record. Without the dead letter, only the record that has failed is known. */
export function originOf({ unresolved, deadLetter }: LoadedEntry): string {
  return readHeaderText(deadLetter?.headers ?? NO_HEADERS, DeadLetterHeader.origin) || unresolved.origin;
}

/** An "open" task is an unresolved one: dead, parked or delayed. Here `group` is the consumer group. */
export function toOpenTask(
  loaded: LoadedEntry,
  { topic, group, withRecord }: { readonly topic: string; readonly group: string; readonly withRecord: boolean },
): OpenTask {
  const { unresolved, deadLetter } = loaded;
  const record = unresolved.kind === "later" ? DueRecord.of(unresolved.record, topic, group) : deadLetter;
  const trigger = record && readTrigger(record);
  return {
    ...toFailedTask(loaded, topic),
    kind: unresolved.kind === "later" ? "delayed" : unresolved.kind,
    stack: readHeaderText(loaded.errorHeaders ?? deadLetter?.headers ?? NO_HEADERS, STACK_HEADER),
    // The task was moved to `<topic>.later` because its key is at its limit.
    ...(isInBacklog(unresolved.record.headers) && { waitsForKey: true }),
    ...(parseWaitingSince(unresolved.record.headers) !== null && { isMoving: true }),
    ...(trigger && { trigger }),
    dueAt: unresolved.dueAtMs === null ? null : new Date(unresolved.dueAtMs).toISOString(),
    record: withRecord && record !== null ? shownRecord(record) : null,
  };
}

/** The attempts of the topic's `retry`. Unknown on a node without its definition. */
export function plannedAttempts(tasks: readonly RetriedType[], topic: string): number | undefined {
  return tasks.find((type) => type.topic === topic)?.attemptsMax;
}

/** Returns the record's key, value and headers, without the headers that describe its failure. */
export function shownRecord(record: TaskRecord): OpenTask["record"] {
  const own = listHeaders(record).filter(([name]) => !isBookkeepingHeader(name));
  const headers = own.map(([name, value]) => [name, shownBytes(value)] as const);
  return { key: shownBytes(record.key), value: shownBytes(record.value), headers };
}

/**
 * Names the failed task if this record of `topic` is a call of `onFailed`. A call that has been moved says so itself.
 * Until then it is a plain dead letter, and only the node's `types` can tell.
 */
export function shownCall(
  record: TaskRecord,
  topic: string,
  types: readonly Pick<TaskType, "topic" | "failuresOf">[],
): Pick<FailedTask, "failedTask"> {
  const isCall = isFailureCall(record) || types.some((type) => type.topic === topic && !isUserDefined(type));
  return isCall ? { failedTask: readFailedTask(record) } : {};
}

/** A key as a list has it. */
export function shownKey(key: Uint8Array | null): ShownBytes | null {
  return shownBytes(key, LISTED_BYTES_MAX);
}

/** The beginning of a payload, as a list has it. */
export function shownPreview({ value }: TaskRecord): Pick<FailedTask, "preview"> {
  return { preview: shownBytes(value, LISTED_BYTES_MAX) };
}

function shownBytes(whole: Uint8Array | null, bytesMax = SHOWN_BYTES_MAX): ShownBytes | null {
  if (whole === null) return null;
  const bytes = whole.length;
  for (let cut = 0; cut <= (bytes > bytesMax ? CUT_BYTES_MAX : 0); cut++) {
    const text = decodeUtf8Strictly(whole.subarray(0, bytesMax - cut));
    if (text !== null && !BINARY.test(text)) return { text, encoding: "utf8", bytes };
  }
  return { text: Buffer.from(whole.subarray(0, bytesMax)).toString("base64"), encoding: "base64", bytes };
}
