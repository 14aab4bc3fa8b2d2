/**
 * The function that a simulated topic gives to the real `batched`.
 *
 * Each task of a call is a `Run`, and follows its own `RunPlan`. A `CallPlan` says what happens to the call as a whole.
 * The runs begin and end with their call. A run's outcome is what the function has reported, read as in the tables of
 * docs/tasks/batches.md. For example, task 1 has its effect and task 2 fails. If the function returns both outcomes,
 * the runs are a success and a failure. If it throws the error of task 2, both are unknown.
 */
import { type BatchContext, batched } from "../../../src/tasks/batches/batched.ts";
import type { Task, TaskContext } from "../../../src/tasks/definition/define.ts";
import { NothingHappened, readOutcomeMarker } from "../../../src/tasks/errors/outcome-errors.ts";
import type { Run, SimulationSettings } from "./observer.ts";

export interface CallPlan {
  /**
   * - outcomes: returns the result of `Promise.allSettled`.
   * - first-error: does what it can, and throws the error of the first task that has failed. So it can be half done.
   * - rolled-back: does nothing, and throws `NothingHappened`.
   * - refused: like `rolled-back`, because the service has answered 429.
   */
  readonly end: "outcomes" | "first-error" | "rolled-back" | "refused";
  /** How much longer than its tasks the call takes. It ignores its signal in this time. */
  readonly extraMs?: number;
  readonly retryAfterMs?: number; // of "refused"; default: the service names no pause
}

export type RunOutcome = "success" | "failure" | "unknown";

/** What a call needs of handlers.ts. */
interface Runs {
  planCall(runs: readonly Run[]): CallPlan;
  begin(task: Task<unknown>, context: TaskContext): Run;
  /** Follows the run's plan, and sets its `ownOutcome`. */
  work(run: Run, task: Task<unknown>, signal: AbortSignal): Promise<void>;
  end(run: Run, outcome: RunOutcome): void;
}

export class BatchCalls {
  readonly #settings: SimulationSettings;
  readonly #runs: Runs;
  /** By process, because `batched` keeps its queues in memory. */
  readonly #handlers = new Map<number, ReturnType<typeof batched>>();

  constructor(settings: SimulationSettings, runs: Runs) {
    this.#settings = settings;
    this.#runs = runs;
  }

  handlerOf(pid: number): ReturnType<typeof batched> {
    return this.#handlers.getOrInsertComputed(pid, () =>
      batched((tasks, context) => this.#call(tasks, context), this.#settings.batches),
    );
  }

  async #call(
    tasks: readonly Task<unknown>[],
    { signal, contexts }: BatchContext,
  ): Promise<PromiseSettledResult<unknown>[]> {
    const runs = tasks.map((task, i) => this.#runs.begin(task, contexts[i]!));
    for (const run of runs) run.call = runs;
    const plan = this.#runs.planCall(runs);
    const works = plan.end === "outcomes" || plan.end === "first-error";
    const results = works
      ? await Promise.allSettled(runs.map((run, i) => this.#runs.work(run, tasks[i]!, signal)))
      : [];
    await Bun.sleep(plan.extraMs ?? 0);
    if (!works) throw this.#endWithoutEffect(runs, contexts, plan);
    const failed = results.find((result) => result.status === "rejected");
    if (plan.end === "first-error" && failed !== undefined) {
      this.#endWithErrorOf(runs[results.indexOf(failed)]!, signal);
      // Without a check, an error that denies an effect parks all tasks, which `#endWithoutEffect` covers.
      const mayRethrow = this.#settings.hasCheck || runs.length === 1;
      throw mayRethrow ? failed.reason : new Error("the batch is half done", { cause: failed.reason });
    }
    // Some users return a task's error, and do not throw it.
    const reported = results.map((result, i) =>
      result.status === "rejected" && runs[i]!.number % 2 === 0 ? this.#asValue(runs[i]!, result.reason) : result,
    );
    for (const run of runs) this.#endAlone(run, signal);
    return reported;
  }

  /** Without a check, a returned error that is not Vouch's own is no failure. It leaves the outcome unknown (R23b). */
  #asValue(run: Run, error: unknown): PromiseSettledResult<unknown> {
    if (!this.#settings.hasCheck && readOutcomeMarker(error) === null) {
      if (run.trouble !== null) return { status: "rejected", reason: error }; // V8 needs it to fail until it is dead
      Object.assign(run, { ownOutcome: "unknown", isGuessed: false });
    }
    return { status: "fulfilled", value: error };
  }

  #endAlone(run: Run, signal: AbortSignal): void {
    if (signal.aborted) Object.assign(run, { snoozeMs: undefined, isGuessed: false });
    this.#runs.end(run, signal.aborted ? "unknown" : run.ownOutcome!);
  }

  /** The call throws the error of this run, so the others share its trouble and its pause. */
  #endWithErrorOf(failed: Run, signal: AbortSignal): void {
    const { trouble, retryAfterMs, call } = failed;
    if (trouble === "refused" || trouble === "throttled") failed.isCallRefused = true;
    if (call!.length === 1) return this.#endAlone(failed, signal);
    const snoozeMs = this.#settings.hasCheck && !signal.aborted ? failed.snoozeMs : undefined;
    for (const run of call!) {
      Object.assign(run, { trouble, retryAfterMs, snoozeMs, isGuessed: false });
      this.#runs.end(run, "unknown");
    }
  }

  /** Returns the error that the call throws. */
  #endWithoutEffect(runs: readonly Run[], contexts: readonly TaskContext[], plan: CallPlan): Error {
    const { end, retryAfterMs = 0 } = plan;
    const isBelieved = runs.length === 1;
    for (const [i, run] of runs.entries()) {
      if (end === "refused") Object.assign(run, { trouble: "throttled", retryAfterMs, isCallRefused: true });
      this.#runs.end(run, isBelieved && !contexts[i]!.signal.aborted ? "failure" : "unknown");
    }
    return new NothingHappened(`the call was ${end}`, end === "refused" ? { retryAfterMs } : {});
  }
}
