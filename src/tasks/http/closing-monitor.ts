/**
 * Keeps POSTs away from a service whose `createHandler` (of `vouch/http`) is shutting down. Its process can end at any
 * moment, and a request that has just reached it is then reset. That task is in doubt although it never ran. With a
 * backlog this would hit one task per slot, because each 503 frees a slot for the next request.
 *
 * So after a response with the header `Vouch-Closing`, `Service` sends a probe before each POST. A probe is a GET
 * without an effect, so nothing is in doubt if it is lost.
 */
import { CLOSING_HEADER } from "./headers.ts";

const BYPASSED_MAX = 100;
/** A proxy sends these statuses while its service is away. */
const AWAY_STATUSES: ReadonlySet<number> = new Set([502, 503, 504]);
/** Probing ends this long after the last response of a closing handler, in case a proxy does not forward the probes. */
const PROBING_MS = 60_000;

export class ClosingMonitor {
  /** The id of the handler that is closing, until a probe has reached an open one. */
  #closing: string | null = null;
  #lastClosingResponseAt = 0;
  /**
   * The ids of closing handlers beside which an open one has responded, as happens behind a load balancer. They cause
   * no more probes: under round robin, each probe could reach the open handler and each POST the closing one.
   */
  readonly #bypassed = new Set<string>();

  get needsProbe(): boolean {
    return this.#closing !== null && performance.now() - this.#lastClosingResponseAt < PROBING_MS;
  }

  recordResponse({ headers }: Response): void {
    const id = headers.get(CLOSING_HEADER);
    if (id === null || this.#bypassed.has(id)) return;
    this.#closing = id;
    this.#lastClosingResponseAt = performance.now();
  }

  /** Returns whether a POST may follow. */
  async probe(send: () => Promise<Response>): Promise<boolean> {
    const closing = this.#closing;
    const response = await send();
    this.recordResponse(response);
    if (response.headers.has(CLOSING_HEADER) || AWAY_STATUSES.has(response.status)) return false;
    if (this.#bypassed.size >= BYPASSED_MAX) this.#bypassed.clear();
    if (closing !== null) this.#bypassed.add(closing);
    if (this.#closing === closing) this.#closing = null;
    return true;
  }
}
