/**
 * Tells a service that refuses calls from one task that makes its calls fail. Both throw the same error: a 429 can come
 * from a bulk API, or from the receiver of one task in a `Promise.all`. The first wants a pause and large batches. The
 * second wants no pause, and the task apart from the others.
 *
 * A refusal is taken for the service's until a task has been refused several times. Then its batch is made as two
 * calls: a sample, and the rest. With one bad task among 80, a half is done in each round: 40 are left, then 20, and in
 * the end the bad one. If both calls are refused, the next sample is half as large, down to a single task.
 *
 * There are never more than two calls, and what is refused is joined again. Under a rate limit, more and smaller calls
 * would be refused more often, and so be split further, until each task ran alone.
 */
import { RecentMap } from "../core/collections/recent-map.ts";

const TASKS_MAX = 200_000;
/** Under a rate limit, a task is often refused by chance. So only refusals beyond `#refusalsOvercome` count here. */
const REFUSALS_BEFORE_SPLIT = 4;
/** A task is taken for bad when it has this many more strikes than any task that got through in the end. */
const BAD_ALONE_FROM = 3;
const BAD_TOGETHER_FROM = 4;
const SCARCE_CALLS = 4;

interface History {
  /** Snoozes of the whole call count too. */
  readonly refusals: number;
  /** The refusals that came after another call had returned, and the first. So an outage is one strike. */
  readonly strikes: number;
  /** How many calls had returned at the last refusal. */
  readonly returnedCalls: number;
}

const NO_REFUSAL: History = { refusals: 0, strikes: 0, returnedCalls: -1 };

/** For one topic. */
export class RefusedBatches {
  readonly #byTaskId = new RecentMap<string, History>(TASKS_MAX);
  #returnedCalls = 0;
  /** The most strikes after which a task has still got through. Under a rate limit it grows; with bad tasks it does not. */
  #strikesOvercome = 0;
  /** The most refusals after which a task has got through, although its batch was not split. */
  #refusalsOvercome = 0;
  #wasSplit = false;
  /** A sample is one part in this many of its batch. */
  #sampleParts = 1;
  #samples = 0;
  #returnedSinceRefusal = Infinity;

  get wasLastCallRefused(): boolean {
    return this.#returnedSinceRefusal === 0;
  }

  /** The service has refused a call lately, so each call should be full. */
  get areCallsScarce(): boolean {
    return this.#returnedSinceRefusal < SCARCE_CALLS;
  }

  /** Whether a call with this task was refused, or has snoozed. */
  has(id: string): boolean {
    return this.#byTaskId.get(id) !== undefined;
  }

  strikes(id: string): number {
    return this.#history(id).strikes;
  }

  /** Returns which of these tasks get a call of their own, as the arguments of `splice`. Mostly none do. */
  takeSample(ids: readonly string[]): readonly [from: number, count: number] {
    const splitFrom = this.#refusalsOvercome + REFUSALS_BEFORE_SPLIT;
    this.#wasSplit = ids.some((id) => this.#history(id).refusals >= splitFrom);
    if (!this.#wasSplit || ids.length < 2) return [0, 0];
    this.#sampleParts = Math.max(2, Math.min(ids.length, 2 * this.#sampleParts));
    const count = Math.floor(ids.length / this.#sampleParts);
    // The tasks come back in much the same order, so the sample must move, or it could always have a bad one.
    return [(this.#samples++ % this.#sampleParts) * count, count];
  }

  callReturned(tasks: readonly { readonly id: string }[]): void {
    this.#returnedCalls++;
    this.#returnedSinceRefusal++;
    let [refusals, strikes] = [0, 0];
    for (const { id } of tasks) {
      const history = this.#history(id);
      refusals = Math.max(refusals, history.refusals);
      strikes = Math.max(strikes, history.strikes);
    }
    if (!this.#wasSplit) this.#refusalsOvercome = Math.max(this.#refusalsOvercome, refusals);
    this.#strikesOvercome = Math.max(this.#strikesOvercome, strikes);
    if (refusals > 0) this.#sampleParts = Math.ceil(this.#sampleParts / 4); // so the next sample is twice as large
  }

  /** A snooze can be one task's too, so it counts towards a split. It pauses no topic, and so is no strike. */
  callSnoozed(ids: readonly string[]): void {
    for (const id of ids) this.#byTaskId.set(id, { ...NO_REFUSAL, refusals: this.#history(id).refusals + 1 });
  }

  /** Returns whether the topic must pause. It need not if the call had only bad tasks. */
  callRefused(ids: readonly string[]): boolean {
    this.#returnedSinceRefusal = 0;
    for (const id of ids) {
      const { refusals, strikes, returnedCalls } = this.#history(id);
      this.#byTaskId.set(id, {
        refusals: refusals + 1,
        strikes: returnedCalls < this.#returnedCalls ? strikes + 1 : strikes,
        returnedCalls: this.#returnedCalls,
      });
    }
    const badFrom = this.#strikesOvercome + (ids.length === 1 ? BAD_ALONE_FROM : BAD_TOGETHER_FROM);
    return ids.some((id) => this.#history(id).strikes < badFrom);
  }

  #history(id: string): History {
    return this.#byTaskId.get(id) ?? NO_REFUSAL;
  }
}
