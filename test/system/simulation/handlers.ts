/**
 * The handlers and checks of a simulated cell, and the service (the sink) in which their effects happen.
 *
 * Each run follows a `RunPlan` from workload.ts. Its start, effect and end go into the history and into a `Run`. So the
 * checkers know what really happened, whatever the nodes believe.
 */
import { Attempt } from "../../../src/node/handlers/attempt.ts";
import type { CheckAnswer } from "../../../src/core/protocol/events.ts";
import type { CoreEffect } from "../../../src/core/protocol/effects.ts";
import { isLater } from "../../../src/core/protocol/identity.ts";
import { defineTasks, type Task, type TaskContext, type TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { FailedForGood, NothingHappened, OutcomeUnknown, Snooze } from "../../../src/tasks/errors/outcome-errors.ts";
import { BatchCalls, type CallPlan, type RunOutcome } from "./batches.ts";
import type { History } from "./history.ts";
import { KILLER_PAYLOAD } from "./killers.ts";
import type { Run, SimulationSettings, Trouble } from "./observer.ts";
import { BEFORE_NEW, FIRST_TOPIC } from "./partition-numbers.ts";
import { isTroubled } from "./troubles.ts";
import type { SimulatedProcess, VirtualTime } from "./virtual-time.ts";

export interface RunPlan {
  /** `beforeMs`: until the handler requests its effect. `afterMs`: from the effect to the end of the handler. */
  readonly beforeMs: number;
  readonly afterMs: number;
  /** From the request to the effect. The effect happens even if the process dies. Less than `effectSettleMs`. */
  readonly landMs: number;
  /**
   * - failure: throws before any effect.
   * - failed-for-good: like `failure`, but no later attempt can succeed.
   * - lost: requests the effect, and throws before the effect happens.
   * - late: requests the effect, and waits until it has happened, or until its signal aborts.
   * - hang: has no effect, and waits until its signal aborts.
   * - deaf: has no effect, and ignores its signal.
   */
  readonly outcome: "success" | "failure" | "failed-for-good" | "lost" | "late" | "hang" | "deaf";
  /** Whether a handler that fails throws `NothingHappened` or `OutcomeUnknown` instead of an ordinary error. */
  readonly throwsExplicitError: boolean;
  /** How long the process is stopped between the start check (R9) and the handler's first instruction. */
  readonly stoppedMs: number;
  readonly blockMs: number;
  readonly snoozeMs?: number;
  /** Which kind of error a failure throws. */
  readonly trouble?: Trouble["kind"];
  readonly retryAfterMs?: number; // of "throttled"; default: a second
}

export interface CheckPlan {
  readonly ms: number;
  readonly answer: "truth" | "unknown" | "throw" | "hang" | "lie";
}

export interface Behaviour {
  runPlan(run: Run, isTroubled: boolean): RunPlan;
  checkPlan(taskId: string): CheckPlan;
  /** For a check about a task that has succeeded (R33). Default: the truth, at once. */
  samplePlan?(taskId: string): CheckPlan;
  /** Only with `settings.batches`. Default: each call returns the outcomes of its tasks. */
  callPlan?(runs: readonly Run[]): CallPlan;
}

export class Handlers {
  readonly runs: Run[] = [];
  readonly runsByTask = new Map<string, Run[]>();
  behaviour: Behaviour;
  /** How many effects are requested, and still on their way. */
  pendingEffects = 0;
  isCancelAt: (process: SimulatedProcess, record: Attempt) => boolean = () => false;
  onKill: ((node: string, taskId: string) => void) | null = null;
  readonly #time: VirtualTime;
  readonly #history: History;
  readonly #settings: SimulationSettings;
  readonly #effects = new Map<string, number>();
  readonly #tokens = new Map<string, readonly [number, number]>();
  readonly #dueTokens = new Set<string>();
  readonly #batchCalls: BatchCalls;
  #checks = 0;

  constructor(time: VirtualTime, history: History, settings: SimulationSettings, behaviour: Behaviour) {
    this.#time = time;
    this.#history = history;
    this.#settings = settings;
    this.behaviour = behaviour;
    this.#batchCalls = new BatchCalls(settings, {
      planCall: (runs) => this.behaviour.callPlan?.(runs) ?? { end: "outcomes" },
      begin: (task, context) => {
        const run = this.#newRun(time.current!, task, context);
        this.#begin(run);
        return run;
      },
      work: (run, task, signal) => this.#work(run, task, { signal }),
      end: (run, outcome) => this.#recordEnd(run, outcome),
    });
  }

  effects(taskId: string): number {
    return this.#effects.get(taskId) ?? 0;
  }

  createDefinition(topic: string): TaskDefinition {
    const { onUnknown, hasCheck, attempts, effectSettleMs, timing, topicConcurrency } = this.#settings;
    const { cellLimits, perKey, onError = "retry", retryDelaysMs: delaysMs, gatherMs } = this.#settings;
    const limits = { ...cellLimits[topic === FIRST_TOPIC ? 0 : 1], ...(perKey !== null && { perKey }) };
    return defineTasks({
      topic,
      concurrency: topicConcurrency,
      ...(Object.keys(limits).length > 0 && { limits }),
      onUnknown,
      onError,
      effectSettleMs,
      retry: { attempts, delaysMs },
      handlerTimeoutMs: timing.handlerTimeoutMs,
      abortGraceMs: timing.abortGraceMs,
      checkTimeoutMs: timing.checkTimeoutMs,
      ...(this.#settings.isOrdered ? { order: "key" } : {}),
      ...(gatherMs !== undefined && { coalesce: { gatherMs } }),
      execute: (task, context) => this.#execute(task, context),
      ...(hasCheck ? { check: (task: Task<unknown>, context: TaskContext) => this.#check(task, context) } : {}),
    });
  }

  /**
   * A `Task` does not show whether it waited in `<topic>.later`. Only the core's "execute" effect does, by its
   * partition. So this remembers the fencing tokens of such starts.
   */
  willStart({ partitionId, epoch, grantNumbers }: Extract<CoreEffect, { type: "execute" }>): void {
    if (isLater(partitionId)) for (const grantNumber of grantNumbers) this.#dueTokens.add(`${epoch}-${grantNumber}`);
  }

  died(process: SimulatedProcess): void {
    for (const run of this.runs) {
      if (run.pid !== process.pid || run.endedAt !== Infinity) continue;
      run.endedAt = this.#time.now;
      run.outcome = "died";
      this.#history.add({ type: "handler-end", at: this.#time.now, run: run.number, outcome: "died" });
    }
  }

  #execute(task: Task<unknown>, context: TaskContext): Promise<void> {
    const process = this.#time.current!;
    if (this.#settings.batches === undefined) return this.#work(this.#newRun(process, task, context), task, context);
    const which = { partition: partitionNumberOf(task), offset: task.offset, taskId: shortIdOf(task) };
    this.#history.add({ type: "batch-join", at: this.#time.now, node: process.name, pid: process.pid, ...which });
    return this.#batchCalls.handlerOf(process.pid)(task, context);
  }

  async #work(run: Run, task: Task<unknown>, context: Pick<TaskContext, "signal">): Promise<void> {
    const process = this.#time.current!;
    if (task.payload === KILLER_PAYLOAD) return this.#executeKiller(process, run);
    const plan = this.behaviour.runPlan(run, isTroubled(task.key));
    run.trouble = plan.trouble ?? null;
    if (plan.trouble === "throttled") run.retryAfterMs = plan.retryAfterMs ?? 1_000;
    if (plan.stoppedMs > 0) await this.#stopFirst(process, plan.stoppedMs);
    this.#begin(run);
    if (plan.blockMs > 0) await this.#block(process, plan.blockMs);
    if (plan.outcome === "hang" || plan.outcome === "deaf") {
      await this.#hang(context.signal, plan.outcome === "deaf");
      this.#end(run, "unknown");
      throw new Error("the handler gave up");
    }
    if (plan.beforeMs > 0) await this.#sleepBeforeEffect(process, run, plan.beforeMs);
    if (plan.snoozeMs !== undefined) {
      if (!context.signal.aborted) run.snoozeMs = plan.snoozeMs;
      this.#end(run, context.signal.aborted ? "unknown" : "failure");
      throw new Snooze(plan.snoozeMs);
    }
    if (plan.outcome === "failure" && plan.trouble !== undefined && plan.trouble !== "error") {
      const mustSay = this.#settings.onError === "unknown" && plan.trouble !== "timeout";
      run.needsCheck = this.#settings.hasCheck && !mustSay;
      this.#end(run, plan.trouble === "timeout" || context.signal.aborted ? "unknown" : "failure");
      const cause = createTroubleError(plan.trouble, run.retryAfterMs);
      throw mustSay ? new NothingHappened("not sent", { cause }) : cause;
    }
    if (plan.outcome === "failure" || plan.outcome === "failed-for-good") {
      const { hasCheck, throwsAfterEffect } = this.#settings;
      const isOrdinary = !plan.throwsExplicitError && plan.outcome === "failure";
      // With a check, a troubled task must have no effect: the check would find it and finish a task that must keep
      // failing.
      const acts = isOrdinary && throwsAfterEffect === true && !(hasCheck && plan.trouble !== undefined);
      if (acts && !context.signal.aborted) await this.#land(run, process, plan.landMs);
      const isCertain = !isOrdinary || this.#guesses;
      run.isGuessed = isOrdinary && this.#guesses;
      this.#end(run, isCertain && !context.signal.aborted ? "failure" : "unknown");
      if (plan.outcome === "failed-for-good") throw new FailedForGood("it never will");
      throw plan.throwsExplicitError
        ? new NothingHappened("the handler reports failure")
        : new Error("the handler reports failure");
    }
    if (context.signal.aborted) {
      this.#end(run, "unknown");
      if (run.number % 2 === 0) return; // some users write `if (signal.aborted) return`
      throw new Error("the handler gave up");
    }
    if (plan.outcome === "lost") {
      this.#request(run, plan.landMs, ignoreEffect, ignoreEffect);
      this.#end(run, "unknown");
      // Without a check, the node would take an ordinary error to mean that nothing happened. But the effect is still
      // to come.
      if (plan.throwsExplicitError || !this.#settings.hasCheck) throw new OutcomeUnknown("no answer");
      throw new Error("no answer");
    }
    const landing = this.#land(run, process, plan.landMs);
    if (plan.outcome === "late") {
      await Promise.race([landing, this.#hang(context.signal, false)]);
      if (run.effectAt === Infinity) {
        this.#end(run, "unknown");
        throw new Error("the handler gave up");
      }
    } else await landing;
    if (plan.afterMs > 0) await Bun.sleep(plan.afterMs);
    this.#end(run, context.signal.aborted ? "unknown" : "success");
  }

  /** Whether nodes assume that a handler which threw an ordinary error had no effect. */
  get #guesses(): boolean {
    return !this.#settings.hasCheck && this.#settings.onError !== "unknown";
  }

  async #executeKiller(process: SimulatedProcess, run: Run): Promise<void> {
    const { afterMs, failsFirst = false } = this.#settings.killers!;
    this.#begin(run);
    if (failsFirst && this.runsByTask.get(run.taskId)![0] === run) {
      this.#end(run, "failure");
      throw new NothingHappened("the handler reports failure");
    }
    if (afterMs > 0) await Bun.sleep(afterMs);
    return this.#kill(process, run.taskId);
  }

  /** JavaScript that is running cannot be interrupted, so the process dies right after this event. */
  #kill(process: SimulatedProcess, taskId: string): Promise<never> {
    this.#time.after(0, () => {
      if (process.state !== "dead") this.onKill?.(process.name, taskId);
    });
    return Promise.withResolvers<never>().promise;
  }

  #newRun(process: SimulatedProcess, task: Task<unknown>, { token, attempt }: TaskContext): Run {
    const run: Run = {
      number: this.runs.length + 1,
      node: process.name,
      pid: process.pid,
      partition: partitionNumberOf(task),
      offset: task.offset,
      taskId: shortIdOf(task),
      key: task.key?.toString() ?? null,
      payload: task.payload,
      hasWaited: this.#dueTokens.has(`${token.epoch}-${token.sequence}`),
      epoch: token.epoch,
      grantNumber: token.sequence,
      attempt,
      startedAt: Infinity,
      endedAt: Infinity,
      effectAt: Infinity,
      outcome: "running",
      trouble: null,
    };
    this.runs.push(run);
    const ofTask = this.runsByTask.get(run.taskId);
    if (ofTask === undefined) this.runsByTask.set(run.taskId, [run]);
    else ofTask.push(run);
    return run;
  }

  #begin(run: Run): void {
    if (run.startedAt < Infinity) return; // it has begun with its batch
    run.startedAt = this.#time.now;
    this.#history.add({
      type: "handler-start",
      at: this.#time.now,
      run: run.number,
      node: run.node,
      pid: run.pid,
      partition: run.partition,
      offset: run.offset,
      taskId: run.taskId,
      epoch: run.epoch,
      grantNumber: run.grantNumber,
      attempt: run.attempt,
    });
  }

  /** A run in a batch ends only with its call. */
  #end(run: Run, outcome: RunOutcome): void {
    if (run.call === undefined) this.#recordEnd(run, outcome);
    else run.ownOutcome = outcome;
  }

  #recordEnd(run: Run, outcome: RunOutcome): void {
    run.endedAt = this.#time.now;
    run.outcome = outcome;
    const historyOutcome = outcome === "unknown" ? "hang-ended" : outcome;
    this.#history.add({ type: "handler-end", at: this.#time.now, run: run.number, outcome: historyOutcome });
  }

  #stopFirst(process: SimulatedProcess, ms: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const time = this.#time;
    this.#history.add({
      type: "fault",
      at: time.now,
      kind: "stop-before-handler",
      node: process.name,
      detail: `${ms} ms`,
    });
    process.stop();
    process.enter(resolve);
    time.after(ms, () => process.continue());
    return promise;
  }

  #block(process: SimulatedProcess, ms: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#history.add({ type: "fault", at: this.#time.now, kind: "block", node: process.name, detail: `${ms} ms` });
    process.block(ms);
    process.enter(resolve);
    return promise;
  }

  #hang(signal: AbortSignal, deaf: boolean): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    if (deaf) return promise;
    if (signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
    return promise;
  }

  /**
   * Waits for `ms`. When a stopped process continues, half of its handlers wake up before the node's timers have fired.
   * So an abort signal must read the clock itself to see that the handler's time is over.
   */
  #sleepBeforeEffect(process: SimulatedProcess, run: Run, ms: number): Promise<void> {
    if (run.number % 2 === 0) return Bun.sleep(ms);
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#time.after(ms, () => {
      if (process.state === "stopped") process.backlog.unshift(resolve);
      else process.enter(resolve);
    });
    return promise;
  }

  /** Requests the effect, and resolves when it has happened. Rejects if the sink refuses the run's fencing token. */
  #land(run: Run, process: SimulatedProcess, ms: number): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const refused = (): void => process.enter(() => reject(new Error("the sink refuses an old token")));
    this.#request(run, ms, () => process.enter(resolve), refused);
    return promise.catch((error: unknown) => {
      const hasGivenUp = run.endedAt < Infinity || run.ownOutcome !== undefined;
      if (!hasGivenUp) this.#end(run, this.#guesses ? "failure" : "unknown");
      throw error;
    });
  }

  #request(run: Run, ms: number, landed: () => void, refused: () => void): void {
    this.pendingEffects++;
    this.#time.after(ms, () => {
      this.pendingEffects--;
      if (this.#settings.sinkChecksTokens && !this.#takesToken(run)) {
        refused();
        return;
      }
      run.effectAt = this.#time.now;
      this.#effects.set(run.taskId, this.effects(run.taskId) + 1);
      this.#history.add({ type: "effect", at: this.#time.now, run: run.number, taskId: run.taskId });
      landed();
    });
  }

  #takesToken(run: Run): boolean {
    const [epoch, grantNumber] = this.#tokens.get(run.taskId) ?? [0, 0];
    if (run.epoch < epoch || (run.epoch === epoch && run.grantNumber < grantNumber)) return false;
    this.#tokens.set(run.taskId, [run.epoch, run.grantNumber]);
    return true;
  }

  async #check(task: Task<unknown>, context: TaskContext): Promise<CheckAnswer> {
    const process = this.#time.current!;
    const check = ++this.#checks;
    const taskId = shortIdOf(task);
    const isSample = context instanceof Attempt && context.isSample;
    const plan = isSample
      ? (this.behaviour.samplePlan?.(taskId) ?? { ms: 0, answer: "truth" })
      : this.behaviour.checkPlan(taskId);
    const who = { at: this.#time.now, check, node: process.name, pid: process.pid };
    const start = { ...who, partition: partitionNumberOf(task), offset: task.offset, taskId };
    const { epoch, sequence: grantNumber } = context.token;
    const isForCancel = !isSample && context instanceof Attempt && this.isCancelAt(process, context);
    this.#history.add(
      isSample
        ? { type: "sample-start", ...start, epoch, grantNumber }
        : { type: "check-start", ...start, ...(isForCancel && { isForCancel }) },
    );
    if (task.payload === KILLER_PAYLOAD && this.#settings.killers!.checksKill)
      return this.#kill(process, shortIdOf(task));
    if (plan.answer === "hang") return Promise.withResolvers<CheckAnswer>().promise;
    // The check reads the sink now and answers later, when its answer may be out of date.
    const truth = this.effects(shortIdOf(task)) > 0;
    if (plan.ms > 0) await Bun.sleep(plan.ms);
    const answer =
      plan.answer === "unknown" || plan.answer === "throw"
        ? "unknown"
        : truth === (plan.answer === "truth")
          ? "executed"
          : "not-executed";
    const end = { at: this.#time.now, check, answer: plan.answer === "throw" ? "threw" : answer } as const;
    this.#history.add(isSample ? { type: "sample-end", ...end } : { type: "check-end", ...end, truth });
    if (plan.answer === "throw") throw new Error("the check throws");
    return answer;
  }
}

function createTroubleError(trouble: Trouble["kind"], retryAfterMs = 0): Error {
  if (trouble === "timeout") return new DOMException("The operation timed out.", "TimeoutError");
  if (trouble === "refused") return Object.assign(new Error("connect ECONNREFUSED"), { code: "ECONNREFUSED" });
  return new Error("not sent", {
    cause: new Response(null, { status: 429, headers: { "Retry-After": String(retryAfterMs / 1_000) } }),
  });
}

function partitionNumberOf({ topic, partition }: Task<unknown>): number {
  return topic === FIRST_TOPIC ? partition : BEFORE_NEW + partition;
}

function shortIdOf({ id }: Task<unknown>): string {
  return id.replace(/@[^:]+/, "");
}

function ignoreEffect(): void {
  // The handler has already ended, so no code waits for the effect.
}
