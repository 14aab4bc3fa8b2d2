/**
 * A topic's circuit breaker (R23e). It opens in an outage in which each failure parks or drops its task. Then one task
 * at a time finds out whether the topic works again. Such a task is the **probe**, and the pause after each failed one
 * doubles. Probes spread over the untried tasks, because perhaps only one kind of task fails.
 * (A failure parks or drops its task if it may have had an effect, and the topic has no check that could find out.)
 *
 * Perhaps only some record keys fail. So the tasks of keys that have failed wait in the queues of their keys, and the
 * others go first. Until 20 keys have failed, these need not wait for a pause: each is a **trial**, and one runs at a
 * time. If the keys A and B have opened the breaker, a task of C starts at once. Its success closes the breaker, and
 * after a failure C waits with A and B. So trials cost at most 18 tasks.
 *
 * The topic's `Health` owns the breaker, and reports each failure and success to it.
 */
import type { PartitionId, RecordPosition } from "../protocol/identity.ts";

/** So many tasks in a row must fail at their first attempt before their key, or their topic, counts as failing. */
export const FAILURES_MIN = 20;
/** The topic's breaker needs this many failing keys. A single one has its own breaker. */
const FAILING_KEYS_MIN = 2;
/**
 * A failure is costly if it parks or drops its task. The breaker opens after this many since the last success. Harmless
 * ones between them do not matter: their tasks are retried until they too meet a costly one.
 */
export const COSTLY_MAX = 20;
/** After this many harmless failures in a row, tasks no longer run one at a time, until the next costly failure. */
export const HARMLESS_MAX = 20;
const PAUSE_MIN_MS = 250;
export const PAUSE_MAX_MS = 10_000;

export function nextPauseMs(pauseMs: number): number {
  return Math.min(PAUSE_MAX_MS, Math.max(PAUSE_MIN_MS, 2 * pauseMs));
}

/**
 * The index, among `count` tasks, of the probe with this number. Of each four probes, one is the newest task, one the
 * oldest, and two halve the largest gaps between earlier probes: at 1/2, 1/4, 3/4, 1/8 and so on.
 */
export function probeIndex(number: number, count: number): number {
  if (number % 4 < 2) return number % 4 === 0 ? count - 1 : 0;
  let part = 0;
  for (let bits = 2 * (number >> 2) + (number % 4) - 1, gap = 1 / 2; bits > 0; bits >>= 1, gap /= 2)
    part += (bits & 1) * gap;
  return Math.floor(part * count);
}

/** Lets one task at a time find out whether a topic works again. The pause after each failure doubles. */
class Probes {
  #nextAt = 0;
  #pauseMs = 0;
  #running: RecordPosition | null = null;

  allows(time: number): boolean {
    return this.#running === null && time >= this.#nextAt;
  }

  started(partitionId: PartitionId, offset: number): void {
    this.#running = { partitionId, offset };
  }

  isProbe(partitionId: PartitionId, offset: number): boolean {
    return this.#running?.offset === offset && this.#running.partitionId === partitionId;
  }

  /** Returns whether this attempt was the probe. */
  ended(partitionId: PartitionId, offset: number): boolean {
    if (!this.isProbe(partitionId, offset)) return false;
    this.#running = null;
    return true;
  }

  pause(now: number): void {
    this.#pauseMs = nextPauseMs(this.#pauseMs);
    this.#nextAt = now + this.#pauseMs;
  }

  /** Nobody will report the end of the probe that runs. The next pause goes on from the last one. */
  forgetRunning(): void {
    this.#running = null;
  }

  reset(): void {
    this.#nextAt = this.#pauseMs = 0;
    this.forgetRunning();
  }
}

export class CircuitBreaker {
  isOpen = false;
  /** The number of the next probe since the breaker opened. It decides which task is chosen. */
  nextProbe = 0;
  readonly #probes = new Probes();
  /** Like probes, but without pauses: see the head of this file. */
  readonly #trials = new Probes();
  /** So few keys have failed that the tasks of other keys still start as trials. */
  #hasTrials = false;
  /** How many failures were costly since the last success. */
  #costly = 0;
  #harmlessInARow = 0;
  /** The attempt that ended last was the probe. */
  #probeEnded = false;

  /** How many tasks may start until `time`. */
  allows(time: number): number {
    if (!this.isOpen) return Infinity;
    return this.#trials.allows(time) && (this.#hasTrials || this.#probes.allows(time)) ? 1 : 0;
  }

  /**
   * Whether a task of a key that has failed may be offered to the scheduler: if no other task has taken the probe when
   * its pause was over. So that other tasks cannot starve it, it may also compete for every fourth probe.
   */
  allowsFailedKey(now: number): boolean {
    return this.isOpen && (this.#probes.allows(now) || (!this.#hasTrials && this.nextProbe % 4 === 3));
  }

  /** Call this before `started`. */
  failedKeyStarted(partitionId: PartitionId, offset: number): void {
    this.#probes.started(partitionId, offset);
  }

  started(partitionId: PartitionId, offset: number): void {
    if (!this.isOpen) return;
    const isTrial = this.#hasTrials && !this.#probes.isProbe(partitionId, offset);
    (isTrial ? this.#trials : this.#probes).started(partitionId, offset);
    this.nextProbe++;
  }

  /** Call this for each attempt, before `failed`. */
  ended(partitionId: PartitionId, offset: number): void {
    this.#trials.ended(partitionId, offset);
    this.#probeEnded = this.#probes.ended(partitionId, offset);
  }

  /** `isCostly`: the failure parks or drops its task. `failingKeys`: 0 unless the topic is failing. */
  failed(isCostly: boolean, failingKeys: number, now: number): void {
    this.#hasTrials = failingKeys < FAILURES_MIN;
    if (isCostly) this.#costly++;
    this.#harmlessInARow = isCostly ? 0 : this.#harmlessInARow + 1;
    if (this.#harmlessInARow >= HARMLESS_MAX) {
      this.isOpen = false;
      this.#probes.forgetRunning();
      this.#trials.forgetRunning();
    } else if (this.isOpen && isCostly && this.#probeEnded) this.#probes.pause(now);
    else if (!this.isOpen && failingKeys >= FAILING_KEYS_MIN && this.#costly >= COSTLY_MAX) {
      this.isOpen = true;
      this.nextProbe = 0;
      this.#probes.pause(now);
    }
  }

  close(): void {
    this.isOpen = false;
    this.#costly = 0;
    this.#probes.reset();
    this.#trials.reset();
  }
}
