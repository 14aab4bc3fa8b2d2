/**
 * Feeds the streams of `GET /events`. All readers share the same overviews, at most one for each interval. There is no
 * timer: nothing is computed while nobody reads, and a slow reader misses overviews instead of queueing them.
 */
import { setTimeout as sleep } from "node:timers/promises";

export interface FeedOptions {
  /** Makes the next event. */
  readonly compute: () => Promise<string>;
  readonly intervalMs: number;
  /** Ends all streams. */
  readonly closed: AbortSignal;
}

export class OverviewFeed {
  readonly #options: FeedOptions;
  #newest: { readonly event: Promise<string>; readonly at: number } | null = null;
  #isComputing = false;

  constructor(options: FeedOptions) {
    this.#options = options;
  }

  /** `left` is aborted when the reader disconnects. */
  async *events(left: AbortSignal): AsyncGenerator<string> {
    const signal = AbortSignal.any([left, this.#options.closed]);
    let sent: Promise<string> | null = null;
    while (!signal.aborted) {
      const event = this.#current();
      if (event === sent) {
        const dueInMs = this.#newest!.at + this.#options.intervalMs - performance.now();
        await sleep(Math.max(1, Math.ceil(dueInMs)), undefined, { signal }).catch(() => undefined);
        continue;
      }
      sent = event;
      const text = await event;
      if (!signal.aborted) yield text;
    }
  }

  #current(): Promise<string> {
    const { compute, intervalMs } = this.#options;
    const now = performance.now();
    if (this.#newest === null || (!this.#isComputing && now - this.#newest.at >= intervalMs)) {
      this.#isComputing = true;
      this.#newest = { event: compute().finally(() => (this.#isComputing = false)), at: now };
    }
    return this.#newest.event;
  }
}
