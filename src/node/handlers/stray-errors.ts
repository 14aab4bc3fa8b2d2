/**
 * Writes stray errors to the journal. A stray error comes from a handler or a check, but not through its promise.
 *
 * Example: a handler calls `pay(task)` without `await`, and returns. Its task is executed. 50 ms later the provider
 * refuses, and the promise is rejected. That cannot change the outcome, and the promise may as well have been a call
 * that does not matter. So an operator decides: the error is in the task's story, and an alarm offers the replay.
 *
 * An error is held until its run has ended, because only then is it known whether the task counts as executed, and
 * whether the handler has awaited the promise after all, as in `const b = mail(); await pay(); await b`.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { type PartitionId, partitionOf } from "../../core/protocol/identity.ts";
import { isUserDefined, type TaskType } from "../../tasks/definition/task-type.ts";
import { classOf, describeError, formatStack, summarizeError } from "../../util/errors.ts";
import type { RuntimeLog } from "../../util/log.ts";
import type { JournalStray, StrayRun } from "../../core/protocol/runs.ts";
import type { Attempt, Stray, StraySink } from "./attempt.ts";

const WRITE_EVERY_MS = 50;
/** Further errors are only in the log. */
const HELD_MAX = 10_000;
const RECORD_STRAYS_MAX = 200;
const ERROR_LENGTH_MAX = 200;

export interface StrayErrorsOptions {
  readonly nodeId: string;
  readonly hashesIds: boolean;
  readonly tasks: readonly TaskType[];
  readonly names: { topicOf(partitionId: PartitionId): string };
  readonly now: () => number;
  readonly cellMs: () => number;
  readonly write: (strays: readonly JournalStray[]) => Promise<unknown>;
  readonly log: RuntimeLog;
}

interface Held extends Pick<JournalStray, "atMs" | "error"> {
  readonly stray: Stray;
  readonly attempt: Attempt | null;
  /** An earlier round has seen the end of the run. The event `rejectionHandled` can come a turn after that end. */
  hasEnded: boolean;
}

export function rejectionText(thrown: unknown): string {
  return `a promise was rejected and nobody awaited it: ${describeError(thrown)}; to do: await every promise in the handler that makes it`;
}

export class StrayErrors implements StraySink {
  readonly #options: StrayErrorsOptions;
  readonly #held = new Set<Held>();
  /** By the first run of a batch, in whose async context the user's function is called. */
  readonly #batches = new WeakMap<Attempt, readonly Attempt[]>();
  /** The journal must not be written in a handler's async context, or its errors would be blamed on that handler. */
  readonly #outside = AsyncLocalStorage.snapshot();
  #lastBatch: Attempt[] = [];
  #timer: ReturnType<typeof setTimeout> | null = null;
  #writing: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(options: StrayErrorsOptions) {
    this.#options = options;
  }

  /** The runs of a batch join it one after another. */
  joinBatch(attempt: Attempt): void {
    if (this.#lastBatch[0]?.batch !== attempt.batch) this.#batches.set(attempt, (this.#lastBatch = []));
    this.#lastBatch.push(attempt);
  }

  addRejection(source: Attempt | null, stray: Stray): void {
    const taskIds = source && this.#batches.get(source)?.map((each) => each.logFields().taskId);
    const fields = { ...source?.logFields(), ...(taskIds && { taskIds }), stack: formatStack(stray.thrown) };
    this.#options.log("error", rejectionText(stray.thrown), fields);
    this.add(source, stray);
  }

  /** An error of a batch belongs to each of its tasks. */
  add(source: Attempt | null, stray: Stray): void {
    const { hashesIds, cellMs } = this.#options;
    const name = classOf(stray.thrown).slice(0, ERROR_LENGTH_MAX);
    const error = hashesIds ? name : `${name}: ${summarizeError(stray.thrown, ERROR_LENGTH_MAX)}`;
    const atMs = Math.floor(cellMs());
    for (const attempt of (source && this.#batches.get(source)) ?? [source])
      if (this.#held.size < HELD_MAX) this.#held.add({ stray, attempt, atMs, error, hasEnded: false });
    this.#outside(() => this.#schedule());
  }

  /** Writes what it can. Call this before the node's shutdown marker. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer ?? undefined);
    await this.#writing;
    await this.#writeEnded();
  }

  #schedule(): void {
    if (this.#timer !== null || this.#isClosed || this.#held.size === 0) return;
    this.#timer = setTimeout(() => {
      this.#writing = this.#writeEnded().then(() => {
        this.#timer = null;
        this.#schedule();
      });
    }, WRITE_EVERY_MS);
  }

  async #writeEnded(): Promise<void> {
    const { write, log } = this.#options;
    const strays = this.#takeEnded();
    try {
      while (strays.length > 0) await write(strays.splice(0, RECORD_STRAYS_MAX));
    } catch (error) {
      log(
        "warn",
        `errors that nobody caught are only in this log, and not in the journal: ${describeError(error)}`,
        {},
      );
    }
  }

  #takeEnded(): JournalStray[] {
    const strays: JournalStray[] = [];
    for (const held of this.#held) {
      const { stray, attempt, atMs, error } = held;
      const hadEnded = held.hasEnded;
      held.hasEnded = attempt === null || attempt.parent() === null;
      if (!(this.#isClosed ? held.hasEnded : hadEnded)) continue;
      this.#held.delete(held);
      // Only the first error of a run is written, because a timer that it has left behind can throw for ever.
      if (stray.isAwaited || attempt?.hasStrayError === true) continue;
      if (attempt !== null) attempt.hasStrayError = true;
      strays.push({ node: this.#options.nodeId, atMs, error, ...(attempt && { run: this.#describeRun(attempt) }) });
    }
    return strays;
  }

  #describeRun(attempt: Attempt): StrayRun {
    const { tasks, names, now, cellMs } = this.#options;
    const topic = names.topicOf(attempt.partitionId);
    const { task, taskId = task } = attempt.logFields();
    return {
      task: [topic, partitionOf(attempt.partitionId), attempt.offset],
      taskId,
      attempt: attempt.attempt,
      beganAtMs: Math.floor(cellMs() - (now() - attempt.startedAtMs)),
      hasSucceeded: attempt.hasSucceeded,
      hasCheck: attempt.hasCheck,
      isFailureCall: tasks.some((type) => type.topic === topic && !isUserDefined(type)),
    };
  }
}
