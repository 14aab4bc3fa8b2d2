/**
 * Makes a handler from a function that takes many tasks. For the node, each task stays a run of its own, with its slot
 * and its time limit. docs/tasks/batches.md has the rules.
 */
import { RecentMap } from "../core/collections/recent-map.ts";
import { describeError, TaskModuleError } from "../support/errors.ts";
import { shownField } from "../support/values.ts";
import { clockedController } from "./clocked-signal.ts";
import type { AppContext, ContextFor, SendingContext, Task, TaskContext } from "./define.ts";
import { endOf, NothingHappened, OutcomeUnknown, sharedFailure, snoozeMsOf, troubleOf } from "./outcome-errors.ts";
import { integerViolations } from "./violations.ts";

/** An error counts as if the task's own handler had thrown it. `undefined`: nobody knows. */
export type BatchOutcome = "executed" | Error | undefined;

export interface BatchContext {
  /** Aborted with the signal of any of the tasks. */
  readonly signal: AbortSignal;
  /** The context of each task, in their order. */
  readonly contexts: readonly SendingContext[];
}

export interface BatchOptions {
  /** The most tasks in one batch. Each takes a slot, so `concurrency` limits a batch too. Default: 100. */
  readonly size?: number | undefined;
  /** How long the first task of a batch waits for more. Default: 10. */
  readonly waitMs?: number | undefined;
}

type Returned = void | readonly BatchOutcome[];
type BatchHandler<T, App = unknown> = (
  tasks: readonly Task<T>[],
  context: BatchContext & { readonly app: App },
) => Returned | PromiseLike<Returned>;

const RANGES: Readonly<Record<string, readonly [number, number]>> = { size: [1, 100_000], waitMs: [0, 3_600_000] };
const SUSPECTS_MAX = 200_000;
const ONE_ATTEMPT =
  "batched: a task's last attempt runs alone, so attemptsMax 1 allows no batches; set it to 2 or more";

/**
 * Returns an `execute` that gives `handler` the tasks of a topic in batches. `handler` returns nothing if all are done,
 * or one outcome for each task. If it throws, half the work may be done, so all tasks end unknown. After
 * `NothingHappened` or `FailedForGood`, each is tried alone.
 *
 * @throws VouchError "task-module" if an argument is not usable
 */
export function batched<T = unknown, App = unknown>(
  handler: BatchHandler<T, App>,
  options?: BatchOptions,
): (task: Task<T>, context: ContextFor<App>) => Promise<void>;
export function batched<T>(
  handler: BatchHandler<T>,
  options: BatchOptions = {},
): (task: Task<T>, context: TaskContext) => Promise<void> {
  const violations = violationsOf(handler, options);
  if (violations.length > 0) throw new TaskModuleError(violations.map((violation) => `batched: ${violation}`));
  const batchers = new Map<string, Batcher<T>>();
  return (task, context) =>
    new Promise((resolve, reject) => {
      if (!batchers.has(task.topic)) batchers.set(task.topic, new Batcher(handler, options));
      batchers.get(task.topic)!.add({ task, context: context as AppContext, signal: context.signal, resolve, reject });
    });
}

interface Run<T> {
  readonly task: Task<T>;
  readonly context: AppContext;
  readonly signal: AbortSignal;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
  /** Of the last call of the handler that got this task. */
  controller?: AbortController;
}

class Batcher<T> {
  readonly #handler: BatchHandler<T>;
  readonly #size: number;
  readonly #waitMs: number;
  readonly #waiting = new Set<Run<T>>();
  /** The ids in batches that have failed. In an outage, the number of their next attempt is 1 again. */
  readonly #suspects = new RecentMap<string, true>(SUSPECTS_MAX);
  #timer: ReturnType<typeof setTimeout> | undefined;
  #hasWarned = false;

  constructor(handler: BatchHandler<T>, { size = 100, waitMs = 10 }: BatchOptions) {
    this.#handler = handler;
    this.#size = size;
    this.#waitMs = waitMs;
  }

  add(run: Run<T>): void {
    const { signal } = run;
    const { attempt, isLastAttempt } = run.context;
    signal.addEventListener("abort", () => this.#aborted(run), { once: true });
    if (attempt === 1 && isLastAttempt && !this.#hasWarned) {
      this.#hasWarned = true;
      run.context.log.warn(ONE_ATTEMPT);
    }
    // A bad task must cost its neighbours one attempt at most, and never their last.
    const isAlone = attempt > 1 || isLastAttempt || this.#suspects.get(run.task.id) === true;
    if (isAlone || signal.aborted) return void this.#call([run]);
    this.#waiting.add(run);
    if (this.#waiting.size >= this.#size) this.#flush();
    else this.#timer ??= setTimeout(() => this.#flush(), this.#waitMs);
  }

  /** A task that the handler has got ends only with the handler. Otherwise it could run elsewhere meanwhile. */
  #aborted(run: Run<T>): void {
    if (!this.#waiting.delete(run)) return run.controller?.abort(run.signal.reason);
    leaveOut(run);
    if (this.#waiting.size === 0) this.#flush();
  }

  #flush(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const runs = [...this.#waiting];
    this.#waiting.clear();
    void this.#call(runs);
  }

  /** Never rejects. */
  async #call(given: readonly Run<T>[]): Promise<void> {
    const runs: Run<T>[] = [];
    // Reading a task's signal compares the clock, and may abort it (R12).
    const controller = clockedController({ poll: () => runs.some(({ signal }) => signal.aborted) });
    for (const run of given) {
      if (run.signal.aborted) leaveOut(run);
      else runs.push(Object.assign(run, { controller }));
    }
    if (runs.length === 0) return;
    const { signal } = controller;
    // After a sort in place, the outcomes would go to the wrong tasks.
    const tasks = Object.freeze(runs.map(({ task }) => task));
    try {
      const returned = await this.#handler(tasks, {
        signal,
        app: runs[0]!.context.app,
        contexts: runs.map(({ context }) => context),
      });
      signal.throwIfAborted(); // the handler may have stopped half-way
      settle(runs, returned);
    } catch (thrown) {
      controller.abort(); // cancels requests that the handler left open
      this.#failed(runs, thrown);
    }
  }

  #failed(runs: readonly Run<T>[], thrown: unknown): void {
    if (runs.length === 1) return runs[0]!.reject(thrown);
    if (snoozeMsOf(thrown) !== null) return runs.forEach((run) => run.reject(thrown));
    const mayHaveActed = endOf(thrown, true) === "threw";
    // The node waits for a pause, because here it would count against the time limit.
    const retryAfterMs = troubleOf(thrown)?.retryAfterMs ?? 0;
    for (const run of runs) this.#suspects.set(run.task.id, true);
    if (!mayHaveActed && retryAfterMs === 0) return runs.forEach((run) => void this.#call([run]));
    const message = `its batch has failed: ${describeError(thrown)}`;
    const newError = (): Error =>
      mayHaveActed
        ? new OutcomeUnknown(message, { cause: thrown })
        : new NothingHappened(message, { cause: thrown, retryAfterMs });
    const shared = sharedFailure(newError());
    for (const run of runs) run.reject(run === runs[0] ? newError() : shared);
  }
}

function leaveOut<T>({ reject, signal }: Run<T>): void {
  reject(new NothingHappened("it was aborted before its batch began", { cause: signal.reason }));
}

function settle<T>(runs: readonly Run<T>[], returned: unknown): void {
  const outcomes = returned === undefined ? runs.map(() => "executed") : returned;
  if (!Array.isArray(outcomes) || outcomes.length > runs.length)
    throw new OutcomeUnknown(
      `batched: expected nothing or a list of ${runs.length} outcomes, got ${shownField(returned)}`,
    );
  for (const [index, { resolve, reject }] of runs.entries()) {
    const outcome: unknown = outcomes[index];
    if (outcome === "executed") resolve();
    else if (outcome instanceof Error) reject(outcome);
    else reject(new OutcomeUnknown(`batched: expected the outcome "executed" or an error, got ${shownField(outcome)}`));
  }
}

function violationsOf(handler: unknown, options: unknown): string[] {
  if (typeof handler !== "function") return [`expected a function that takes tasks, got ${shownField(handler)}`];
  if (typeof options !== "object" || options === null) return [`expected { size, waitMs }, got ${shownField(options)}`];
  return Object.entries(options).flatMap(([key, value]) => {
    if (!Object.hasOwn(RANGES, key)) return [`expected the options size and waitMs, got ${shownField(key)}`];
    return integerViolations(key, value, ...RANGES[key]!);
  });
}
