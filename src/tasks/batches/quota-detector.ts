/**
 * Tells `batched` whether a short `Retry-After` may come from a quota that all tasks of the topic share (R23d).
 *
 * A bulk API takes 1,000 rows a minute, and has room for 40 more. It refuses a call of 100. A probe's one row would fit
 * and end the pause, and the next 100 would be refused again. So such a pause has no probes. But the same 429 can come
 * from the receiver of one task, and then the topic stands still for nothing. So the pause keeps its probes if:
 *
 * - All recent calls were small. Then a probe says nearly as much as another call.
 * - The refused call had a single key, and other keys were in calls too, or no call has returned yet.
 * - Within a recent `Retry-After`, the service took as many rows as it had refused. No quota does that.
 * - No call has returned for minutes, although each pause was obeyed.
 */
import { hasKey, type KeyedRun, readKey, readKeyBytes } from "./marked-keys.ts";

/** The longest pause without probes. */
export const QUOTA_PAUSE_MS_MAX = 120_000;
/** Spans several pauses, because other nodes can use up the quota before this one's pause is over. */
const STANDSTILL_MS_MAX = 300_000;
/** A call is large if it is full, or has this many tasks. */
const LARGE_CALL_ROWS = 10;
/** Longer than a pause, after which the first calls can be small. */
const RECENT_MS = 180_000;
const DISPROVED_MS = 600_000;
/** `Retry-After` is rounded up to seconds, so a quota can be renewed this much sooner. */
const ROUNDING_MS = 2_000;

/** One instance serves one topic. */
export class QuotaDetector {
  /** The key of every task that was in a call so far. Null once one had another key or none. */
  #onlyKey: Uint8Array | null | undefined;
  #hasCallReturned = false;
  /** `rows`: how many more the service must take by `untilMs` to disprove a quota. */
  #lastRefusal = { atMs: 0, untilMs: -Infinity, rows: 0 };
  #disprovedUntilMs = -Infinity;
  #largeCallAtMs = -Infinity;
  /** The first refusal since the last call that returned. */
  #refusedSinceMs: number | null = null;

  callBegins(runs: readonly KeyedRun[], batchSize: number, nowMs: number): void {
    if (runs.length >= Math.min(batchSize, LARGE_CALL_ROWS)) this.#largeCallAtMs = nowMs;
    if (this.#onlyKey === null) return;
    const first = readKeyBytes(runs[0]!.task);
    // A copy, because the key is a view of a whole fetch response.
    const key = this.#onlyKey ?? (first && Uint8Array.from(first));
    this.#onlyKey = key !== null && runs.every(({ task }) => hasKey(task, key)) ? key : null;
  }

  /** Returns whether the refusal may be that of a quota. `retryAfterMs` is 0 if the service has named no pause. */
  callRefused(runs: readonly KeyedRun[], retryAfterMs: number): boolean {
    if (retryAfterMs === 0 || retryAfterMs > QUOTA_PAUSE_MS_MAX) return false;
    const now = performance.now();
    this.#lastRefusal = { atMs: now, untilMs: now + retryAfterMs - ROUNDING_MS, rows: runs.length };
    this.#refusedSinceMs ??= now;
    if (now >= this.#largeCallAtMs + RECENT_MS) return false;
    if (now < this.#disprovedUntilMs || now >= this.#refusedSinceMs + STANDSTILL_MS_MAX) return false;
    const key = readKey(runs[0]!.task);
    const isOnlyKey = this.#hasCallReturned && this.#onlyKey !== null;
    return key === null || isOnlyKey || runs.some(({ task }) => readKey(task) !== key);
  }

  callReturned(runs: readonly KeyedRun[], beganAtMs: number): void {
    this.#hasCallReturned = true;
    this.#refusedSinceMs = null;
    const now = performance.now();
    const refusal = this.#lastRefusal;
    if (beganAtMs <= refusal.atMs || now >= refusal.untilMs) return;
    refusal.rows -= runs.length;
    if (refusal.rows <= 0) this.#disprovedUntilMs = now + DISPROVED_MS;
  }
}
