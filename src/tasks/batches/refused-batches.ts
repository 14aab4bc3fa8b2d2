/**
 * Helps `batched` to distinguish a service that refuses all calls from one bad task that gets its calls refused. Both
 * throw the same error: a 429 can come from a bulk API, or from the receiver of one task in a `Promise.all`. The first
 * case needs a pause and large batches. The second needs no pause, and the bad task apart from the others.
 *
 * A refusal is blamed on the service until a task has been refused several times. Then its batch is split into two
 * calls: a sample, and the rest. With one bad task among 80, half of the tasks succeed in each round: 40 are left, then
 * 20, and in the end only the bad one. If both calls are refused, the next sample is half as large, down to one task.
 *
 * A batch is never split into more than two calls, and refused tasks are joined again. Under a rate limit, more and
 * smaller calls would be refused more often, and so be split further, until each task ran alone.
 *
 * Two numbers are kept for each task. Its *refusals* decide when its batch is split. Its *strikes* count only refusals
 * between which another call has succeeded, and decide when the task is taken for bad, so that it pauses the topic no
 * more. Both are compared with the highest numbers at which other tasks have still succeeded.
 */
import { RecentMap } from "../../core/collections/recent-map.ts";
import { TaskMemory } from "./task-memory.ts";

/** Bounds the memory, for all topics together. A task that is forgotten counts as never refused. */
const TASKS_MAX = 200_000;
/**
 * Under a rate limit, a task is often refused a few times by chance, and a split then only adds a call that competes
 * for that limit. So a split waits for this many refusals beyond `#mostRefusalsSurvived`. A higher number would keep
 * healthy tasks with a bad one for longer.
 */
const REFUSALS_BEFORE_SPLIT = 4;
/**
 * A task is taken for bad when it has this many more strikes than any task that succeeded in the end: the first number
 * if it was refused alone, the second if in a batch, where another task may be the cause. With 2 as the first, a tight
 * rate limit made a healthy task look bad, and its refusals no longer paused the topic.
 */
const BAD_ALONE_FROM = 3;
const BAD_TOGETHER_FROM = 4;
/**
 * After a refusal, calls count as scarce until this many have succeeded. Meanwhile new tasks wait longer for their
 * batch to fill: after a pause they arrive in parts, and each part would cost a call.
 */
const SCARCE_CALLS = 4;

interface History {
  /** How many calls with this task were refused, or have thrown `Snooze`. */
  readonly refusals: number;
  /**
   * Counts the first refusal, and each one before which another call had succeeded. So a whole outage is one strike.
   */
  readonly strikes: number;
  /** The value of `#returnedCalls` at the task's last refusal; -1 before the first. */
  readonly returnedCalls: number;
}

const NO_REFUSAL: History = { refusals: 0, strikes: 0, returnedCalls: -1 };
const histories = new RecentMap<string, History>(TASKS_MAX);

/** One instance serves one topic. A call has "returned" if the user's function did not throw. */
export class RefusedBatches {
  readonly #byTaskId = new TaskMemory(histories);
  #returnedCalls = 0;
  /** The most strikes after which a task has still succeeded. A rate limit makes this grow; bad tasks do not. */
  #mostStrikesSurvived = 0;
  /** The most refusals after which a task has succeeded although its batch was not split. */
  #mostRefusalsSurvived = 0;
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

  /** Returns the range of `ids` that gets a call of its own, as the arguments of `splice`. It is usually empty. */
  takeSample(ids: readonly string[]): readonly [from: number, count: number] {
    const splitFrom = this.#mostRefusalsSurvived + REFUSALS_BEFORE_SPLIT;
    this.#wasSplit = ids.some((id) => this.#history(id).refusals >= splitFrom);
    if (!this.#wasSplit || ids.length < 2) return [0, 0];
    this.#sampleParts = Math.max(2, Math.min(ids.length, 2 * this.#sampleParts));
    const count = Math.floor(ids.length / this.#sampleParts);
    // The tasks come back in much the same order, so the sample must move. Otherwise it could always contain a bad
    // task.
    return [(this.#samples++ % this.#sampleParts) * count, count];
  }

  callReturned(tasks: readonly { readonly id: string }[]): void {
    this.#returnedCalls++;
    this.#returnedSinceRefusal++;
    let refusals = 0;
    let strikes = 0;
    for (const { id } of tasks) {
      const history = this.#history(id);
      refusals = Math.max(refusals, history.refusals);
      strikes = Math.max(strikes, history.strikes);
    }
    if (!this.#wasSplit) this.#mostRefusalsSurvived = Math.max(this.#mostRefusalsSurvived, refusals);
    this.#mostStrikesSurvived = Math.max(this.#mostStrikesSurvived, strikes);
    if (refusals > 0) this.#sampleParts = Math.ceil(this.#sampleParts / 4); // so the next sample is twice as large
  }

  /**
   * One task can cause the snooze of its whole call, so it counts towards a split. It pauses nothing, so it is no
   * strike.
   */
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
    const badFrom = this.#mostStrikesSurvived + (ids.length === 1 ? BAD_ALONE_FROM : BAD_TOGETHER_FROM);
    return ids.some((id) => this.#history(id).strikes < badFrom);
  }

  #history(id: string): History {
    return this.#byTaskId.get(id) ?? NO_REFUSAL;
  }
}
