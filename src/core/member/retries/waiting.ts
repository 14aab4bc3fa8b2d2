/**
 * Where a task waits for its time (R23c). One that waits *in place* keeps its partition from committing past it. So for
 * a long wait its record moves to `<topic>.later`. A task with an order (it has a key, and its topic has
 * `order: "key"`) always waits in place, because its key must wait with it.
 */
import { JournalOutcome } from "../../protocol/outcomes.ts";
import { staysInPlace } from "../partition/order.ts";
import type { PartitionState } from "../partition/partition-state.ts";
import { moveToSideTopic } from "../side-topics.ts";
import type { MemberState } from "../state/state.ts";

/** A longer pause is stored, in `<topic>.later` or in a commit. Otherwise a new owner of the partition would not know it. */
export const PAUSE_IN_PLACE_MS_MAX = 5_000;
/** A task that waits for its `run-at` returns from `<topic>.later` up to this long before, and waits in place then. */
export const MOVE_AHEAD_MS = 800;
/** To move to `<topic>.later` and back costs several writes, so a task that moves waits at least this long. */
const MOVED_WAIT_MS_MIN = 1_000;
/** A shorter wait would be over before the task has moved and a decision has reached it. */
const CANCELLABLE_MS = 2_000;

/** Whether a task that waits until `at` moves to `<topic>.later`. */
export function isFar({ ctx }: MemberState, at: number): boolean {
  return at - ctx.now > ctx.settings.retryInPlaceMs;
}

/** When a task that could go on at `at` is due if it moves. */
export function movedTime({ ctx }: MemberState, at: number): number {
  return Math.max(at, ctx.now + MOVED_WAIT_MS_MIN);
}

/**
 * Lets the task wait until `at`, in place or in `<topic>.later`. Call this for a task that was granted, or whose
 * attempt has failed without an effect.
 */
export function waitUntil(state: MemberState, partition: PartitionState, offset: number, at: number): void {
  // Only a task that waits in `<topic>.later` can be rescheduled (J14). `cancellable` has the tasks whose records ask
  // for that with the header `vouch-cancellable`, and those that wait for the `Retry-After` of another record.
  const asksToMove = at - state.ctx.now > CANCELLABLE_MS && partition.waits.cancellable.delete(offset);
  const moves = (asksToMove || isFar(state, at)) && !staysInPlace(partition, offset);
  if (moves) moveToSideTopic(state, partition, offset, { outcome: JournalOutcome.postponed, at });
  else partition.waits.retry(offset, at);
}

/**
 * A task with an order has no record in `<topic>.later`, so the commit metadata keeps its pause through a rebalance.
 */
export function storePause({ ctx }: MemberState, partition: PartitionState, offset: number, at: number): void {
  const ms = at - ctx.now;
  if (ms > PAUSE_IN_PLACE_MS_MAX && staysInPlace(partition, offset))
    partition.waits.storeDueTime(offset, ctx.cellMs + ms);
}
