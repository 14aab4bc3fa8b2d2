/**
 * Judges `retry` and `onFailed`. It knows the promises of docs/tasks/retries.md and docs/tasks/on-failed.md, and nothing
 * of the source. A refund that `onFailed` sends is a task, so judge.ts finds one that is lost or repeated.
 */
import type { TaskEvent } from "./record.ts";

/** Timers and the times in records are whole milliseconds. */
export const ROUNDING_MS = 10;

export interface FailureHandling {
  readonly retry: { readonly attempts: number; readonly delaysMs: readonly number[] };
  /** Their attempts are not judged here, because a failed call with several tasks leads to uncounted retries (R23i). */
  readonly batchedTopics: readonly string[];
  readonly onFailedTopics: readonly string[];
  readonly orderedTopic: string;
}

export interface FailureCircumstances extends FailureHandling {
  /** Each lasts until the cell has recovered. */
  readonly faults: readonly { readonly from: number; readonly to: number }[];
}

interface Run {
  /** `context.attempt`. The rules below compare it with the failures that the handler has recorded. */
  readonly attempt: number;
  readonly startedAt: number;
  /** Not set if the run succeeded, snoozed or died with its process: these use no attempt. */
  readonly failedAt: number | undefined;
}

const USES_ATTEMPT: ReadonlySet<string> = new Set(["failed", "failed-for-good", "throttled", "answer-lost"]);

class FailureHistory {
  readonly events: readonly TaskEvent[];
  readonly sent: Extract<TaskEvent, { type: "sent" }>;
  readonly chaos: FailureCircumstances;
  /** None in a batched topic. A redrive or a rerun begins a new count, and then the handler no longer fails. */
  readonly runs: readonly Run[];

  constructor(events: readonly TaskEvent[], chaos: FailureCircumstances) {
    this.events = events;
    this.chaos = chaos;
    this.sent = this.all("sent")[0]!;
    const repairedAt = this.all("sent-back", "rerun")[0]?.at ?? Infinity;
    const starts = this.countsEachFailure ? this.all("start").filter(({ at }) => at < repairedAt) : [];
    this.runs = starts.map((start) => {
      const next = events
        .slice(events.indexOf(start) + 1)
        .find(
          (each) =>
            "node" in each && each.node === start.node && (each.type === "start" || USES_ATTEMPT.has(each.type)),
        );
      return { attempt: start.attempt!, startedAt: start.at, failedAt: next?.type === "start" ? undefined : next?.at };
    });
  }

  get countsEachFailure(): boolean {
    return !this.chaos.batchedTopics.includes(this.sent.topic);
  }

  all<Type extends TaskEvent["type"]>(...types: Type[]): (TaskEvent & { readonly type: Type })[] {
    return this.events.filter((event): event is TaskEvent & { type: Type } => types.includes(event.type as Type));
  }

  has(type: TaskEvent["type"]): boolean {
    return this.all(type).length > 0;
  }

  isDeadOf(reason: string): boolean {
    return this.all("dead").some((letter) => letter.reason === reason);
  }

  /** The first run that failed as this attempt. */
  failureOf(attempt: number): Run | undefined {
    return this.runs.find((run) => run.attempt === attempt && run.failedAt !== undefined);
  }

  faultsBetween(from: number, to: number): number {
    return this.chaos.faults.filter((fault) => fault.from <= to && fault.to >= from).length;
  }
}

/** What must be true of no task. R23i has the exceptions for faults. */
const VIOLATIONS = {
  /**
   * Attempt n + 1 began before the nth delay was over. That holds under faults too, and for two copies in
   * `<topic>.later`, because it counts from the first failure of attempt n. Only an ordered task can skip a delay, if
   * its partition moves while it runs.
   */
  earlyRetry: (task) =>
    task.runs.some(({ attempt, startedAt }) => {
      const { retry, orderedTopic } = task.chaos;
      const failure = task.failureOf(attempt - 1);
      if (failure === undefined || attempt > retry.attempts || task.has("failed-for-good")) return false;
      if (task.sent.topic === orderedTopic && task.faultsBetween(failure.startedAt, failure.failedAt!) > 0)
        return false;
      return startedAt < failure.failedAt! + (retry.delaysMs[attempt - 2] ?? retry.delaysMs.at(-1)!) - ROUNDING_MS;
    }),
  /** An attempt was used up without a failure, or the task is dead before its last one. No fault allows that. */
  skippedAttempt: (task) =>
    task.runs.some(({ attempt }) => attempt !== 1 && task.failureOf(attempt - 1) === undefined) ||
    (task.countsEachFailure && task.isDeadOf("attempts") && task.failureOf(task.chaos.retry.attempts) === undefined),
  /**
   * A failure used no attempt, or the task ran after its last attempt or after `FailedForGood`. A fault can lose a
   * count, or leave a second record with its own, so numbers may then repeat. Each fault can add one after the last.
   */
  extraAttempt: (task) =>
    task.runs.some(({ attempt, startedAt }, index) => {
      const faults = task.faultsBetween(task.runs[0]!.startedAt, startedAt);
      const last = task.all("failed-for-good")[0]?.attempt ?? task.chaos.retry.attempts;
      const failures = task.runs.slice(0, index).filter(({ failedAt }) => failedAt !== undefined).length;
      return attempt > last + faults || (faults === 0 && attempt <= failures);
    }),
  /**
   * The task is dead or parked, and no call about that has returned. The call is skipped if the id is executed first:
   * by a redrive, a rerun, or a close as "happened". An effect alone is not enough, because a parked task can have one.
   */
  missingOnFailed: (task) =>
    task.chaos.onFailedTopics.includes(task.sent.topic) &&
    !(task.has("effect") && (task.has("sent-back") || task.sent.repair !== undefined)) &&
    task
      .all("dead", "parked")
      .some(({ type }) => !task.all("on-failed").some(({ outcome, throws }) => outcome === type && !throws)),
  /** No dead letter has the id, the outcome and the reason that a call was given. A call may be repeated. */
  wrongOnFailed: (task) =>
    task
      .all("on-failed")
      .some((call) => !task.all(call.outcome).some(({ id, reason }) => id === call.id && reason === call.reason)),
} satisfies Record<string, (task: FailureHistory) => boolean>;

/** Each must be true of some task. Otherwise the rules above had nothing to judge. */
const SITUATIONS = {
  executedByRetry: (task) => task.has("effect") && !task.has("dead") && task.runs.some(({ attempt }) => attempt > 1),
  outOfAttempts: (task) => task.countsEachFailure && task.isDeadOf("attempts"),
  failedForGood: (task) => task.countsEachFailure && task.isDeadOf("failed-for-good"),
  calledAsDead: (task) => task.all("on-failed").some(({ outcome }) => outcome === "dead"),
  calledAsParked: (task) => task.all("on-failed").some(({ outcome }) => outcome === "parked"),
  callRetried: (task) => new Set(task.all("on-failed").map(({ throws }) => throws)).size === 2,
  refundSentTwice: (task) => task.sent.feature === "refund" && task.all("acknowledged").length > 1,
} satisfies Record<string, (task: FailureHistory) => boolean>;

export type FailureViolation = keyof typeof VIOLATIONS;
export type FailureFigures = Record<keyof typeof SITUATIONS, number>;

export class FailureJudge {
  /** The tasks that broke each promise. */
  readonly violations = mapNames(VIOLATIONS, (): number[] => []);
  /** How many tasks were in each situation. */
  readonly figures: FailureFigures = mapNames(SITUATIONS, () => 0);
  readonly #chaos: FailureCircumstances;

  constructor(chaos: FailureCircumstances) {
    this.#chaos = chaos;
  }

  /** Takes the history of one task. */
  add(events: readonly TaskEvent[]): void {
    const task = new FailureHistory(events, this.#chaos);
    for (const name of namesOf(VIOLATIONS)) if (VIOLATIONS[name](task)) this.violations[name].push(task.sent.task);
    for (const name of namesOf(SITUATIONS)) if (SITUATIONS[name](task)) this.figures[name]++;
  }

  get neverOccurred(): string[] {
    return namesOf(SITUATIONS).filter((name) => this.figures[name] === 0);
  }
}

function namesOf<Name extends string>(table: Record<Name, unknown>): Name[] {
  return Object.keys(table) as Name[];
}

function mapNames<Name extends string, Value>(table: Record<Name, unknown>, make: () => Value): Record<Name, Value> {
  return Object.fromEntries(namesOf(table).map((name) => [name, make()])) as Record<Name, Value>;
}
