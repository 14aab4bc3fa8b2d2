/**
 * Helps `batched` to keep the tasks of an unreachable receiver out of the calls for others.
 *
 * A call takes as long as its slowest task, and each of its tasks keeps a slot until then. If one receiver times out
 * after 10 s and has a task in every batch, 100 slots finish ten tasks a second. The key's breaker does not help, since
 * it counts only that key's slots. So a batch becomes two calls: one for the keys whose last task has failed in this
 * way, and one for the rest.
 */
import type { Task } from "./define.ts";
import { findServiceFailure } from "./outcome-errors.ts";

const KEYS_MAX = 10_000;
/** A key may never come again. So all are forgotten this long after the last failure, and keys are no longer read. */
const KEPT_MS = 60_000;

type Keyed = Pick<Task<unknown>, "key">;

export interface KeyedRun {
  readonly task: Keyed;
}

/** Returns the key's bytes as a text, or null if there is no key. */
export function readKey(task: Keyed): string | null {
  try {
    return task.key?.join() ?? null;
  } catch {
    return null; // the key is not sent to `createHandler`, whose tasks throw when it is read
  }
}

/** One instance serves one topic. */
export class FailingKeys {
  readonly #keys = new Set<string>();
  #failedAtMs = 0;

  /** `error` must be this task's own. A 429 does not count: it comes quickly, and more calls would make it worse. */
  failed(task: Keyed, error: unknown): void {
    const key = readKey(task);
    if (key === null || findServiceFailure(error)?.retryAfterMs !== null) return;
    if (this.#keys.size >= KEYS_MAX) this.#keys.clear();
    this.#keys.add(key);
    this.#failedAtMs = performance.now();
  }

  succeeded(task: Keyed): void {
    if (this.#keys.size > 0 && task.key) this.#keys.delete(task.key.join());
  }

  /** Returns the runs for each call. */
  split<Run extends KeyedRun>(runs: Run[]): Run[][] {
    if (this.#keys.size > 0 && performance.now() > this.#failedAtMs + KEPT_MS) this.#keys.clear();
    if (this.#keys.size === 0) return [runs];
    const healthy: Run[] = [];
    const failing: Run[] = [];
    for (const run of runs) (run.task.key && this.#keys.has(run.task.key.join()) ? failing : healthy).push(run);
    return [healthy, failing];
  }
}
