/**
 * Runs the user's checks, for `Runner`. The core asks for a check when a task is in doubt: an earlier run may or may
 * not have had its effect. The check looks that up, for example at the bank, and answers "executed", "not-executed" or
 * "unknown".
 *
 * A wrong answer would lose the task or run it twice. So an error, a time-out, an abort or any other value becomes the
 * result "none", and the core decides when to ask again. An answer also counts only once the follow-ups that the check
 * has sent are stored.
 *
 * Example, with `checkTimeoutMs` 10 s, for a check that starts at 0 s and returns "not-executed" at 14 s:
 * - At 10 s, `sweep` aborts its signal and reports "none". The check is now *overdue*. Its code still runs and may
 *   hold a connection, so the event `overdue-checks` makes the core keep a slot occupied for it (R21).
 * - At 14 s, its answer is discarded, because another run may have had the effect meanwhile. A second event
 *   `overdue-checks` frees the slot.
 *
 * A *sample* is a call about a task that has succeeded, which tests the check (R33). It runs in the same way, but its
 * answer goes to `onSampled`, and leaves no trace in its task.
 *
 * Invariant: each call of `ask` leads to exactly one result. A check is in `#running` until that result
 * is queued, and in `#overdue` only afterwards.
 */
import type { EffectOf } from "../../core/protocol/effects.ts";
import type { CheckResult, Distrust } from "../../core/protocol/events.ts";
import { topicIndexOf } from "../../core/protocol/identity.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import { Attempt, type AttemptHost, computeHangCost } from "./attempt.ts";
import type { HangingCall, SharedOptions } from "./attempts.ts";
import type { Task } from "../../tasks/definition/define.ts";
import type { TaskType } from "../../tasks/definition/task-type.ts";
import { mayBePromise } from "../../util/settled.ts";
import { FOLLOW_UP_MISSING } from "../../util/stored-texts.ts";
import { InvalidRecord, type TaskMaker } from "../../tasks/decoding/task-maker.ts";

export type CheckEffect = Omit<EffectOf<"check">, "type">;
export type OnSampled = (answer: CheckResult, hasSent: boolean) => void;

interface RunningCheck {
  readonly type: TaskType;
  readonly attempt: Attempt;
  readonly effect: CheckEffect;
  /** Only for a sample. */
  readonly onSampled: OnSampled | undefined;
  distrust?: Distrust | undefined;
}

/** The error of a task whose check's answer is not believed. */
const WRONG_ANSWERS: Readonly<Partial<Record<CheckResult, string>>> = {
  "not-executed":
    "the check has found no effect, but it says that of tasks that have succeeded too (alarm check-misses)",
  executed: FOLLOW_UP_MISSING,
};

export class Checks {
  readonly #options: SharedOptions;
  readonly #host: AttemptHost;
  /** Checks whose answer is awaited. */
  readonly #running = new Set<RunningCheck>();
  /** Checks that have been reported as "none" after their time limit, and whose code has not ended. */
  readonly #overdue = new Set<RunningCheck>();

  constructor(options: SharedOptions, host: AttemptHost) {
    this.#options = options;
    this.#host = host;
  }

  get size(): number {
    return this.#running.size;
  }

  /** The overdue checks that have had `abortGraceMs` to obey their signal. */
  hanging(): HangingCall[] {
    const now = this.#options.now();
    const overdue = [...this.#overdue];
    return overdue
      .map((check) => ({
        ...check.attempt.logFields(),
        slots: 1,
        ...computeHangCost(check.type, overdue.filter(({ type }) => type === check.type).length),
        ageMs: now - check.attempt.deadlineMs + check.type.checkTimeoutMs,
        hangsForMs: now - check.attempt.deadlineMs - check.type.abortGraceMs,
      }))
      .filter(({ hangsForMs }) => hangsForMs >= 0);
  }

  /** Decodes the record and calls the check. A topic without a check gets the result "unknown" at once. */
  ask(maker: TaskMaker, effect: CheckEffect, record: TaskRecord | null, onSampled?: OnSampled): void {
    const { type } = maker;
    const deadlineMs = this.#options.now() + type.checkTimeoutMs;
    const { partitionId, offset, epoch, grantNumber } = effect;
    // A check whose promise never settles cannot make a task run twice, so it is no reason to kill the process.
    const killAtMs = Number.POSITIVE_INFINITY;
    // The attempt number 0 marks a check.
    const attempt = new Attempt(type, partitionId, offset, epoch, grantNumber, 0, deadlineMs, killAtMs, this.#host);
    attempt.isSample = onSampled !== undefined;
    const running = { type, attempt, effect, onSampled };
    this.#running.add(running);
    if (type.check === null) this.#end(running, "unknown", "");
    else if (record === null) this.#end(running, "none", "its record is not kept any more");
    else void this.#run(running, maker, record);
  }

  /** Awaits only what is pending, so that user code begins while the watchdog has the check's time limit. */
  async #run(running: RunningCheck, maker: TaskMaker, record: TaskRecord): Promise<void> {
    const { type, attempt } = running;
    const { tracing, call, followUps, testers } = this.#options;
    tracing.findSdk();
    tracing.start(attempt, maker, record);
    attempt.setParent(maker, record);
    let answer: unknown;
    try {
      // `decode` and `schema` run in the check's async context, so that an uncaught error can be traced to its task.
      let task = call(() => maker.make(record), record, attempt);
      if (task instanceof Promise) task = await task;
      if (this.#discardIfAborted(running)) return;
      answer = call(type.check!, task as Task<unknown>, attempt);
      if (mayBePromise(answer)) answer = await answer;
      // An answer counts only when the check's follow-ups are stored.
      if (followUps.has(attempt)) await followUps.finish(attempt, answer);
      const tester = attempt.isSample || attempt.poll() ? undefined : testers?.get(topicIndexOf(attempt.partitionId));
      if (answer === "not-executed") running.distrust = tester?.judgeNotExecuted(record);
      else if (answer === "executed" && tester) running.distrust = await tester.judgeExecuted(attempt, record);
    } catch (thrown) {
      return this.#onThrown(running, thrown);
    }
    this.#onAnswer(running, answer);
  }

  /** Ends the checks whose time is over with the result "none", and marks them as overdue. */
  sweep(now: number): void {
    for (const running of this.#running) {
      if (running.attempt.deadlineMs > now) continue;
      this.#overdue.add(running);
      this.#reportOverdue(running, 1);
      running.attempt.poll(); // aborts the signal
      this.#endAsAborted(running);
    }
  }

  abortAll(reason: DOMException): void {
    for (const { attempt } of this.#running) attempt.abort(reason, Number.POSITIVE_INFINITY);
  }

  /**
   * Call this when user code has ended. If the check was aborted, its answer does not count: then this reports "none",
   * or frees the slot if `sweep` has reported that already, and returns true.
   */
  #discardIfAborted(running: RunningCheck): boolean {
    if (!running.attempt.poll()) return false;
    if (this.#overdue.delete(running)) this.#reportOverdue(running, -1);
    else this.#endAsAborted(running);
    return true;
  }

  /** `change` is 1 when a check becomes overdue, before its answer "none", and -1 when it ends. */
  #reportOverdue({ effect }: RunningCheck, change: 1 | -1): void {
    this.#options.post({ type: "overdue-checks", partitionId: effect.partitionId, change });
  }

  #endAsAborted(running: RunningCheck): void {
    const isOverTime = this.#options.now() >= running.attempt.deadlineMs;
    const problem = isOverTime
      ? `it ran longer than ${running.type.checkTimeoutMs} ms (--check-timeout-ms). If it waits for a pooled connection, lower --check-concurrency`
      : "its signal was aborted before it answered";
    this.#end(running, "none", problem);
  }

  #onAnswer(running: RunningCheck, answer: unknown): void {
    if (this.#discardIfAborted(running)) return;
    if (answer === "executed" || answer === "not-executed" || answer === "unknown") {
      this.#end(running, answer, "");
      return;
    }
    const shown = typeof answer === "string" ? JSON.stringify(answer.slice(0, 60)) : typeof answer;
    const problem = `it answered ${shown}, expected "executed", "not-executed" or "unknown"`;
    this.#options.tracing.recordError(running.attempt, new TypeError(problem));
    this.#end(running, "none", problem);
  }

  #onThrown(running: RunningCheck, thrown: unknown): void {
    if (this.#discardIfAborted(running)) return;
    if (!running.attempt.isSample) this.#options.failures.rememberForTask(running.effect, thrown);
    // If an earlier run may have decoded the record that is refused now, the task stays in doubt.
    if (isInvalidRecord(thrown)) this.#end(running, thrown.mayHaveRun ? "unknown" : "invalid", "", thrown);
    else this.#end(running, "none", "it threw", thrown);
  }

  /** Queues the check's result for the core. `problem` is the logged reason why there is no answer, or "". */
  #end(running: RunningCheck, answer: CheckResult, problem: string, thrown?: unknown): void {
    const { type, attempt, onSampled } = running;
    const { tracing, followUps, failures, batcher } = this.#options;
    this.#running.delete(running);
    tracing.end(attempt, answer, thrown);
    followUps.end(attempt);
    if (onSampled === undefined) return this.#report(running, answer, problem, thrown);
    const message = `the check was tested on a task that has succeeded, and gave no answer: ${problem}`;
    if (problem !== "") failures.warn({ message }, type.topic, attempt.logFields(), thrown);
    onSampled(answer, attempt.hasSent);
    batcher.schedule(); // its flush tells the runner that a call has ended
  }

  #report(running: RunningCheck, answer: CheckResult, problem: string, thrown: unknown): void {
    const { type, attempt, effect } = running;
    const { now, notes, failures, batcher } = this.#options;
    const distrust = answer === "none" ? undefined : running.distrust;
    // Its stack would show only this file.
    const wrong = distrust === "wrong" ? Object.assign(new Error(WRONG_ANSWERS[answer]), { stack: "" }) : undefined;
    if (wrong !== undefined) failures.rememberForTask(effect, wrong);
    if (type.check !== null) {
      const tookMs = now() - attempt.deadlineMs + type.checkTimeoutMs;
      notes.recordCall(attempt, tookMs, answer, thrown ?? wrong ?? (problem || undefined));
    }
    failures.recordCheck(effect.partitionId, problem, thrown);
    if (problem !== "") {
      failures.warn(
        { message: `a check gave no answer and is asked again: ${problem}` },
        type.topic,
        attempt.logFields(),
        thrown,
      );
    }
    const { partitionId, offset, epoch, grantNumber } = effect;
    batcher.add({
      type: "check-result",
      partitionId,
      offset,
      epoch,
      grantNumber,
      answer,
      ...(distrust && { distrust }),
    });
  }
}

function isInvalidRecord(thrown: unknown): thrown is InvalidRecord {
  try {
    return thrown instanceof InvalidRecord;
  } catch {
    return false; // a proxy can throw here
  }
}
