/**
 * Tells a service that refuses calls from one task that makes its calls fail. Both throw the same error: a 429 can come
 * from a bulk API, or from the receiver of one task in a `Promise.all`.
 *
 * The first wants a pause and large batches. The second wants no pause, and the task apart from the others. So a
 * refusal is taken for the service's until a task has been refused again and again while other calls returned. Then
 * its batches are halved: 100, 100, 100, 64, 32, and so on. A half without the bad task is done, and the bad task ends
 * up alone. The refusal of a call that has only bad tasks does not pause the topic.
 */
import { RecentMap } from "../core/collections/recent-map.ts";

const TASKS_MAX = 200_000;
/** Under a rate limit, a batch is often refused twice by chance. To split it then would only cause more calls. */
const REFUSALS_BEFORE_SPLIT = 3;
/** A task is taken for bad when it was refused this many times more than any task that got through in the end. */
const BAD_ALONE_FROM = 2;
const BAD_TOGETHER_FROM = 4;

interface History {
  /** A further refusal counts only if a call has returned since the last one, so an outage splits no batch. */
  readonly refusals: number;
  /** How many calls had returned at the last refusal. */
  readonly returnedCalls: number;
  readonly nextSize: number;
}

/** For one topic. */
export class RefusedBatches {
  readonly #size: number;
  readonly #byTaskId = new RecentMap<string, History>(TASKS_MAX);
  #returnedCalls = 0;
  #refusedInARow = 0;
  #probes = 0;
  /** The most refusals after which a task has still got through. Under a rate limit it grows; with bad tasks it does not. */
  #mostOvercome = 0;

  constructor(size: number) {
    this.#size = size;
  }

  get wasLastCallRefused(): boolean {
    return this.#refusedInARow > 0;
  }

  /** Whether a call with this task was refused, or has snoozed. */
  has(id: string): boolean {
    return this.#byTaskId.get(id) !== undefined;
  }

  /** The most tasks in this task's next batch. */
  nextSize(id: string): number {
    return this.#byTaskId.get(id)?.nextSize ?? this.#size;
  }

  /**
   * Returns which of `count` refused tasks gets a call of its own, or null. If every batch has a bad task, no call
   * returns, and that looks like an outage. A task alone finds out which it is.
   */
  probeAmong(count: number): number | null {
    return count > 1 && this.#refusedInARow >= 2 ? this.#probes++ % count : null;
  }

  callReturned(tasks: readonly { readonly id: string }[]): void {
    for (const { id } of tasks) this.#mostOvercome = Math.max(this.#mostOvercome, this.#refusals(id));
    this.#returnedCalls++;
    this.#refusedInARow = 0;
  }

  callSnoozed(ids: readonly string[]): void {
    for (const id of ids) this.#byTaskId.set(id, { refusals: 0, returnedCalls: -1, nextSize: this.#size });
  }

  /** Returns whether the topic must pause. */
  callRefused(ids: readonly string[]): boolean {
    for (const id of ids) this.#count(id, ids.length);
    this.#refusedInARow++;
    const badFrom = this.#mostOvercome + (ids.length === 1 ? BAD_ALONE_FROM : BAD_TOGETHER_FROM);
    return ids.some((id) => this.#refusals(id) < badFrom);
  }

  #refusals(id: string): number {
    return this.#byTaskId.get(id)?.refusals ?? 0;
  }

  #count(id: string, callSize: number): void {
    const before = this.#byTaskId.get(id);
    if (before?.returnedCalls === this.#returnedCalls) return;
    const refusals = (before?.refusals ?? 0) + 1;
    const nextSize = refusals < REFUSALS_BEFORE_SPLIT ? this.#size : halfOf(callSize);
    this.#byTaskId.set(id, { refusals, returnedCalls: this.#returnedCalls, nextSize });
  }
}

/** Rounds to a power of two, so that the tasks of calls of similar sizes can share their next batch. */
function halfOf(size: number): number {
  return 2 ** Math.max(0, Math.ceil(Math.log2(size)) - 1);
}
