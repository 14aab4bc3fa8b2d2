/**
 * Measures how long one node takes to acknowledge the leader's deltas. Like TCP without timestamps, it times one at a
 * time, so it needs no queue. Only the alarm about slow members reads the result.
 */

/** Of all timed deltas so far. */
export interface AckTotals {
  readonly sumMs: number;
  readonly sumOfSquares: number;
}

export class AckTimer {
  #timedSeq = Infinity;
  #sentAt = 0;
  #sumMs = 0;
  #sumOfSquares = 0;

  get totals(): AckTotals {
    return { sumMs: this.#sumMs, sumOfSquares: this.#sumOfSquares };
  }

  sent(seq: number, now: number): void {
    if (this.#timedSeq !== Infinity) return;
    this.#timedSeq = seq;
    this.#sentAt = now;
  }

  acknowledged(seq: number, now: number): void {
    if (seq < this.#timedSeq) return;
    this.#timedSeq = Infinity;
    // Each acknowledgement must show in the totals, also one that is quicker than a step of the clock.
    const ms = Math.max(1, now - this.#sentAt);
    this.#sumMs += ms;
    this.#sumOfSquares += ms * ms;
  }
}
