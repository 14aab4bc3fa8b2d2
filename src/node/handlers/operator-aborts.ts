/**
 * Aborts single attempts for operators, and remembers which (R23h). `Attempts` gives such an attempt the result
 * `aborted`, however its handler ends.
 */
import type { TaskType } from "../../tasks/definition/task-type.ts";
import type { Attempt } from "./attempt.ts";
import type { FailureLog } from "./failure-log.ts";
import type { TaskNotes } from "./task-notes.ts";
import type { Operator } from "../../core/protocol/operator.ts";
import { ABORTED_BY } from "../../util/released-texts.ts";

/** Nodes send this to each other as JSON. */
export type AbortReply =
  | { readonly result: "signalled"; readonly isOverHttp: boolean; readonly hasOrder: boolean }
  | { readonly result: "not-running" | "hangs" | "shares-call" };

interface Options {
  readonly failures: FailureLog;
  readonly notes: TaskNotes;
}

interface TopicAttempts {
  readonly type: TaskType;
  readonly running: ReadonlySet<Attempt>;
  readonly hanging: ReadonlySet<Attempt>;
}

export class OperatorAborts {
  readonly #options: Options;
  /** Who has aborted each attempt. The first name stays. */
  readonly #operators = new WeakMap<Attempt, Operator>();

  constructor(options: Options) {
    this.#options = options;
  }

  has(attempt: Attempt): boolean {
    return attempt.aborted && this.#operators.has(attempt);
  }

  abort(
    { type, running, hanging }: TopicAttempts,
    attempt: Attempt | undefined,
    operator: Operator | null,
  ): AbortReply {
    if (attempt === undefined) return { result: "not-running" };
    if (hanging.has(attempt)) return { result: "hangs" };
    // A call has one signal, so its other tasks would be put in doubt.
    if (
      attempt.batch !== 0 &&
      [...running, ...hanging].some((each) => each !== attempt && each.batch === attempt.batch)
    )
      return { result: "shares-call" };
    if (operator !== null && !this.has(attempt)) this.#signal(attempt, operator);
    const hasOrder = type.order === "key" && attempt.parent()?.record.key !== null;
    return { result: "signalled", isOverHttp: attempt.isOverHttp, hasOrder };
  }

  /** Returns the error of an aborted attempt, and keeps it for the task's dead letter. */
  recordError(attempt: Attempt, hasReturned: boolean): DOMException {
    const warning = hasReturned ? "; its handler returned without an error, so its work may be complete" : "";
    const operator = this.#operators.get(attempt)!;
    const error = new DOMException(`${ABORTED_BY}${operator.by}${warning}`, "AbortError");
    this.#options.failures.remember(attempt, error, { abort: operator });
    return error;
  }

  #signal(attempt: Attempt, operator: Operator): void {
    const { by } = operator;
    this.#operators.set(attempt, operator);
    this.#options.notes.recordAbort(attempt, operator);
    // The attempt's own log is also in the story, where others can see the abort while the handler goes on.
    attempt.log.info("an operator aborts an attempt", { by });
    // The handler keeps its time limit. With a shorter one, the watchdog would kill the process, and all tasks in it,
    // for a handler that does not read its signal.
    attempt.abort(new DOMException(`${ABORTED_BY}${by}`, "AbortError"), attempt.killAtMs);
    this.recordError(attempt, false);
  }
}
