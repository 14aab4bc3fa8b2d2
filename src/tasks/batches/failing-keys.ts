/**
 * Helps `batched` to keep the tasks of an unreachable receiver out of the calls for others.
 *
 * A call takes as long as its slowest task, and each of its tasks keeps a slot until then. If one receiver times out
 * after 10 s and has a task in every batch, 100 slots finish ten tasks a second. The key's breaker does not help, since
 * it counts only that key's slots. So a batch becomes two calls: one for the keys whose last task has failed in this
 * way, and one for the rest.
 */
import { type Keyed, type KeyedRun, MarkedKeys, readKey } from "./marked-keys.ts";
import { findServiceFailure } from "../errors/outcome-errors.ts";

/** All keys are forgotten this long after the last failure. */
const KEPT_MS = 60_000;

/** One instance serves one topic. */
export class FailingKeys {
  readonly #keys = new MarkedKeys();

  /** `error` must be this task's own. A 429 does not count: it comes quickly, and more calls would make it worse. */
  failed(task: Keyed, error: unknown): void {
    const key = readKey(task);
    if (key === null || findServiceFailure(error)?.retryAfterMs !== null) return;
    this.#keys.add([key]);
    this.#keys.keepUntil(performance.now() + KEPT_MS);
  }

  succeeded(task: Keyed): void {
    this.#keys.delete(task);
  }

  /** Returns the runs for each call. */
  split<Run extends KeyedRun>(runs: Run[]): Run[][] {
    this.#keys.clearIfExpired();
    if (this.#keys.isEmpty) return [runs];
    const healthy: Run[] = [];
    const failing: Run[] = [];
    for (const run of runs) (this.#keys.find(run.task) === null ? healthy : failing).push(run);
    return [healthy, failing];
  }
}
