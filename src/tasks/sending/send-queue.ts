/**
 * Queues outgoing tasks, writes them in batches, and retries until they are stored. The client, `POST /tasks`,
 * `vouch produce` and follow-ups all send through it.
 *
 * Each topic has a queue and at most one write in flight. The sends that come meanwhile share the next write. A failed
 * write is repeated even if it may have been stored: the task ids make the second record a duplicate.
 *
 * Guarantees:
 * - A send ends by its deadline, and its error says which of its tasks are unconfirmed, and whether they may be stored.
 * - A bulk send has no fixed deadline: its time begins again whenever a write of its topic succeeds. The queue is in
 *   order, so each such write brings it nearer to its end, also while it waits behind another bulk send.
 * - No write of a send begins after its sender has abandoned it.
 * - A task that the log refuses fails no other send. If a write of 8 sends is refused, 4 are tried, then 2, then 1.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { describeError, mayBeOneRecord, VouchError } from "../../util/errors.ts";
import { estimateRecordBytes, split } from "../../backends/task-log/split.ts";
import type { OutgoingRecord } from "../../backends/task-log/task-log.ts";
import { SendError, type SendFacts } from "./send-error.ts";

/** A record with its task id. One without an id is not retried once it may be stored, because it would run twice. */
export interface Identified extends OutgoingRecord {
  readonly id: string | null;
}

/**
 * Where the tasks are written; a `TaskProducer` fits. If `send` throws, its tasks count as "may be stored", unless the
 * error is a `SendError` that says otherwise.
 */
export interface Destination<Task> {
  prepare?(topic: string): Promise<void>;
  /** Returns the ids, if they can differ from those of the tasks. */
  send(topic: string, tasks: readonly Task[]): Promise<readonly string[] | void>;
  /** Returns what is known about why the destination does not respond, or "". It is added to a time-out's error. */
  describeProblem?(): string;
  /** Called when all sends in the topic's write have timed out. The write should end, and store nothing later. */
  giveUp?(topic: string): void;
  abort?(): void;
  close(): Promise<void>;
}

export const QUEUE_BYTES_MAX = 67_108_864;
const WRITE_LIMITS = { countMax: 1_000, bytesMax: 524_288 };
const SWEEP_MS = 100;
const BACKOFF_MIN_MS = 25;
const BACKOFF_MAX_MS = 1_000;

/** Asked before each write of a send. It must not throw. */
type IsAbandoned = () => Promise<boolean>;

/** When a send ends although its tasks are not stored. */
interface Patience {
  readonly timeoutMs: number;
  readonly isBulk: boolean;
  readonly isAbandoned?: IsAbandoned | undefined;
}

/** The tasks of one send, or as many of them as fit into a write. */
interface Part<Task> extends Patience {
  readonly tasks: readonly Task[];
  readonly bytes: number;
  readonly queuedAtMs: number;
  readonly resolve: (end: PartResult) => void;
  mayBeStored: boolean;
  isBeingWritten: boolean;
  hasEnded: boolean;
}

type PartResult = { readonly ids: readonly string[] } | { readonly error: VouchError; readonly mayBeStored: boolean };

/** The queue of one topic. */
interface TopicQueue<Task> {
  parts: Part<Task>[];
  /**
   * How many parts may share a write. It is halved to find a task that the log refuses, and doubled after a success.
   */
  sharedMax: number;
  failures: number;
  /** The message of the last retriable failure, or "" after a success. */
  lastFailure: string;
  /** When a write last succeeded. */
  storedAtMs: number;
}

export class SendQueue<Task extends Identified> {
  readonly #destination: Destination<Task>;
  readonly #bytesMax: number;
  readonly #queues = new Map<string, TopicQueue<Task>>();
  #bytes = 0;
  /** How many parts have not ended. */
  #unfinishedParts = 0;
  #sweep: ReturnType<typeof setInterval> | undefined;
  #onIdle: (() => void) | undefined;
  #closing: Promise<void> | null = null;

  constructor(destination: Destination<Task>, { bytesMax = QUEUE_BYTES_MAX } = {}) {
    this.#destination = destination;
    this.#bytesMax = bytesMax;
  }

  /** Resolves with the ids when all tasks are stored. @throws SendError */
  send(
    topic: string,
    tasks: readonly Task[],
    timeoutMs: number,
    isAbandoned?: IsAbandoned,
  ): Promise<readonly string[]> {
    return this.#send(topic, tasks, { timeoutMs, isBulk: false, isAbandoned });
  }

  /** The same, but it times out only after `timeoutMs` without progress. */
  sendBulk(topic: string, tasks: readonly Task[], timeoutMs: number): Promise<readonly string[]> {
    return this.#send(topic, tasks, { timeoutMs, isBulk: true });
  }

  async #send(topic: string, tasks: readonly Task[], patience: Patience): Promise<readonly string[]> {
    const slices = tasks.length === 1 ? [tasks.slice()] : split(tasks, estimateRecordBytes, WRITE_LIMITS);
    const parts = slices.map((own) => ({ tasks: own, bytes: totalBytes(own) }));
    const refusal = this.#findQueueError(parts.reduce((sum, { bytes }) => sum + bytes, 0));
    if (refusal !== null)
      throw buildSendError(topic, tasks, refusal, { mayBeStored: false, unconfirmed: [...tasks.keys()] });
    const ends = await Promise.all(parts.map((part) => this.#add(topic, part, patience)));
    if (ends.length === 1 && "ids" in ends[0]!) return ends[0].ids;
    const failed = ends.find((end) => "error" in end);
    if (failed === undefined) return ends.flatMap((end) => ("ids" in end ? end.ids : []));
    const mayBeStored = ends.some((end) => "ids" in end || end.mayBeStored);
    const isStored = parts.flatMap((part, index) => part.tasks.map(() => "ids" in ends[index]!));
    const unconfirmed = [...tasks.keys()].filter((index) => !isStored[index]);
    throw buildSendError(topic, tasks, failed.error, { mayBeStored, unconfirmed });
  }

  /** Waits until each send has ended. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** Fails the sends that wait, and closes. */
  abort(why: string): Promise<void> {
    const error = new VouchError("closed", why);
    for (const { parts } of this.#queues.values()) for (const part of parts) this.#fail(part, error);
    return this.close();
  }

  async #close(): Promise<void> {
    if (this.#unfinishedParts > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
    this.#destination.abort?.(); // a write can outlast its sends
    await this.#destination.close();
  }

  /**
   * Returns why a send of this size cannot be queued, or null. One send may be larger than the limit if it is alone,
   * because its caller holds that memory anyway.
   */
  #findQueueError(bytes: number): VouchError | null {
    if (this.#closing !== null) return new VouchError("closed", "the client is closed");
    if (this.#bytes === 0 || this.#bytes + bytes <= this.#bytesMax) return null;
    return new VouchError("unavailable", `${this.#bytes} bytes of earlier sends still wait, and ${this.#bytesMax} may`);
  }

  #add(topic: string, { tasks, bytes }: Pick<Part<Task>, "tasks" | "bytes">, patience: Patience): Promise<PartResult> {
    return new Promise((resolve) => {
      const part: Part<Task> = {
        tasks,
        bytes,
        timeoutMs: patience.timeoutMs,
        isBulk: patience.isBulk,
        isAbandoned: patience.isAbandoned,
        queuedAtMs: performance.now(),
        resolve,
        mayBeStored: false,
        isBeingWritten: false,
        hasEnded: false,
      };
      this.#bytes += bytes;
      if (this.#unfinishedParts++ === 0) this.#sweep = setInterval(() => this.#endLateParts(), SWEEP_MS);
      const queue = this.#queues.get(topic);
      if (queue === undefined)
        void this.#run(topic, {
          parts: [part],
          sharedMax: Infinity,
          failures: 0,
          lastFailure: "",
          storedAtMs: -Infinity,
        });
      else queue.parts.push(part);
    });
  }

  async #run(topic: string, queue: TopicQueue<Task>): Promise<void> {
    this.#queues.set(topic, queue);
    while (queue.parts.length > 0) {
      await this.#write(topic, queue);
      queue.parts = queue.parts.filter(({ hasEnded }) => !hasEnded);
      if (queue.failures === 0 || queue.parts.length === 0) continue;
      const pauseMs = Math.min(BACKOFF_MAX_MS, BACKOFF_MIN_MS * 2 ** queue.failures) * (0.5 + Math.random() / 2);
      await sleep(pauseMs, undefined, { ref: false });
    }
    this.#queues.delete(topic);
  }

  async #write(topic: string, queue: TopicQueue<Task>): Promise<void> {
    let parts: readonly Part<Task>[] = [];
    try {
      // The parts are chosen only after this wait. So a send that times out during it is certainly not stored.
      await this.#destination.prepare?.(topic);
      parts = nextParts(queue);
      if (parts.some(({ isAbandoned }) => isAbandoned !== undefined)) parts = await this.#dropAbandoned(parts);
      if (parts.length === 0) return;
      for (const part of parts) part.isBeingWritten = true;
      const tasks = parts.flatMap((part) => part.tasks);
      const ids = (await this.#destination.send(topic, tasks)) ?? idsOf(tasks);
      let at = 0;
      for (const part of parts) this.#end(part, { ids: ids.slice(at, (at += part.tasks.length)) });
      Object.assign(queue, { sharedMax: queue.sharedMax * 2, failures: 0, lastFailure: "" });
      queue.storedAtMs = performance.now();
    } catch (thrown) {
      this.#onWriteFailed(queue, parts, thrown);
    }
  }

  /** Returns the parts that are still to be written. */
  async #dropAbandoned(parts: readonly Part<Task>[]): Promise<readonly Part<Task>[]> {
    const answers = await Promise.all(parts.map(async ({ isAbandoned }) => isAbandoned?.()));
    for (const [index, part] of parts.entries())
      if (answers[index]) this.#fail(part, new VouchError("unavailable", "the caller has left"));
    return parts.filter(({ hasEnded }) => !hasEnded);
  }

  /**
   * After a retriable error, the parts stay queued. After an error that one bad task can cause, they are retried in
   * smaller writes. Otherwise they fail. `parts` is empty if `prepare` has failed.
   */
  #onWriteFailed(queue: TopicQueue<Task>, parts: readonly Part<Task>[], thrown: unknown): void {
    const error = thrown instanceof VouchError ? thrown : new VouchError("task-log", describeError(thrown));
    for (const part of parts) {
      part.isBeingWritten = false;
      part.mayBeStored ||= !(error instanceof SendError) || error.mayBeStored;
      if (part.mayBeStored && part.tasks.some(({ id }) => id === null)) this.#fail(part, error);
    }
    queue.failures = error.retriable ? queue.failures + 1 : 0;
    const mayBeOneTask = error instanceof SendError ? error.code === "usage" : mayBeOneRecord(error);
    if (error.retriable) queue.lastFailure = error.message;
    else if (parts.length > 1 && mayBeOneTask) queue.sharedMax = parts.length >> 1;
    else for (const part of parts.length > 0 ? parts : queue.parts) this.#fail(part, error);
  }

  #endLateParts(): void {
    const now = performance.now();
    for (const [topic, queue] of this.#queues) {
      const late = queue.parts.filter((part) => deadlineOf(part, queue) <= now);
      if (late.length === 0) continue;
      const why = queue.lastFailure || (this.#destination.describeProblem?.() ?? "");
      for (const part of late) {
        const message = `no success within ${Math.round(part.timeoutMs)} ms${why === "" ? "" : `: ${why}`}`;
        this.#fail(part, new VouchError("unavailable", message));
      }
      queue.parts = queue.parts.filter(({ hasEnded }) => !hasEnded);
      if (late.some(isInWrite) && !queue.parts.some(isInWrite)) this.#destination.giveUp?.(topic);
    }
  }

  #fail(part: Part<Task>, error: VouchError): void {
    this.#end(part, { error, mayBeStored: part.mayBeStored || part.isBeingWritten });
  }

  #end(part: Part<Task>, end: PartResult): void {
    if (part.hasEnded) return;
    part.hasEnded = true;
    part.resolve(end);
    this.#bytes -= part.bytes;
    if (--this.#unfinishedParts > 0) return;
    clearInterval(this.#sweep);
    this.#onIdle?.();
  }
}

function deadlineOf<Task>({ queuedAtMs, timeoutMs, isBulk }: Part<Task>, { storedAtMs }: TopicQueue<Task>): number {
  return (isBulk ? Math.max(queuedAtMs, storedAtMs) : queuedAtMs) + timeoutMs;
}

function isInWrite<Task>({ isBeingWritten }: Part<Task>): boolean {
  return isBeingWritten;
}

function nextParts<Task>({ parts, sharedMax }: TopicQueue<Task>): readonly Part<Task>[] {
  const next: Part<Task>[] = [];
  let count = 0;
  let bytes = 0;
  for (const part of parts) {
    if (part.hasEnded) continue;
    count += part.tasks.length;
    bytes += part.bytes;
    const isFull = next.length >= sharedMax || count > WRITE_LIMITS.countMax || bytes > WRITE_LIMITS.bytesMax;
    if (isFull && next.length > 0) break;
    next.push(part);
  }
  return next;
}

function totalBytes(tasks: readonly OutgoingRecord[]): number {
  return tasks.reduce((sum, task) => sum + estimateRecordBytes(task), 0);
}

function idsOf(tasks: readonly Identified[]): readonly string[] {
  return tasks.map(({ id }) => id ?? "");
}

/** Builds the error of a whole send. Its `cause` has only the reason, without the topic and the number of tasks. */
function buildSendError(
  topic: string,
  tasks: readonly Identified[],
  cause: VouchError,
  { mayBeStored, unconfirmed }: Required<Pick<SendFacts, "mayBeStored" | "unconfirmed">>,
): SendError {
  const state = mayBeStored ? "may or may not be stored" : "not stored";
  const some = unconfirmed.length < tasks.length ? `${unconfirmed.length} of ` : "";
  const what = tasks.length === 1 ? `the task for ${topic}` : `${some}${tasks.length} tasks for ${topic}`;
  const verb = mayBeStored ? "" : tasks.length === 1 ? " is" : " are";
  const message = `${what}${verb} ${state}: ${cause.message}`;
  return new SendError(cause.code, message, { ids: idsOf(tasks), mayBeStored, unconfirmed, cause });
}
