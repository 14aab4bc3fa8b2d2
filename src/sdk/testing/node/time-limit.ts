/**
 * Decides when a call of a test cell, such as `settle`, gives up. A given `timeoutMs` covers the whole call. The default
 * starts anew at each progress, so that 600 slow tasks settle, and a stuck one is reported before the test runner's own
 * limit.
 *
 * Progress can be endless: a task may always send itself a follow-up. So the call also gives up after a minute in which
 * the number of unfinished tasks has reached no new low. The lows count from the end of the first `timeoutMs`, because
 * one task may first become 600.
 */
import type { CellSettings } from "../messages.ts";

const NO_FEWER_TASKS_MS = 60_000;

export interface CellProgress {
  /** In real time. */
  readonly nowMs: number;
  /** Rises with each progress of any task. */
  readonly steps: number;
  readonly unfinished: number;
}

export class TimeLimit {
  readonly #settings: Pick<CellSettings, "timeoutMs" | "isTimeoutGiven">;
  readonly #beganAtMs: number;
  #lastStep: CellProgress;
  #lastLow: CellProgress;

  constructor(settings: Pick<CellSettings, "timeoutMs" | "isTimeoutGiven">, start: CellProgress) {
    this.#settings = settings;
    this.#beganAtMs = start.nowMs;
    this.#lastStep = this.#lastLow = start;
  }

  /** Returns the limit that has run out, such as "50 ms", or "". */
  poll(now: CellProgress): string {
    const { timeoutMs, isTimeoutGiven } = this.#settings;
    const isEarly = now.nowMs - this.#beganAtMs < timeoutMs;
    if (isTimeoutGiven) return isEarly ? "" : `${timeoutMs} ms`;
    if (now.steps > this.#lastStep.steps) this.#lastStep = now;
    if (isEarly || now.unfinished < this.#lastLow.unfinished) this.#lastLow = now;
    if (now.nowMs - this.#lastStep.nowMs >= timeoutMs) return `${timeoutMs} ms without progress`;
    const isEndless = now.nowMs - this.#lastLow.nowMs >= NO_FEWER_TASKS_MS;
    return isEndless ? `${NO_FEWER_TASKS_MS} ms in which the tasks did not get fewer` : "";
  }
}
