/**
 * Keeps POSTs away from a `createHandler` that is closing. Its process can end at any moment, and a request that has just
 * reached it is then reset. That task is in doubt although it never ran. With a backlog this would hit one task per
 * slot, because each 503 frees a slot for the next request.
 *
 * So after an answer with `Vouch-Closing`, each POST waits for a probe, whose loss costs nothing.
 */
import { CLOSING_HEADER } from "./headers.ts";

const BYPASSED_MAX = 100;
/** A proxy answers so while its service is away. */
const AWAY_STATUSES: ReadonlySet<number> = new Set([502, 503, 504]);
/** Probes end this long after the last word of a closing handler, because something on the way may not pass them on. */
const PROBING_MS = 60_000;

export class ClosingWatch {
  /** The id of the handler that is closing, until a probe has reached an open one. */
  #closing: string | null = null;
  #heardAt = 0;
  /**
   * Closing handlers beside which an open one has answered, as behind a load balancer. They cause no more probes:
   * under round robin, each probe could reach the open handler and each POST the closing one.
   */
  readonly #bypassed = new Set<string>();

  get needsProbe(): boolean {
    return this.#closing !== null && performance.now() - this.#heardAt < PROBING_MS;
  }

  notice({ headers }: Response): void {
    const id = headers.get(CLOSING_HEADER);
    if (id === null || this.#bypassed.has(id)) return;
    this.#closing = id;
    this.#heardAt = performance.now();
  }

  /** Returns whether a POST may follow. */
  async probe(send: () => Promise<Response>): Promise<boolean> {
    const closing = this.#closing;
    const response = await send();
    this.notice(response);
    if (response.headers.has(CLOSING_HEADER) || AWAY_STATUSES.has(response.status)) return false;
    if (this.#bypassed.size >= BYPASSED_MAX) this.#bypassed.clear();
    if (closing !== null) this.#bypassed.add(closing);
    if (this.#closing === closing) this.#closing = null;
    return true;
  }
}
