/** Runs the updates of a `FailureIndex` one at a time, and lets concurrent requests share an update. */
import type { FailureIndex } from "./failure-index.ts";

export class UpdatedIndex {
  readonly index: FailureIndex;
  /** When the last update ended, by `performance.now`; -Infinity before the first. */
  updatedAtMs = -Infinity;
  /** Resolves when all updates so far have ended. */
  running: Promise<void> = Promise.resolve();
  /** The update that is queued and has not begun. A new caller can still share it. */
  #next: Promise<void> | null = null;
  #updates = 0;

  constructor(index: FailureIndex) {
    this.index = index;
  }

  get isRead(): boolean {
    return this.updatedAtMs > -Infinity;
  }

  /** Whether its last update has ended so long ago, and no other is under way. */
  isOlderThan(ms: number): boolean {
    return this.#updates === 0 && this.updatedAtMs < performance.now() - ms;
  }

  /** Resolves when the index has everything that was written before this call, or has recorded the reason why not. */
  update(): Promise<void> {
    if (this.#next !== null) return this.#next;
    this.#updates++;
    return (this.running = this.#next =
      this.running.then(async () => {
        this.#next = null;
        await this.index.update();
        this.updatedAtMs = performance.now();
        this.#updates--;
      }));
  }
}
