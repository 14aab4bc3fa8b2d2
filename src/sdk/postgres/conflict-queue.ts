/**
 * Lets the tasks that keep losing conflicts run one at a time. Of ten serializable transactions on one row, one commits
 * and nine fail, and pauses alone do not end that: the nine come back together, or must wait ever longer.
 *
 * This only saves work. Nothing depends on it, so each process has its own queue, and a wait in it has a limit.
 */
import { endsWithin, rejectOnAbort } from "../../util/waiting.ts";
import { isConflict } from "./errors.ts";

/** A single conflict is chance. If that queued a task, a busy table with many rows would lose its concurrency. */
const CONFLICTS_MIN = 2;
/** After this time the next task begins anyway, so that a slow one does not hold up the others. */
const EXCLUSIVE_MS = 1_000;
/** A task can end on another node, so the oldest counts are dropped. */
const TASKS_MAX = 20_000;

export class ConflictQueue {
  /** By the task's reference: how many of its runs in a row have lost a conflict. */
  readonly #conflicts = new Map<string, number>();
  /** Resolves when the next queued task may begin. */
  #free: Promise<unknown> = Promise.resolve();

  /** A queued task begins after `waitMs` at the latest. */
  async run<T>(reference: string, signal: AbortSignal, waitMs: number, transaction: () => Promise<T>): Promise<T> {
    const conflicts = this.#conflicts.get(reference) ?? 0;
    this.#conflicts.delete(reference);
    try {
      return await (conflicts < CONFLICTS_MIN ? transaction() : this.#enqueue(signal, waitMs, transaction));
    } catch (thrown) {
      if (isConflict(thrown)) this.#conflicts.set(reference, conflicts + 1);
      if (this.#conflicts.size > TASKS_MAX) this.#conflicts.delete(this.#conflicts.keys().next().value!);
      throw thrown;
    }
  }

  #enqueue<T>(signal: AbortSignal, waitMs: number, transaction: () => Promise<T>): Promise<T> {
    const began = endsWithin(this.#free, waitMs);
    const ended = Promise.race([began, rejectOnAbort(signal)]).then(transaction);
    this.#free = began.then(() => endsWithin(ended, EXCLUSIVE_MS));
    return ended;
  }
}
