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

interface Refusal {
  /** Null if the receiver was unreachable. */
  readonly retryAfterMs: number | null;
  readonly untilMs: number;
}

/** One instance serves one topic. */
export class RefusedKeys {
  readonly #isolation = new Isolation();
  #suspectedAtMs = -Infinity;
  /** When the last long `Retry-After` ends, and whether a call has returned in spite of it. */
  #longRefusal = { untilMs: -Infinity, isPartial: false };

  /** Returns whether the refusal seems to concern only some receivers, so that the topic need not pause. */
  callRefused(runs: readonly KeyedRun[], thrown: unknown): boolean {
    const refusal = readRefusal(thrown);
    if (this.#isolation.absorbs(runs, refusal)) return true;
    this.#suspect(runs, refusal);
    return isLong(refusal) && this.#replaceLongRefusal(refusal);
  }

  /**
   * The call had one task, such as a probe, and has returned a refusal for it. That pauses nothing. But unless the key
   * is suspected too, it gets the next batch refused, and the topic waits for another probe.
   */
  taskRefused(run: KeyedRun, returned: unknown): void {
    const refusal = readRefusal(returned);
    if (isLong(refusal) && readKey(run.task) !== null && !this.#isolation.has(run)) this.#suspect([run], refusal);
  }

  callReturned(runs: readonly KeyedRun[], beganAtMs: number): void {
    // A call that began before the last refusal proves nothing about it.
    if (beganAtMs > this.#suspectedAtMs) {
      this.#longRefusal.isPartial = true;
      this.#isolation.isolateSuspected();
    }
    this.#isolation.release(runs);
  }

  /** Returns the runs for each call. */
  split<Run extends KeyedRun>(runs: Run[]): Run[][] {
    return this.#isolation.split(runs);
  }

  #suspect(runs: readonly KeyedRun[], refusal: Refusal): void {
    this.#suspectedAtMs = performance.now();
    this.#isolation.suspect(runs, refusal);
  }

  /** Returns whether the previous one still holds, and has concerned only some receivers. */
  #replaceLongRefusal({ untilMs }: Refusal): boolean {
    const previous = this.#longRefusal;
    this.#longRefusal = { untilMs, isPartial: false };
    return previous.isPartial && performance.now() < previous.untilMs;
  }
}

/** A key is suspected when its call is refused, isolated when another call returns, and released when its own does. */
class Isolation {
  /** Each with the time at which its refusal ends. */
  readonly #suspected = new Map<string, number>();
  readonly #isolated = new MarkedKeys();
  /** The isolated keys that were refused since the last call that returned. */
  readonly #refusedInARow = new Set<string | null>();

  has({ task }: KeyedRun): boolean {
    return this.#isolated.find(task) !== null;
  }

  /** Whether the refusal is that of an isolated key's receiver. If it shows a quota instead, the isolation ends. */
  absorbs(runs: readonly KeyedRun[], refusal: Refusal): boolean {
    if (!runs.every((run) => this.has(run))) return false;
    this.#isolated.keepUntil(refusal.untilMs);
    if (mayBeQuota(refusal)) this.#refusedInARow.add(readKey(runs[0]!.task));
    const isQuota = mayBeQuota(refusal) && this.#refusedInARow.size >= REFUSED_IN_A_ROW_MAX;
    if (isQuota) this.#isolated.clear();
    return !isQuota;
  }

  suspect(runs: readonly KeyedRun[], { retryAfterMs, untilMs }: Refusal): void {
    this.#isolated.keepUntil(untilMs);
    const tasksMin = retryAfterMs === null ? Math.max(2, UNREACHABLE_SHARE * runs.length) : 1;
    for (const [key, { length }] of Map.groupBy(runs, ({ task }) => readKey(task))) {
      if (key !== null && length >= tasksMin && this.#suspected.size < KEYS_MAX) this.#suspected.set(key, untilMs);
    }
  }

  isolateSuspected(): void {
    if (this.#suspected.size === 0) return;
    const now = performance.now();
    this.#isolated.add([...this.#suspected].flatMap(([key, untilMs]) => (now < untilMs ? key : [])));
    this.#suspected.clear();
  }

  release(runs: readonly KeyedRun[]): void {
    if (this.#refusedInARow.size > 0) this.#refusedInARow.clear();
    if (!this.#isolated.isEmpty) for (const { task } of runs) this.#isolated.delete(task);
  }

  split<Run extends KeyedRun>(runs: Run[]): Run[][] {
    this.#isolated.clearIfExpired();
    return this.#isolated.isEmpty ? [runs] : [...Map.groupBy(runs, ({ task }) => this.#isolated.find(task)).values()];
  }
}

function readRefusal(error: unknown): Refusal {
  const retryAfterMs = findServiceFailure(error)?.retryAfterMs ?? null;
  return { retryAfterMs, untilMs: performance.now() + (retryAfterMs ?? UNREACHABLE_MS) };
}

/** A shorter pause has no probe, and costs the other tasks of its call little. */
function isLong({ retryAfterMs }: Refusal): boolean {
  return retryAfterMs !== null && retryAfterMs > PROBE_INTERVAL_MS;
}

function mayBeQuota({ retryAfterMs }: Refusal): boolean {
  return retryAfterMs !== null && retryAfterMs <= QUOTA_PAUSE_MS_MAX;
}
