/**
 * The node's clock, in milliseconds, which never goes back. The time of a suspension counts, because the other nodes do
 * not wait for a suspended node (R12).
 */

/**
 * If the wall clock and the monotonic clock differ by more than this, somebody set the wall clock, or the machine
 * slept. A time service changes the clock by much less.
 */
const DISAGREEMENT_MAX_MS = 250;

export interface Clocks {
  readonly monotonicMs: () => number;
  readonly wallMs: () => number;
  /** Since the machine was started, suspended time included. */
  readonly uptimeMs: () => number;
}

export class NodeClock {
  readonly #clocks: Clocks;
  /** The wall clock minus the monotonic clock, at the last `sync`. A change shows a jump or a suspension. */
  #wallAheadMs: number;
  readonly #uptimeAheadMs: number;
  #suspendedMs = 0;
  #jumped = false;

  constructor(clocks: Clocks) {
    this.#clocks = clocks;
    this.#wallAheadMs = clocks.wallMs() - clocks.monotonicMs();
    this.#uptimeAheadMs = clocks.uptimeMs() - clocks.monotonicMs();
  }

  /** The time, read quickly: a suspension counts only after the next `sync`. */
  now(): number {
    return this.#clocks.monotonicMs() + this.#suspendedMs;
  }

  /** Returns the time, after checking whether the wall clock has jumped or the machine was suspended. */
  sync(): number {
    const monotonicMs = this.#clocks.monotonicMs();
    const wallAheadMs = this.#clocks.wallMs() - monotonicMs;
    if (Math.abs(wallAheadMs - this.#wallAheadMs) > DISAGREEMENT_MAX_MS) {
      this.#jumped = true;
      // Either the wall clock was set, or the machine was suspended. The uptime shows which.
      const suspendedMs = this.#clocks.uptimeMs() - monotonicMs - this.#uptimeAheadMs;
      if (suspendedMs - this.#suspendedMs > DISAGREEMENT_MAX_MS) this.#suspendedMs = suspendedMs;
    }
    this.#wallAheadMs = wallAheadMs;
    return monotonicMs + this.#suspendedMs;
  }

  /**
   * Returns true once after the wall clock was set or the machine slept. A lease that looks valid may then be over
   * (R17).
   */
  takeJump(): boolean {
    this.sync();
    const jumped = this.#jumped;
    this.#jumped = false;
    return jumped;
  }
}
