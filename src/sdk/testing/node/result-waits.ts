/**
 * The calls of a test cell's `wait`. The answers come from the node's route for clients. But the clock must not jump
 * during a request, so none is held open. These waits ask, all together, whenever the node has read new rows of the
 * journal, which is where that route finds the ends. Each request also makes the node hurry the rows of its ids.
 */
import type { CoreEffect } from "../../../core/protocol/effects.ts";
import type { CoreEvent } from "../../../core/protocol/events.ts";
import type { TaskResult } from "../../../admin/api/task-answer.ts";
import type { SkippingClock } from "./clock.ts";
import type { FoundResult, ResultQuestion } from "./node-client.ts";

/** In real time. A wait also needs an answer without a new row, for example at its timeout. */
const POLL_MS = 25;

export interface ResultWait extends ResultQuestion {
  /** When it times out, by the cell's clock. */
  readonly atMs: number;
  /** Set when the wait is over: a result, the error of a request, or null after a timeout. */
  answer?: TaskResult | Error | null;
}

type FetchResults = (names: readonly ResultQuestion[]) => Promise<readonly FoundResult[]>;

export class ResultWaits {
  readonly #clock: SkippingClock;
  readonly #fetchResults: FetchResults;
  readonly #waits = new Set<ResultWait>();
  #isAsking = false;
  #askAtRealMs = 0;
  #writesInFlight = 0;
  /** Offsets in the journal. */
  #writtenTo = 0;
  #readTo = 0;

  /** The clock must not jump from the call of `fetchResults` until its answer. */
  constructor(clock: SkippingClock, fetchResults: FetchResults) {
    this.#clock = clock;
    this.#fetchResults = fetchResults;
  }

  /** While this is true, a task may have ended of which the route does not know yet. */
  get hasUnreadRows(): boolean {
    return this.#writesInFlight > 0 || this.#readTo < this.#writtenTo;
  }

  /** Call this after each step of the core. */
  observe(event: CoreEvent, effects: readonly CoreEffect[]): void {
    for (const { type } of effects) if (type === "write-rows") this.#writesInFlight++;
    if (event.type === "rows-written") {
      this.#writesInFlight--;
      this.#writtenTo = event.rows?.end ?? this.#writtenTo;
    } else if (event.type === "journal-read" && event.next !== this.#readTo) {
      this.#readTo = event.next;
      this.#askAtRealMs = 0;
    }
  }

  add(wait: ResultWait): void {
    this.#waits.add(wait);
    this.#askAtRealMs = 0;
  }

  delete(wait: ResultWait): void {
    this.#waits.delete(wait);
  }

  /** Call this before each jump. */
  askIfDue(): void {
    if (this.#isAsking || this.#waits.size === 0 || this.#clock.realMs() < this.#askAtRealMs) return;
    this.#askAtRealMs = this.#clock.realMs() + POLL_MS;
    void this.#ask([...this.#waits]);
  }

  async #ask(waits: readonly ResultWait[]): Promise<void> {
    const askedAtMs = Date.now();
    this.#isAsking = true;
    try {
      for (const [index, { result, knownEnd }] of (await this.#fetchResults(waits)).entries()) {
        const wait = waits[index]!;
        if (result !== null || askedAtMs >= wait.atMs) wait.answer ??= result ?? knownEnd;
      }
    } catch (error) {
      for (const wait of waits) wait.answer ??= error as Error;
    } finally {
      this.#isAsking = false;
    }
  }
}
