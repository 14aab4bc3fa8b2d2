/**
 * Histograms of how long the tasks of one topic have waited and run on this node, for the metrics and the dashboard.
 * To keep tasks cheap, the class reuses the clock readings that `Runner` and `Attempts` make anyway.
 */
import { Histogram, RUN_BOUNDS_MS, WAIT_BOUNDS_MS } from "../../core/histogram.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import { readySinceMs } from "../../tasks/records/later.ts";

/** The cell's time is a vote among clocks, and too slow to read for each batch. */
const CELL_TIME_EVERY_MS = 1_000;

export class TaskTimes {
  readonly waiting = new Histogram(WAIT_BOUNDS_MS);
  readonly running = new Histogram(RUN_BOUNDS_MS);
  readonly #cellMs: () => number;
  /** The cell's time minus the monotonic clock. */
  #toCellMs = 0;
  #cellTimeReadAt = -Infinity;
  /** The start of the last handler, if it has ended at once and is not counted yet; otherwise Infinity. */
  #uncountedFrom = Infinity;

  constructor(cellMs: () => number) {
    this.#cellMs = cellMs;
  }

  /**
   * Records how long a task waited for its first start. A record without a time is not counted. If the producer's clock
   * is ahead, the wait counts as 0.
   */
  onFirstStart(record: TaskRecord, now: number): void {
    if (now - this.#cellTimeReadAt >= CELL_TIME_EVERY_MS) {
      this.#toCellMs = this.#cellMs() - now;
      this.#cellTimeReadAt = now;
    }
    const sinceMs = readySinceMs(record);
    if (sinceMs > 0) this.waiting.observe(Math.max(0, now + this.#toCellMs - sinceMs));
  }

  /** The handler has ended without awaiting anything. The next call of `onClockRead` gives the time of its end. */
  onEndedSynchronously(startedAt: number): void {
    this.#uncountedFrom = startedAt;
  }

  onClockRead(now: number): void {
    if (this.#uncountedFrom > now) return;
    this.running.observe(now - this.#uncountedFrom);
    this.#uncountedFrom = Infinity;
  }
}
