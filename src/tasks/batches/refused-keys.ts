/**
 * Helps `batched` to keep one receiver that refuses its calls from pausing the topic again and again.
 *
 * Say that a call with the keys A and B gets `Retry-After: 3600`, and that the probe with the key C succeeds 5 s later.
 * So the service works, and the refusal came from the receiver of A or of B. The next batch would probably have that
 * key again: all its tasks would wait for an hour, and the topic for another probe. Instead, A and B are *isolated*.
 * Each gets calls of its own until one returns, and their refusals do not pause the topic.
 *
 * Tasks without a key, or each with its own, cannot be isolated. For them, each pause would collect a batch with the
 * next refused task in it. So for the rest of that hour, only the second long refusal in a row pauses the topic.
 *
 * A probe can also succeed under a quota of rows (`quota-detector.ts`). Then one isolated key after the other is refused,
 * which ends the isolation.
 *
 * Invariant: a rate limit that holds for as long as it says isolates no key, because no call returns in that time.
 */
import { PROBE_INTERVAL_MS } from "../../core/protocol/settings.ts";
import { type KeyedRun, KEYS_MAX, MarkedKeys, readKey } from "./marked-keys.ts";
import { findServiceFailure } from "../errors/outcome-errors.ts";
import { QUOTA_PAUSE_MS_MAX } from "./quota-detector.ts";

/** How long a refusal holds if the receiver was unreachable, and so has named no time. */
const UNREACHABLE_MS = 60_000;
/**
 * After a failure to connect, a success may only mean that the service is back, and a call for each key would flood it.
 * So then a key is suspected only if it has several tasks, and this share of its call.
 */
const UNREACHABLE_SHARE = 0.2;
/** If so many isolated keys are refused and no call returns in between, the refusals are not those of their receivers. */
const REFUSED_IN_A_ROW_MAX = 20;

/** One instance serves one topic. */
export class RefusedKeys {
  /** The keys of the refused calls, each with the time at which its refusal ends. */
  readonly #suspected = new Map<string, number>();
  readonly #isolated = new MarkedKeys();
  /** The isolated keys that were refused since the last call that returned. */
  readonly #refusedInARow = new Set<string | null>();
  #refusedAtMs = -Infinity;
  /** When the last long `Retry-After` ends, and whether a call has returned in spite of it. */
  #longRefusal: { readonly untilMs: number; isPartial: boolean } | null = null;

  /** Returns whether the refusal seems to concern only some receivers, so that the topic need not pause. */
  callRefused(runs: readonly KeyedRun[], thrown: unknown): boolean {
    const now = performance.now();
    const retryAfterMs = findServiceFailure(thrown)?.retryAfterMs ?? null;
    const untilMs = now + (retryAfterMs ?? UNREACHABLE_MS);
    this.#isolated.keepUntil(untilMs);
    if (runs.every(({ task }) => this.#isolated.find(task) !== null)) {
      if (retryAfterMs === null || retryAfterMs > QUOTA_PAUSE_MS_MAX) return true;
      if (this.#refusedInARow.add(readKey(runs[0]!.task)).size < REFUSED_IN_A_ROW_MAX) return true;
      this.#isolated.clear();
    }
    this.#suspect(runs, retryAfterMs === null ? Math.max(2, UNREACHABLE_SHARE * runs.length) : 1, untilMs);
    // A shorter pause has no probe, and costs the other tasks of its call little.
    if (retryAfterMs === null || retryAfterMs <= PROBE_INTERVAL_MS) return false;
    const previous = this.#longRefusal;
    this.#longRefusal = { untilMs, isPartial: false };
    return previous !== null && previous.isPartial && now < previous.untilMs;
  }

  /**
   * The call had one task, such as a probe, and has returned a refusal for it. That pauses nothing. But unless the key
   * is suspected too, it gets the next batch refused, and the topic waits for another probe.
   */
  taskRefused(run: KeyedRun, returned: unknown): void {
    const retryAfterMs = findServiceFailure(returned)?.retryAfterMs ?? 0;
    if (retryAfterMs <= PROBE_INTERVAL_MS || readKey(run.task) === null || this.#isolated.find(run.task) !== null)
      return;
    const untilMs = performance.now() + retryAfterMs;
    this.#isolated.keepUntil(untilMs);
    this.#suspect([run], 1, untilMs);
  }

  /** A call that began before the last refusal proves nothing about it. */
  callReturned(runs: readonly KeyedRun[], beganAtMs: number): void {
    if (this.#refusedInARow.size > 0) this.#refusedInARow.clear();
    if (this.#longRefusal !== null && beganAtMs > this.#refusedAtMs) this.#longRefusal.isPartial = true;
    if (this.#suspected.size > 0 && beganAtMs > this.#refusedAtMs) {
      const now = performance.now();
      this.#isolated.add([...this.#suspected].flatMap(([key, untilMs]) => (now < untilMs ? key : [])));
      this.#suspected.clear();
    }
    if (!this.#isolated.isEmpty) for (const { task } of runs) this.#isolated.delete(task);
  }

  /** Returns the runs for each call. */
  split<Run extends KeyedRun>(runs: Run[]): Run[][] {
    this.#isolated.clearIfExpired();
    return this.#isolated.isEmpty ? [runs] : [...Map.groupBy(runs, ({ task }) => this.#isolated.find(task)).values()];
  }

  #suspect(runs: readonly KeyedRun[], tasksMin: number, untilMs: number): void {
    this.#refusedAtMs = performance.now();
    for (const [key, { length }] of Map.groupBy(runs, ({ task }) => readKey(task))) {
      if (key !== null && length >= tasksMin && this.#suspected.size < KEYS_MAX) this.#suspected.set(key, untilMs);
    }
  }
}
