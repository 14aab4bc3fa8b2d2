/**
 * Limits a node's calls of `cancel --waiting`. Each reads many records, and dozens at once would leave the event loop
 * no time to renew the lease. So a call stores its cancel marker at once, which stops its tasks, and then waits here for
 * its turn to count and end them.
 */
import { VouchError } from "../../../../util/errors.ts";

const RUNNING_MAX = 4;
/** As many as the HTTP port admits. Only calls whose callers have left can exceed that. */
const UNFINISHED_MAX = 64;

export interface QueuePlace extends Disposable {
  /** Resolves when the call may read. It keeps its turn until the place is disposed. */
  readonly turn: Promise<void>;
}

export class BulkCancelQueue {
  /** The function that gives each call its turn, the oldest first. */
  readonly #places: (() => void)[] = [];

  /** @throws VouchError if the queue is full. `turn` rejects when `signal` is aborted. */
  enter(signal: AbortSignal): QueuePlace {
    signal.throwIfAborted();
    if (this.#places.length >= UNFINISHED_MAX)
      throw new VouchError(
        "refused",
        `this node still works on ${UNFINISHED_MAX} calls of cancel --waiting, and has not stored this one: repeat it later`,
      );
    const { promise: turn, resolve: begin, reject } = Promise.withResolvers<void>();
    const giveUp = (): void => reject(signal.reason);
    turn.catch(() => undefined); // the call may have ended before it waits
    signal.addEventListener("abort", giveUp);
    if (this.#places.push(begin) <= RUNNING_MAX) begin();
    return {
      turn,
      [Symbol.dispose]: () => {
        signal.removeEventListener("abort", giveUp);
        this.#places.splice(this.#places.indexOf(begin), 1);
        this.#places[RUNNING_MAX - 1]?.();
      },
    };
  }
}
