/**
 * Has the kernel kill a frozen process before other nodes may run its tasks (R12).
 *
 * The watchdog's thread freezes with its process. Suppose that a handler waits for 100 ms and then pays, and that the
 * process is stopped for a minute during that wait. Another node asks the check, and pays. When the process wakes up,
 * the handler's timer is overdue, and it pays again before the watchdog can act. A timer of the kernel does not freeze.
 *
 * Invariant: while a handler runs, the kernel holds the node's present deadline; otherwise it holds none. The kernel
 * kills at once if a deadline has passed. So `RunningNode` passes on each new deadline before a handler can start under
 * it, and `Runner` arms the timer before it calls a handler. Each node of a process has its own timer.
 */

/** Times are those of the kernel's clock, in milliseconds. */
export interface KernelTimer {
  nowMs(): number;
  /** Replaces the time of the kill. Infinity means never. */
  killAt(atMs: number): void;
  close(): void;
}

/** Why this process can have no timer, and what its operator can do. */
export interface MissingTimer {
  readonly cause: string;
  readonly remedy: string;
  /** The system has no such timers, like a developer's Mac. That is no mistake in the setup, and gets no warning. */
  readonly isUnsupported?: true;
}

/** Two clocks count as read at the same moment if the readings are at most this far apart. */
const READING_MS_MAX = 1;
const READINGS_MAX = 5;

export class KillTimer implements Disposable {
  /** null once it is closed. */
  #kernel: KernelTimer | null;
  /** By the kernel's clock. It is a moment, because a freeze just before the system call would prolong a duration. */
  #killAtMs = Infinity;
  #isArmed = false;
  #isDisposed = false;

  constructor(kernel: KernelTimer) {
    this.#kernel = kernel;
  }

  /** No handler may run after `deadlineMs`, which is a time of the clock `now`. */
  setDeadline(deadlineMs: number, now: () => number): void {
    if (this.#kernel === null) return;
    this.#killAtMs = deadlineMs + kernelAheadMs(this.#kernel, now);
    if (this.#isArmed) this.#kernel.killAt(this.#killAtMs);
  }

  /** Only a change costs a system call. */
  setArmed(isArmed: boolean): void {
    if (isArmed === this.#isArmed) return;
    this.#isArmed = isArmed;
    this.#kernel?.killAt(isArmed ? this.#killAtMs : Infinity);
    this.#closeIfUnused();
  }

  /** A handler that hangs can outlive its node. The timer then stays until the last such handler has ended. */
  [Symbol.dispose](): void {
    this.#isDisposed = true;
    this.#closeIfUnused();
  }

  #closeIfUnused(): void {
    if (!this.#isDisposed || this.#isArmed) return;
    this.#kernel?.close();
    this.#kernel = null;
  }
}

/**
 * How far the kernel's clock is ahead of `now`. A freeze between the two readings would make the kill early by its whole
 * length, so they are repeated then. In this order, they can never make it late.
 */
function kernelAheadMs(kernel: KernelTimer, now: () => number): number {
  for (let reading = 1; ; reading++) {
    const kernelMs = kernel.nowMs();
    const aheadMs = kernelMs - now();
    if (kernel.nowMs() - kernelMs <= READING_MS_MAX || reading === READINGS_MAX) return aheadMs;
  }
}
