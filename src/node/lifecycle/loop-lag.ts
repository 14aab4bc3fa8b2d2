/**
 * Measures how long the event loop stands still, for the metrics and an alarm. It looks at how late a timer fires, so a
 * stall can be up to `POLL_MS` longer than measured.
 */
import { Periodic } from "../../util/waiting.ts";

const POLL_MS = 210; // a little more than two timer intervals of an idle node

export class LoopLag implements Disposable {
  readonly timer: Periodic;
  #maxMs = 0;

  constructor(onLag: (lagMs: number) => void) {
    this.timer = new Periodic(POLL_MS, (lagMs) => {
      this.#maxMs = Math.max(this.#maxMs, lagMs);
      if (lagMs > 0) onLag(lagMs);
    });
  }

  /** Returns the longest stall since the last call, also one that has made the timer overdue right now. */
  takeMaxMs(): number {
    const maxMs = Math.max(this.#maxMs, this.timer.lateMs);
    this.#maxMs = 0;
    return maxMs;
  }

  [Symbol.dispose](): void {
    this.timer.stop();
  }
}
