/**
 * Limits the rate of requests and the number of open streams, so that callers cannot take the node's time from its
 * tasks. Each kind of caller has its own limits, and actions are counted apart from reads. So no stranger, application
 * or wall of open dashboards can keep an operator from acting.
 */
import { ConcurrencyLimit } from "./concurrency-limit.ts";
import { tooMany } from "./route.ts";

export const REQUESTS_PER_SECOND = 50;
export const BURST = 200;
export const STREAMS_MAX = 64;
const BUCKETS_MAX = 1_024;

export interface Caller {
  readonly address: string;
  readonly mayAct: boolean;
  /** Whether this request is to a route that acts. */
  readonly acts: boolean;
  readonly isClient?: boolean;
}

export class Limits {
  readonly #now: () => number;
  /** Token buckets by kind of caller and address, in the order of their last use. The first one is evicted. */
  readonly #buckets = new Map<string, { readonly left: number; readonly at: number }>();
  readonly #streams = new ConcurrencyLimit(STREAMS_MAX, 5);

  constructor(now: () => number) {
    this.#now = now;
  }

  /** @throws HttpError 429 */
  countRequest(caller: Caller): void {
    const key = `${kindOf(caller)} ${caller.address}`;
    const at = this.#now();
    const bucket = this.#buckets.get(key) ?? { left: BURST, at };
    const left = Math.min(BURST, bucket.left + ((at - bucket.at) * REQUESTS_PER_SECOND) / 1_000);
    this.#buckets.delete(key);
    if (this.#buckets.size >= BUCKETS_MAX) this.#buckets.delete(this.#buckets.keys().next().value!);
    this.#buckets.set(key, { left: left < 1 ? left : left - 1, at });
    if (left < 1) throw tooMany(`${REQUESTS_PER_SECOND} requests per second from one address`);
  }

  /** The stream counts until the result is disposed. @throws HttpError 429 */
  openStream(caller: Caller): Disposable {
    return this.#streams.enter(caller.acts ? "actions" : "streams", kindOf(caller));
  }
}

function kindOf({ mayAct, acts, isClient }: Caller): string {
  if (isClient === true) return acts ? "acting client" : "client";
  return acts ? "actor" : mayAct ? "operator" : "onlooker";
}
