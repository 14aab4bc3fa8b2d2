/** The messages between a test's process and the process of its test cell's node. All of them are JSON. */
import type { TaskIdRule } from "../../tasks/definition/define.ts";
import type { JsonOptions } from "../../tasks/sending/tasks-request.ts";
import type { FollowUpOptions } from "../../tasks/definition/send.ts";
import type { TaskType } from "../../tasks/definition/task-type.ts";
import type { Judgement } from "../../tasks/errors/outcome-errors.ts";
import { ownBytes, type OwnRecord } from "../../tasks/definition/own-record.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import type { Answers } from "../client/questions.ts";
import type { NodeConfig } from "../../config/option-table.ts";
import type { Message } from "./channel.ts";
import type { TaskOutcome } from "./outcome.ts";

/** What a test can make the cell lose, to put a task in doubt. See `TestSendOptions.lose`. */
export type Loss = "answer" | "request";
export const ANSWER_LOST = "the test cell has lost the answer";

export type NodeSettings = Partial<Pick<NodeConfig, "checkAttemptsMax" | "checkBackoffMs" | "unknownMax">>;

/** A task type without its functions, which stay in the test's process. */
export type TypeData = Omit<
  TaskType,
  "idRule" | "taskId" | "filter" | "hints" | "app" | "relays" | "decode" | "execute" | "check" | "onFailed"
> & {
  readonly idRule?: Exclude<TaskIdRule, Function> | "function" | undefined;
  readonly hasFilter: boolean;
  readonly hasDecode: boolean;
  readonly hasCheck: boolean;
};

export interface CellSettings {
  readonly types: readonly TypeData[];
  readonly node: NodeSettings;
  readonly skipWaits: boolean;
  readonly shiftRunAt: boolean;
  /** See `node/time-limit.ts`. */
  readonly timeoutMs: number;
  readonly isTimeoutGiven: boolean;
  /** A debugger can pause the test's process. */
  readonly isDebugged: boolean;
}

/** Bytes are in base64. */
export interface RecordData {
  readonly offset: number;
  readonly timestampMs: number;
  readonly key: string | null;
  readonly value: string | null;
  readonly headers: readonly (readonly [name: string, value: string])[];
}

export interface NewTaskData {
  readonly id: string;
  readonly record: RecordData;
  readonly lose?: Loss | undefined;
}

/** One call of a handler or a check. The offset of the record identifies the task in its topic. */
export interface CallData {
  readonly number: number;
  readonly topic: string;
  readonly id: string;
  readonly record: RecordData;
  /** The number under which the test's process keeps the result of `decode`; null if the definition has none. */
  readonly payload: number | null;
  /** 0 for a check. */
  readonly attempt: number;
  readonly isLastAttempt: boolean;
  readonly token: string;
  readonly losesAnswer: boolean;
}

export type FollowUpData = JsonOptions & Pick<FollowUpOptions, "id" | "name" | "urgent">;

export interface ErrorData {
  readonly name: string;
  readonly message: string;
}

export interface Thrown extends ErrorData, Judgement {
  readonly rootCause: ErrorData | undefined;
}

/** `wasSkipped`: see `InternalContext.noteSkipped`. */
export type CallEnd = { readonly value?: unknown; readonly wasSkipped?: boolean } | { readonly thrown: Thrown };

/** How a task has ended, as far as the node knows. */
export interface End extends Pick<
  TaskOutcome,
  "topic" | "id" | "result" | "reason" | "closed" | "coalesced" | "elapsedMs"
> {
  readonly offset: number;
  /** The error in the task's dead letter. */
  readonly error: string | undefined;
}

export interface TickRequest {
  readonly topic: string;
  readonly schedule: string;
  /** ISO 8601 with a zone. */
  readonly at?: string;
}

/** A message of the present cell, the folder of a new cell, or a request that the process confirms with "done". */
export type ToProcess = Message | { readonly folder: string } | "end" | "ping";
/** "unused": the process has had no cell for some seconds. */
export type FromProcess = Message | "done" | "unused";

/** What a test asks of its node. The `timeoutMs` of `wait` counts skipped time too. */
export interface NodeCalls extends Answers {
  start(settings: CellSettings): Promise<void>;
  /** Returns the offset of the first task. */
  send(topic: string, tasks: readonly NewTaskData[]): Promise<number>;
  /** Calls `context.send`, and returns the id. */
  followUp(call: number, topic: string, valueBase64: string, options: FollowUpData): Promise<string>;
  roundTrip(): Promise<void>;
  /** A handler has called `context.progress`. */
  noteProgress(): Promise<void>;
  joinBatch(call: number, batch: number): Promise<void>;
  callRefused(call: number, retryAfterMs: number, isQuota: boolean): Promise<void>;
  /** Waits for the end of the tick. Without `at`, it is an extra tick. */
  trigger(request: TickRequest): Promise<End>;
  endOf(topic: string, offset: number): Promise<End>;
  settle(): Promise<readonly End[]>;
  skip(ms: number): Promise<readonly End[]>;
}

/** What a node asks of its test. */
export interface TestCalls {
  decode(topic: string, record: RecordData): Promise<CallEnd>;
  call(call: CallData): Promise<CallEnd>;
  abort(call: number, name: string, message: string): Promise<void>;
  log(level: "warn" | "error", message: string, fields: object): Promise<void>;
}

/**
 * The calls of a node that must be synchronous. The node writes them to standard output, and blocks until standard
 * input has the response.
 */
export interface BlockingCalls {
  /** Blocks the node while the test is at a breakpoint. */
  ping(): null;
  filter(topic: string, record: RecordData): boolean | string;
  taskId(topic: string, record: RecordData): string | null | { readonly message: string };
}

export function toRecordData({ offset, timestampMs, key, value, headers }: TaskRecord): RecordData {
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");
  const list = Object.entries(headers).map(([name, bytes]) => [name, text(bytes)] as const);
  return { offset, timestampMs, key: key && text(key), value: value && text(value), headers: list };
}

export function fromRecordData({ offset, timestampMs, key, value, headers }: RecordData): OwnRecord {
  const bytes = (text: string): Buffer => ownBytes(Buffer.from(text, "base64"))!;
  return {
    offset,
    timestampMs,
    key: key === null ? null : bytes(key),
    value: value === null ? null : bytes(value),
    headers: Object.fromEntries(headers.map(([name, text]) => [name, bytes(text)])),
  };
}
