/**
 * Measures for how long the process was able to run, as the watchdog's thread sees it.
 *
 * The main thread cannot tell why its event loop has stood still. A handler may have blocked it, by computing or by a
 * synchronous wait. Or the whole process was paused from outside: by SIGSTOP, by the CPU limit of its cgroup, or with
 * its virtual machine. Only a pause stops the watchdog's thread too. So this clock runs on while a handler blocks for
 * 2.5 s, and advances by at most 200 ms in a pause of 2.5 s.
 *
 * It counts the time in which the thread ran, and not the pauses, because the main thread can be the first to wake up.
 * It would then read the clock before the pause was counted.
 */

/** A poll that is later than this many intervals follows a pause. Shorter delays come from a busy machine. */
const INTERVALS_MAX = 4;

export class AwakeClock {
  readonly #shared: Int32Array;
  readonly #stepMsMax: number;
  #polledAtMs: number;
  #awakeMs = 0;

  /** `shared`: its one element gets the time, in milliseconds. That number wraps around after 24 days. */
  constructor(shared: Int32Array, pollMs: number, nowMs: number) {
    this.#shared = shared;
    this.#stepMsMax = INTERVALS_MAX * pollMs;
    this.#polledAtMs = nowMs;
  }

  /** The watchdog's thread calls this at each poll. */
  advance(nowMs: number): void {
    this.#awakeMs += Math.min(nowMs - this.#polledAtMs, this.#stepMsMax);
    this.#polledAtMs = nowMs;
    Atomics.store(this.#shared, 0, this.#awakeMs | 0);
  }
}
