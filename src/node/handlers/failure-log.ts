/**
 * Logs the errors of handlers and checks, and keeps each task's last error for the headers of its dead letter. A
 * repeated error is logged only every ten seconds, because a service that is down fails every task.
 */
import { findHttpStatus } from "../../tasks/errors/ambiguous-errors.ts";
import { AttemptResult } from "../../core/protocol/events.ts";
import { type PartitionId, partitionOf, topicIndexOf } from "../../core/protocol/identity.ts";
import {
  bunAdvice,
  causeChain,
  classOf,
  describeRootCause,
  formatStack,
  summarizeError,
  toError,
} from "../../util/errors.ts";
import { LogThrottle } from "../../util/log-throttle.ts";
import type { LogFields, LogTag, RuntimeLog } from "../../util/log.ts";
import type { Operator } from "../../core/protocol/operator.ts";
import type { Attempt } from "./attempt.ts";
import type { TaskError } from "../../tasks/records/dead-letter.ts";

const REMEMBERED_MAX = 2_000;
const RECENT_MAX = 100;
const RECENT_MS = 60_000;
/** Longer than the wait between two checks of a task. */
const CHECK_ERROR_MS = 120_000;
const CHECK_ERROR_LENGTH_MAX = 200;

/** The tasks of a topic that were invalid or failed for good since its last success. */
export interface Refusals {
  readonly count: number;
  readonly lastError: TaskError | null;
}

/** How errors reach the next owner of their partition. See `node/journal/error-hand-over.ts`. */
export interface ErrorExchange {
  /** Whether this node owns the record's partition, and has not committed the record. */
  readonly hasRecord: (partitionId: PartitionId, offset: number) => boolean;
  readonly handOver: (partitionId: PartitionId, offset: number, error: TaskError) => void;
  readonly find: (partitionId: PartitionId, offset: number) => TaskError | null;
  /** Waits until an error that another node has just handed over should have arrived. */
  readonly catchUp: () => Promise<void>;
}

export interface Warning {
  readonly message: string;
  readonly tag?: LogTag;
}

interface LastError {
  readonly partitionId: PartitionId;
  readonly offset: number;
  readonly error: TaskError;
  isHandedOver: boolean;
}

export type FailedCall = Pick<Attempt, "partitionId" | "offset"> & Partial<Pick<Attempt, "progressNote" | "origin">>;

interface ErrorAdditions {
  /** Who has aborted the run. */
  readonly abort?: Operator | undefined;
  /** Is appended to the error's message. */
  readonly advice?: string;
}

interface RecentFailure {
  readonly error: TaskError;
  readonly at: number;
  /** The partition and offset of the task's original record, which all its attempts share. */
  readonly task: string;
}

export class FailureLog {
  /** By topic number. */
  readonly refusals = new Map<number, Refusals>();
  readonly #log: RuntimeLog;
  readonly #throttle: LogThrottle;
  /** By `partitionId:offset`, oldest first. */
  readonly #lastErrors = new Map<string, LastError>();
  /** By topic number, oldest first. */
  readonly #recent = new Map<number, RecentFailure[]>();
  /** By topic number, while the topic's last check gave no answer. */
  readonly #checkErrors = new Map<number, { readonly text: string; readonly at: number }>();
  readonly #now: () => number;
  readonly #exchange: ErrorExchange | undefined;

  constructor(log: RuntimeLog, now: () => number, exchange?: ErrorExchange) {
    this.#exchange = exchange;
    this.#log = log;
    this.#now = now;
    this.#throttle = new LogThrottle(now);
  }

  /** Logs a warning, unless one with the same topic (`about`), message and root cause was logged recently. */
  warn({ message, tag }: Warning, about: string, fields: LogFields, thrown?: unknown): void {
    const error = thrown === undefined ? "" : summarizeError(thrown);
    const suppressedCount = this.#throttle.pass(`${about} ${message} ${describeRootCause(thrown) ?? error}`);
    if (suppressedCount === null) return;
    const stack = thrown === undefined ? "" : formatStack(thrown);
    const all = {
      ...fields,
      ...(error === "" ? {} : { error: error + bunAdvice(error) }),
      ...(stack === "" ? {} : { stack }),
      ...(suppressedCount === 0 ? {} : { repeated: suppressedCount }),
    };
    this.#log("warn", message, all, tag);
  }

  /** Keeps an attempt's error for its task, and for the overview. */
  remember(call: FailedCall, thrown: unknown, additions: ErrorAdditions = {}): void {
    const error = this.rememberForTask(call, thrown, additions);
    const recent = this.#recent.getOrInsertComputed(topicIndexOf(call.partitionId), () => []);
    const { partition, offset } = call.origin ?? { partition: partitionOf(call.partitionId), offset: call.offset };
    const failure = { error: withRateLimit(error, thrown), at: this.#now(), task: `${partition}:${offset}` };
    if (recent.push(failure) > RECENT_MAX) recent.shift();
  }

  /** A failing check is repeated often, so in the overview its errors would crowd out those of the attempts. */
  rememberForTask(
    { partitionId, offset, progressNote = "" }: FailedCall,
    thrown: unknown,
    { abort, advice = "" }: ErrorAdditions = {},
  ): TaskError {
    const key = `${partitionId}:${offset}`;
    this.#lastErrors.delete(key); // `set` alone would not move the key to the end of the map's order
    const own = classOf(thrown) === "InvalidRecord" ? toError(thrown).cause : thrown; // what the user's code threw
    const error: TaskError = {
      name: classOf(thrown),
      message: summarizeError(thrown) + progressNote + advice,
      cause: describeRootCause(own),
      stack: formatStack(thrown),
    };
    const last = { partitionId, offset, error: abort ? { ...error, abort } : error, isHandedOver: false };
    this.#lastErrors.set(key, last);
    if (this.#exchange?.hasRecord(partitionId, offset) === false) this.#handOver(last);
    if (this.#lastErrors.size > REMEMBERED_MAX) this.#lastErrors.delete(this.#lastErrors.keys().next().value!);
    return error;
  }

  /** Call this before the node loses its partitions. */
  handOverAll(): void {
    for (const last of this.#lastErrors.values())
      if (!last.isHandedOver && this.#exchange?.hasRecord(last.partitionId, last.offset) === true) this.#handOver(last);
  }

  #handOver(last: LastError): void {
    last.isHandedOver = true;
    this.#exchange?.handOver(last.partitionId, last.offset, last.error);
  }

  /** The topic's errors in the minute up to its last one, for the overview. Its tasks may wait long for their retries. */
  recentErrors(topicNumber: number): TaskError[] {
    const from = (this.#recent.get(topicNumber)?.at(-1)?.at ?? 0) - RECENT_MS;
    return (this.#recent.get(topicNumber) ?? []).flatMap(({ error, at }) => (at >= from ? error : []));
  }

  /** The last two different tasks that have failed: enough to tell one hopeless task from a broken topic. */
  lastFailedTasks(topicNumber: number): { readonly task: string; readonly agoMs: number }[] {
    const recent = this.#recent.get(topicNumber) ?? [];
    const last = recent.at(-1);
    return [last, recent.findLast(({ task }) => task !== last!.task)]
      .filter((each) => each !== undefined)
      .map(({ task, at }) => ({ task, agoMs: Math.round(this.#now() - at) }));
  }

  /** Call this at the end of each check. `problem` says why it gave no answer, and is "" if it gave one. */
  recordCheck(partitionId: PartitionId, problem: string, thrown: unknown): void {
    const topic = topicIndexOf(partitionId);
    if (problem === "") return void this.#checkErrors.delete(topic);
    this.#checkErrors.set(topic, { text: summarizeError(thrown ?? problem, CHECK_ERROR_LENGTH_MAX), at: this.#now() });
  }

  /** Why the topic's last check gave no answer, for the overview. "" if it gave one, or was long ago. */
  checkError(topicNumber: number): string {
    const last = this.#checkErrors.get(topicNumber);
    return last !== undefined && last.at >= this.#now() - CHECK_ERROR_MS ? last.text : "";
  }

  /** Call this at the end of each attempt, after `remember`. */
  countRefusals({ partitionId, offset }: Attempt, outcome: AttemptResult): void {
    const topic = topicIndexOf(partitionId);
    if (outcome === AttemptResult.success && this.refusals.size > 0) this.refusals.delete(topic);
    if (outcome !== AttemptResult.invalid && outcome !== AttemptResult.failedForGood) return;
    const count = (this.refusals.get(topic)?.count ?? 0) + 1;
    this.refusals.set(topic, { count, lastError: this.errorOf(partitionId, offset) });
  }

  errorOf(partitionId: PartitionId, offset: number): TaskError | null {
    return this.#lastErrors.get(`${partitionId}:${offset}`)?.error ?? this.#exchange?.find(partitionId, offset) ?? null;
  }

  forget(partitionId: PartitionId, offset: number): void {
    this.#lastErrors.delete(`${partitionId}:${offset}`);
  }
}

/** The overview offers a limit after a 429. It has only an error's text, and many clients keep the status out of that. */
function withRateLimit(error: TaskError, thrown: unknown): TaskError {
  try {
    if (!causeChain(thrown).some((each) => findHttpStatus(Object(each)) === 429)) return error;
  } catch {
    return error; // a getter of the user's error has thrown
  }
  const text = error.cause ?? `${error.name}: ${error.message}`;
  return /(?:HTTP|status|code) 429/.test(text) ? error : { ...error, cause: `${text} (HTTP 429)` };
}
