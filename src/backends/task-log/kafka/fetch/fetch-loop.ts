/**
 * Sends one fetch after the other to a broker. kafkajs alternates between a fetch and its housekeeping (heartbeats and
 * metadata). `GroupSession` calls `run` in the place of that fetch, and the loop keeps fetching after `run` has
 * returned, so no record waits for the housekeeping. If `run` is not called again in time, the loop stops.
 */

import { WakeUp } from "../../../../util/waiting.ts";

export class FetchLoop {
  readonly #fetch: () => Promise<void>;
  readonly #ended = new WakeUp();
  #untilMs = 0;
  #isRunning = false;
  #failure: { readonly error: unknown } | null = null;

  constructor(fetch: () => Promise<void>) {
    this.#fetch = fetch;
  }

  /** Resolves after `durationMs`, or throws the error of a fetch. The loop goes on for another `graceMs`. */
  async run(durationMs: number, graceMs: number): Promise<void> {
    if (this.#failure === null) {
      this.#untilMs = performance.now() + durationMs + graceMs;
      if (!this.#isRunning) void this.#loop();
      await this.#ended.wait(durationMs);
    }
    const failure = this.#failure;
    this.#failure = null;
    if (failure !== null) throw failure.error;
  }

  /** Ends `run` at once. The fetches go on. */
  endWait(): void {
    this.#ended.wake();
  }

  /** Ends `run` at once. No fetch follows the current one, until the next `run`. */
  halt(): void {
    this.#untilMs = 0;
    this.#ended.wake();
  }

  async #loop(): Promise<void> {
    this.#isRunning = true;
    try {
      while (performance.now() < this.#untilMs) await this.#fetch();
    } catch (error) {
      this.#failure = { error };
      this.#ended.wake();
    }
    this.#isRunning = false;
  }
}
