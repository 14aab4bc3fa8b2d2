/**
 * The record of a call of `onFailed`. A node makes it from each dead letter that it fetches for that purpose.
 *
 * The dead letter's headers describe the failed task, and must not steer the call. Say `orders:3:17` died because its
 * `run-at` is no time. The call would die of the same header, and its own dead letter would overwrite `vouch-error`.
 * So each header that Vouch acts on gets a prefix, as in `vouch-failed-run-at`. The call is then an ordinary task
 * without an id, and those headers stay with it through retries and reruns, like a user's.
 */
import type { TaskFailure } from "../definition/define.ts";
import { ownBytes, type OwnRecord } from "../definition/own-record.ts";
import type { RecordHeader, TaskRecord } from "../../backends/task-log/task-log.ts";
import {
  CONNECT_PREFIX,
  DeadLetterHeader,
  describeReason,
  isBookkeepingHeader,
  listHeaders,
  STACK_HEADER,
} from "./dead-letter.ts";
import {
  hasVouchPrefix,
  isSameName,
  PARENT_HEADER,
  readHeaderText,
  REPLAY_HEADER,
  RUN_AT,
  RUN_FIRST,
} from "./headers.ts";
import { isReplayId } from "./replay-id.ts";
import { DEFAULT_HEADER, type TaskName } from "./task-id.ts";

const PREFIX = "vouch-failed-";
const DEAD_REASONS: ReadonlySet<string> = new Set(["attempts", "invalid", "failed-for-good"]);

/** `topic` is where the dead letter is stored. */
export function toFailureCall(letter: TaskRecord, topic: string): TaskRecord {
  const isRedrivenCall = readHeaderText(letter.headers, DeadLetterHeader.origin).startsWith(`${topic}:`);
  if (isRedrivenCall) return letter;
  const headers = listHeaders(letter).map(([name, value]): RecordHeader => [callHeaderName(name), ownBytes(value)]);
  if (readHeaderText(letter.headers, DeadLetterHeader.timestamp) === "")
    headers.push([PREFIX + DeadLetterHeader.timestamp, Buffer.from(String(letter.timestampMs))]);
  return {
    offset: letter.offset,
    timestampMs: readFailedAtMs(letter), // the call has waited only since the failure
    get key(): Uint8Array | null {
      return letter.key;
    },
    get value(): Uint8Array | null {
      return letter.value;
    },
    headers: Object.fromEntries(headers.map(([name, value]) => [name, value ?? Buffer.alloc(0)])),
    headerList: () => headers,
  };
}

/** A dead letter's own timestamp is that of its task, which can be days before the failure. */
export function readFailedAtMs(letter: TaskRecord): number {
  return Number(readHeaderText(letter.headers, DeadLetterHeader.onFailed)) || letter.timestampMs;
}

export function callHeaderName(name: string): string {
  const isActedOn =
    hasVouchPrefix(name) ||
    isBookkeepingHeader(name) ||
    [RUN_AT, RUN_FIRST, DEFAULT_HEADER].some((each) => isSameName(name, each));
  return isActedOn ? PREFIX + name : name;
}

export interface FailureSource {
  readonly topic: string;
  readonly group: string;
  /** The node on which the task failed had an `onFailed` for it. */
  readonly expectsCall: boolean;
}

/** Whose failure this is. It also takes the dead letter itself, because searches read that from the log. */
export function readFailureSource({ headers }: TaskRecord): FailureSource {
  const text = (name: string): string => readHeaderText(headers, PREFIX + name) || readHeaderText(headers, name);
  return {
    topic: text(DeadLetterHeader.origin).split(":")[0]!,
    group: text(DeadLetterHeader.group),
    expectsCall: text(DeadLetterHeader.onFailed) !== "",
  };
}

/** Returns the task that has failed. Like `readFailureSource`, it also takes the dead letter itself. */
export function readFailedTask(record: TaskRecord): TaskName {
  const prefix = isFailureCall(record) ? PREFIX : "";
  const text = (name: string): string => readHeaderText(record.headers, prefix + name);
  return { topic: readFailureSource(record).topic, id: text(DeadLetterHeader.taskId) || text(DeadLetterHeader.origin) };
}

/** True for a call, and for its copies in `.later` and `.failed`. */
export function isFailureCall(record: TaskRecord): boolean {
  return letterText(record, DeadLetterHeader.origin) !== "";
}

/** True if what has failed is the replay of a task that had succeeded. */
export function isAboutReplay(call: TaskRecord): boolean {
  return isReplayId(letterText(call, DeadLetterHeader.taskId)) && letterText(call, REPLAY_HEADER) !== "";
}

export function readFailure(call: OwnRecord): Required<Omit<TaskFailure, "payload">> {
  const reason = letterText(call, DeadLetterHeader.reason) as NonNullable<TaskFailure["reason"]>;
  const { [PARENT_HEADER]: _, ...headers } = readFailedRecord(call).headers;
  const { id } = readFailedTask(call);
  return { id, key: call.key, outcome: outcomeOf(reason), error: readError(call), reason, headers };
}

/**
 * Returns the name from which the ids of the call's follow-ups are derived, or null if that is the call's own.
 *
 * `order-7` can have several dead letters: a kill repeats the write, it was sent twice, or its rerun fails. All their
 * calls get the name `orders:dead` and `order-7`, and so send one refund. No topic has a colon, so the handler's own
 * follow-ups have other ids. A conflict or an invalid record is not the task of that id. And the call of an older dead
 * letter may have sent its follow-ups already, under its own name.
 */
export function findFollowUpSource(call: TaskRecord): TaskName | null {
  const reason = letterText(call, DeadLetterHeader.reason);
  if (letterText(call, DeadLetterHeader.followUps) === "" || reason === "conflict" || reason === "invalid") return null;
  const { topic, id } = readFailedTask(call);
  return { topic: `${topic}:${outcomeOf(reason)}`, id };
}

/** True if the task may be parked because its `decode` has killed a process. A crash leaves no error. */
export function mayHaveCrashed(call: TaskRecord): boolean {
  const reason = letterText(call, DeadLetterHeader.reason);
  return reason === "poison" || (reason === "unknown" && letterText(call, DeadLetterHeader.error) === "");
}

function outcomeOf(reason: string): TaskFailure["outcome"] {
  return DEAD_REASONS.has(reason) ? "dead" : "parked";
}

export interface FailedRecordFacts {
  readonly topic: string;
  readonly id: string;
  /** As the record's journal row has it. */
  readonly position: string;
  /** False if it is parked. */
  readonly isDead: boolean;
  /** It is a conflict or is invalid, so its failure is not that of its task id. */
  readonly isRefused: boolean;
  /** No run of it is known, and no operator has asked for one. */
  readonly isParkedWithoutRun: boolean;
}

/** Like `readFailureSource`, it also takes the dead letter itself. */
export function readFailedRecordFacts(call: TaskRecord): FailedRecordFacts {
  const { reason, taskId, laterPosition, origin, error, overruled } = DeadLetterHeader;
  const prefix = isFailureCall(call) ? PREFIX : "";
  const text = (name: string): string => readHeaderText(call.headers, prefix + name);
  return {
    topic: readFailureSource(call).topic,
    id: text(taskId),
    position: text(laterPosition) || text(origin),
    isDead: outcomeOf(text(reason)) === "dead",
    isRefused: text(reason) === "conflict" || text(reason) === "invalid",
    isParkedWithoutRun: text(reason) === "unknown" && text(error) === "" && text(overruled) === "",
  };
}

/** Returns the failed task's own record, for its `decode`. */
export function readFailedRecord(call: OwnRecord): OwnRecord {
  const headers = Object.entries(call.headers)
    .map(([name, value]) => [name.startsWith(PREFIX) ? name.slice(PREFIX.length) : name, value] as const)
    .filter(([name]) => !isBookkeepingHeader(name));
  return {
    offset: Number(letterText(call, `${CONNECT_PREFIX}offset`)),
    timestampMs: Number(letterText(call, DeadLetterHeader.timestamp)),
    key: ownBytes(call.key),
    value: call.value,
    headers: Object.fromEntries(headers),
  };
}

function readError(call: OwnRecord): Error {
  // PostgreSQL refuses a text with a zero byte.
  const text = (name: string): string => letterText(call, name).replaceAll("\0", "\ufffd");
  const reason = text(DeadLetterHeader.reason);
  const thrownName = text(`${CONNECT_PREFIX}exception.class.name`);
  const name = reason === "conflict" ? "Conflict" : thrownName || "Error";
  const message = text(`${CONNECT_PREFIX}exception.message`) || describeReason(reason);
  const cause = text(DeadLetterHeader.cause);
  const stack = text(STACK_HEADER) || `${name}: ${message}`;
  return Object.assign(new Error(message, cause === "" ? {} : { cause }), { name, stack });
}

function letterText({ headers }: TaskRecord, name: string): string {
  return readHeaderText(headers, PREFIX + name);
}
