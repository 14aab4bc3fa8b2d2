/**
 * Decides when a key pulls its tasks back from `<topic>.later`, and how many (R28).
 *
 * If a key's limits or its circuit breaker let its tasks pile up, they move to `<topic>.later`, so that other keys can
 * go on (`overflow.ts`). They are the key's **backlog**, and come back only in portions, when the key asks for them
 * with a **pull**. The node is not sure how many wait there. So a pull follows each task that went there or came from
 * there, and a pull that brings nothing ends the backlog.
 *
 * With limits, newer tasks of the key wait meanwhile, so that they do not overtake it. Without limits, a portion can
 * come to any node, and that node makes the next pull. So as long as tasks wait there, some node owes a pull.
 */
import { LocalTaskState } from "../../partition/task-life.ts";
import type { PartitionState } from "../../partition/partition-state.ts";

/** A pull is usually answered within this time. */
export const PULL_MS = 1_000;
/** How long newer tasks wait for one that this node has moved. It never comes back if it was cancelled. */
const EXPECTED_MS = 4_000;
/** The same after a prompt answer to a pull, unless more tasks have moved since then. */
const EXPECTED_SOON_MS = 2_000;
/** A task that is in doubt for longer waits for something else, and must not hold up its backlog. */
const VERDICT_MS = 5_000;

export class Backlog {
  /** How many tasks the next pull asks for: what the key starts in a few seconds. */
  portion = 1;
  /** With `coalesce`: this node has moved every task there, and each equalled the failed last run of its key (R30). */
  areAllEqual = true;
  /** A task has gone to the backlog or come from it since the last pull. */
  #owesPull = false;
  #isMoving = false;
  /** How many tasks this node has moved, less those that came back. */
  #away = 0;
  #expectedMs = EXPECTED_MS;
  #changedAt = -Infinity;
  #pulledAt = -Infinity;
  /** The last task that came back. */
  #last: { readonly partition: PartitionState; readonly offset: number; readonly at: number } | null = null;

  /** Call this when a task begins to move to the backlog, and again when its write is acknowledged. */
  moved(isWritten: boolean, now: number): void {
    this.#owesPull ||= isWritten;
    this.#isMoving = !isWritten;
    this.#expectedMs = EXPECTED_MS;
    if (isWritten) this.#away++;
    else this.#changedAt = now;
  }

  cameBack(partition: PartitionState, offset: number, now: number): void {
    if (this.#pulledAt > -Infinity)
      this.#expectedMs = now < this.#pulledAt + PULL_MS / 2 ? EXPECTED_SOON_MS : EXPECTED_MS;
    this.#last = { partition, offset, at: now };
    if (this.#away === 0) this.areAllEqual = false;
    else this.#away--;
    this.#owesPull = true;
    this.#changedAt = now;
    this.#pulledAt = -Infinity;
  }

  /** Whether the newer tasks in the user's topic must wait. */
  goesFirst(now: number): boolean {
    const isOnItsWay = this.#isMoving || this.#awaitsVerdict;
    const waitMs = isOnItsWay ? EXPECTED_MS : this.#away > 0 ? this.#expectedMs : PULL_MS;
    return now < this.#changedAt + waitMs || this.#waiting > 0;
  }

  /** Whether the backlog counts as empty. */
  isOver(now: number): boolean {
    return !this.#owesPull && !this.goesFirst(now);
  }

  /** Returns how many tasks to pull now, if any. */
  pull(most: number, now: number): number {
    // The key can get room for more tasks than have come back, before the next pull is made.
    if (this.#owesPull && this.#waiting > 0) this.#changedAt = now;
    if (!this.#owesPull || now < this.#pulledAt + PULL_MS || 2 * this.#waiting > this.portion) return 0;
    const lastedMs = now - (this.#last?.at ?? -Infinity);
    if (lastedMs < VERDICT_MS && this.#awaitsVerdict) return 0;
    // The portion doubles if the last one was used up quickly, and is halved if it lasted long.
    const factor = lastedMs < PULL_MS ? 2 : lastedMs > 2 * PULL_MS ? 1 / 2 : 1;
    this.portion = Math.ceil(Math.min(most, factor * this.portion));
    this.#owesPull = false;
    this.#pulledAt = this.#changedAt = now;
    return this.portion;
  }

  /** Whether the leader has yet to decide about the last task that came back: it is unclaimed, claimed or in doubt. */
  get #awaitsVerdict(): boolean {
    const state = this.#last?.partition.stateOf(this.#last.offset);
    return state === LocalTaskState.held || state === LocalTaskState.asked || state === LocalTaskState.doubtful;
  }

  /** How many of the tasks that came back wait at their gate, at most. */
  get #waiting(): number {
    if (this.#last === null) return 0;
    const { partition, offset } = this.#last;
    // Tasks below `committable` are finished. `stopped` is "" unless the partition is stopped.
    if (offset < partition.committable || partition.stopped !== "" || partition.keys?.isQueued(offset) !== true)
      return 0;
    const { queued, urgent } = partition.keys.queue(partition.keys.keyAt(offset))!;
    return queued - (urgent?.size ?? 0);
  }
}
