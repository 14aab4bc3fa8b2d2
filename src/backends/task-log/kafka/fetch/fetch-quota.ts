/**
 * Adapts the size of the fetches from one broker to the client's quota. If a response would exceed the quota, the
 * broker sends an empty one and throttles. A large fetch would never fit beside the small ones of this node's other
 * clients, so the size shrinks after each throttling, and grows slowly after each response with records.
 */

import type { FetchResponse } from "./fetch-response.ts";

const BYTES_MIN = 16 * 1024;
const BYTES_MAX = 10 * 1024 * 1024;
const SHRINK = 4;
const GROW = 1.1;

export class FetchQuota {
  #bytesMax = BYTES_MAX;
  #throttledUntilMs = Number.NEGATIVE_INFINITY;

  /** The limit for the next fetch. A larger batch still arrives, if it is the first of its response. */
  get bytesMax(): number {
    return this.#bytesMax;
  }

  /** Negative while the broker takes no request from this client. */
  get sinceThrottledMs(): number {
    return performance.now() - this.#throttledUntilMs;
  }

  recordResponse(askedBytes: number, { clientSideThrottleTime, partitions }: FetchResponse): void {
    if (clientSideThrottleTime > 0) {
      this.#throttledUntilMs = performance.now() + clientSideThrottleTime;
      this.#bytesMax = Math.max(BYTES_MIN, Math.floor(Math.min(askedBytes, this.#bytesMax) / SHRINK));
    } else if (partitions.some(({ records }) => records.length > 0)) {
      this.#bytesMax = Math.min(BYTES_MAX, Math.floor(this.#bytesMax * GROW));
    }
  }
}
