/**
 * Decides whether the watchdog must kill the process (R12), from the time limits that the main thread writes to shared
 * memory. It has no clock and no thread of its own, so `watchdog-worker.ts` and the simulation can both run it.
 */
import assert from "node:assert/strict";
import { NO_LIMIT, Field, FIELDS } from "./shared-memory.ts";

/** Which time limit has run out while user code runs: the node's lease, or a handler's. "" means neither. */
export type KillReason = "" | "lease" | "handler";

/**
 * One moment on two clocks. The time between two moments is read from the clock that advanced further, because the
 * monotonic clock may stop while the machine sleeps.
 */
export interface Moment {
  readonly monotonicMs: number;
  readonly uptimeMs: number;
}

function elapsedMs(from: Moment, to: Moment): number {
  return Math.max(to.monotonicMs - from.monotonicMs, to.uptimeMs - from.uptimeMs);
}

/** Counts down one duration in shared memory. The main thread restarts it by raising the duration's counter. */
class Countdown {
  readonly #memory: Int32Array;
  readonly #counterField: number;
  readonly #durationField: number;
  #counter = 0;
  #durationMs: number = NO_LIMIT;
  #from: Moment;

  constructor(memory: Int32Array, counterField: number, durationField: number, at: Moment) {
    this.#memory = memory;
    this.#counterField = counterField;
    this.#durationField = durationField;
    this.#from = at;
  }

  /**
   * True if the duration has run out. The main thread can write a new duration at any time between two polls. So a new
   * duration counts from the earlier poll, which can make the kill early, but never late.
   */
  hasExpired(previous: Moment, at: Moment): boolean {
    const counter = Atomics.load(this.#memory, this.#counterField);
    if (counter !== this.#counter) {
      this.#counter = counter;
      this.#durationMs = Atomics.load(this.#memory, this.#durationField);
      this.#from = previous;
    }
    return this.#durationMs !== NO_LIMIT && elapsedMs(this.#from, at) >= this.#durationMs;
  }
}

export class DeadlineMonitor {
  readonly #memory: Int32Array;
  /** A longer gap between two polls means that the whole process may have been paused, and not just busy. */
  readonly #pauseThresholdMs: number;
  readonly #lease: Countdown;
  readonly #work: Countdown;
  #previous: Moment;
  #awakeMs = 0;
  #skippedLastPoll = false;
  #question = 0;
  #questionAt: Moment;

  constructor(memory: Int32Array, pollMs: number, at: Moment) {
    assert(memory.length === FIELDS);
    this.#memory = memory;
    this.#pauseThresholdMs = pollMs * 4;
    this.#lease = new Countdown(memory, Field.leaseCounter, Field.leaseMs, at);
    this.#work = new Countdown(memory, Field.workCounter, Field.workMs, at);
    this.#previous = at;
    this.#questionAt = at;
  }

  /** How long ago the main thread last asked whether the watchdog lives. A blocked event loop cannot ask. */
  silentMs(at: Moment): number {
    return elapsedMs(this.#questionAt, at);
  }

  /** Responds to the main thread's heartbeat, and returns the reason to kill the process, or "". */
  poll(at: Moment): KillReason {
    const previous = this.#previous;
    this.#previous = at;
    this.#countAwakeTime(at.monotonicMs - previous.monotonicMs);
    const leaseOver = this.#lease.hasExpired(previous, at);
    const workOver = this.#work.hasExpired(previous, at);
    const question = Atomics.load(this.#memory, Field.question);
    if (question !== this.#question) {
      this.#question = question;
      this.#questionAt = at;
    }
    Atomics.store(this.#memory, Field.answer, question);
    // If the previous poll was long ago, the whole process may have slept. Then the main thread needs a moment to write
    // new time limits, so wait for one more poll. Never wait for two: a watchdog that is always late must still kill.
    const skipsThisPoll = elapsedMs(previous, at) > this.#pauseThresholdMs && !this.#skippedLastPoll;
    this.#skippedLastPoll = skipsThisPoll;
    if (skipsThisPoll || Atomics.load(this.#memory, Field.running) === 0) return "";
    if (leaseOver) return "lease";
    return workOver ? "handler" : "";
  }

  /**
   * Measures for how long the process was able to run.
   *
   * The main thread cannot tell why its event loop has stood still. A handler may have blocked it, by computing or by a
   * synchronous wait. Or the whole process was paused from outside: by SIGSTOP, by the CPU limit of its cgroup, or with
   * its virtual machine. Only a pause stops the watchdog's thread too. So this clock runs on while a handler blocks for
   * 2.5 s, and advances by at most 200 ms in a pause of 2.5 s.
   *
   * It counts the time in which the thread ran, and not the pauses, because the main thread can be the first to wake up.
   * It would then read the clock before the pause was counted.
   */
  #countAwakeTime(sincePollMs: number): void {
    this.#awakeMs += Math.min(sincePollMs, this.#pauseThresholdMs);
    Atomics.store(this.#memory, Field.awakeMs, this.#awakeMs | 0);
  }
}
