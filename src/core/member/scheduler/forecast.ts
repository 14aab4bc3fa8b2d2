/**
 * Estimates how many tasks of a topic will start soon. Claims and commits ask for that many in advance
 * (`look-ahead.ts`), and a topic with limits for the whole cell asks the leader for as many slots and tokens (R27).
 *
 * The estimate is the free slots that the topic can count on, plus the handlers that will end, within the topic's
 * limits. With 3 promised slots and 20 handlers that end in the next 200 ms, it is 23; with only 5 tokens in that time,
 * it is 5.
 *
 * No guarantee rests on it. If it is too low, slots wait for a claim or a commit. If it is too high, a crash puts tasks
 * in doubt that never started (rule C3).
 *
 * The "commit" here is the one that must reserve a task's offset before the task may start. A slot is "promised" to a
 * task that would have started in it, but lacked its grant or that commit. `topic.share` is this node's part of the
 * topic's limits for the whole cell, or null if there are none.
 */
import { LocalTaskState } from "../partition/task-life.ts";
import type { SharedState } from "../shared-state.ts";
import { findNextTasks } from "./next-tasks.ts";
import type { ReadyQueue } from "./ready-queue.ts";

/**
 * For this long after a task was ready or has started, the topic asks the leader for slots and tokens also for tasks
 * that lack their grant or their commit (R27).
 */
export const READY_MS = 500;
/** A node asks for the tokens that it will use in this time. */
const TOKENS_AHEAD_MS = 200;

export class StartForecast {
  readonly #state: SharedState;
  readonly #queue: ReadyQueue;
  /** How many slots the topic will soon win from another one. Negative if it will lose them. */
  #gain = 0;
  #gainUntil = 0;
  #readyAt = -Infinity;

  constructor(state: SharedState, queue: ReadyQueue) {
    this.#state = state;
    this.#queue = queue;
  }

  /**
   * `next` is the topic that gets an offer after this one, and takes each slot for which no task is ready here. So this
   * topic must prepare for the slots that the other will free, until both use equally many.
   */
  catchUpWith(next: StartForecast): void {
    const { topic, waiting } = this.#queue;
    const other = next.#queue.topic;
    // Half of the difference evens them out: with 2 slots here and 10 there, 4 move. But this topic needs a waiting
    // task for each, and room under its own limits.
    const behind = Math.max(0, Math.min((other.used - topic.used) >> 1, topic.room, waiting));
    // A slot moves only when its handler ends.
    this.#gain = Math.min(behind, other.finishingIn(other.completionRate.horizonMs));
    next.#gain = -this.#gain;
    next.#gainUntil = this.#gainUntil = this.#state.ctx.now + other.completionRate.horizonMs;
  }

  /** How many tasks of the topic will probably start in the next `ms`. */
  startsWithin(ms: number): number {
    const { topic, promised, offeredAt } = this.#queue;
    const { ctx, slots } = this.#state;
    // If another topic has taken the promised slots, it will probably free some soon.
    const offered = ctx.now < offeredAt + topic.completionRate.horizonMs ? promised : Math.min(promised, slots.free);
    const expected = offered + (ctx.now < this.#gainUntil ? this.#gain : 0);
    // A paced topic (one that fails, or has a rate) lacks starts and not slots, so it can count on all free ones.
    // No topic can count on more than its limit leaves. That is nothing if the limit has fallen below what runs.
    const free = Math.min(
      Math.max(0, topic.limit - topic.used),
      topic.isPaced ? Math.max(expected, slots.free) : expected,
    );
    // `finishingIn` goes by the past pace, which says nothing about a topic that has no slot and can get none.
    const ending = topic.used + Math.min(slots.free, topic.limit) > 0 ? topic.finishingIn(ms) : 0;
    // `free` is negative if the topic will lose more slots than it was promised. The promised ones that it may fill now
    // count even then. With a rate, each start also needs a token.
    const starts = Math.min(
      Math.max(free + ending, Math.min(offered, topic.room)),
      topic.share?.tokensIn(ms) ?? Infinity,
    );
    // A node without a share of the cell's limit has one task ready, or the share could move on unused (R27).
    const least = topic.share !== null && topic.used < topic.slotsMax ? 1 : 0;
    // The topic's health bounds even that one task: a back-off or an open circuit breaker may allow no start.
    return Math.min(topic.attemptsAllowed(ms), Math.max(least, starts));
  }

  /**
   * Records in the topic's share of the cell's limits what would start in `free` slots of the node, but for those
   * limits (R27).
   */
  measureDemand(free: number): void {
    const { topic, lanes } = this.#queue;
    const { ctx, slots } = this.#state;
    const share = topic.share!;
    this.#readyAt = this.#hasReadyTask ? ctx.now : Math.max(this.#readyAt, topic.startedAt);
    const areTasksReady = ctx.now - this.#readyAt < READY_MS;
    const samples = Number(topic.awaitsSample);
    const count = (limit: number, ms: number): number => {
      if (!areTasksReady) return samples;
      const ending = topic.used === 0 ? 0 : topic.finishingIn(ms);
      // Retries and checks may fill only a part of the slots, which they share. The rest of them is no demand.
      const retries = Math.min(lanes.retries.waiting, slots.roomIn(topic, "retries") + ending);
      const checks = Math.min(lanes.checks.waiting, slots.roomIn(topic, "checks", retries));
      // A start needs a slot of both the topic and the node. A handler that ends frees one of each.
      const room = Math.max(0, Math.min(limit - topic.used, free)) + ending;
      const tasks = lanes.untried.waiting + lanes.urgent.waiting + retries + checks;
      return Math.max(samples, Math.min(tasks, room, topic.attemptsAllowed(ms)));
    };
    // Tokens are of use only in the slots of the present share. The demand for slots ignores that share, or it could
    // never grow.
    const forTokens = share.perSecond < Infinity ? count(topic.limit, TOKENS_AHEAD_MS) : 0;
    const forSlots = share.concurrency < Infinity ? count(topic.slowStart.limit, 0) : 0;
    share.setWaiting(forSlots, forTokens);
  }

  /** Whether the next task of some queued partition is granted and reserved. */
  get #hasReadyTask(): boolean {
    return this.#queue.allLanes.some(({ lane, batches }) =>
      batches.some(({ source: { partition } }) => {
        // -1 if the lane has no such task.
        const offset = findNextTasks(this.#state, partition, lane, 1).ranges[0] ?? -1;
        return partition.reservedOffsets.mayStart(offset) && partition.stateOf(offset) >= LocalTaskState.granted;
      }),
    );
  }
}
