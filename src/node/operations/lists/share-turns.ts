/**
 * Lets a node begin one share of a list in each turn of the event loop. A share looks at all of the node's tasks without
 * a pause, and there can be millions. A burst of requests would otherwise add up to a stall that outlasts the lease.
 */
import { yieldToEventLoop } from "../../../util/waiting.ts";
import { HttpError } from "../http/route.ts";

/** Soon after this time, the caller has given up. */
const WAIT_MS_MAX = 3_000;

export class ShareTurns {
  #last: Promise<void> = Promise.resolve();

  /** @throws HttpError 429 if the turn has come too late */
  async take(): Promise<void> {
    const askedAtMs = performance.now();
    await (this.#last = this.#last.then(yieldToEventLoop));
    if (performance.now() - askedAtMs > WAIT_MS_MAX)
      throw new HttpError(429, "it is busy with other lists", { "retry-after": "1" });
  }
}
