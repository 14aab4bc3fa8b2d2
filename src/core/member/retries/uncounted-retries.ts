/**
 * Repeats a run whose failure was not the task's own, without using an attempt (R23i). Examples are a lost conflict in
 * Postgres, or a request that has never reached its HTTP handler. Such a repeat is an **uncounted retry**.
 *
 * The back-off doubles from 200 ms to 10 s. For example, offset 7 fails twice and waits in place, where its partition
 * cannot commit past it. After the third failure it moves to `<topic>.later`: the partition commits 8, and another
 * node can try the task. Its record carries the number of uncounted retries and the time of the first.
 *
 * Invariant: a repeat that may follow an effect keeps its doubt, so that the check or `onUnknown` decides first.
 *
 * `retries.ts` decides which failures come here.
 */
import { backoffAfterMs, JITTER_MAX } from "../../protocol/back-off.ts";
import { LastRunEnd } from "../../protocol/messages.ts";
import { JournalOutcome } from "../../protocol/outcomes.ts";
import { hasNoAttemptLeft } from "../attempts.ts";
import { staysInPlace } from "../partition/order.ts";
import type { PartitionState } from "../partition/partition-state.ts";
import { reserveUntilMoved } from "../scheduler/keys/covered-tasks.ts";
import { moveToSideTopic } from "../side-topics.ts";
import type { MemberState } from "../state/state.ts";
import { moveInDoubt } from "./late-effects.ts";
import type { FailedAttempt } from "./retry-policy.ts";
import { isFar, movedTime, PAUSE_IN_PLACE_MS_MAX, storePause, waitUntil } from "./waiting.ts";

/** This long after a task's first uncounted retry, its failures use attempts again. */
const UNCOUNTED_RETRIES_MS = 3_600_000;
/** From this many uncounted retries on, a task waits in `<topic>.later`. */
const UNCOUNTED_IN_PLACE = 3;

export function mayRetryUncounted(state: MemberState, partition: PartitionState, offset: number): boolean {
  return uncountedForMs(state, partition, offset) < UNCOUNTED_RETRIES_MS;
}

/** Decides when the task goes on, and where it waits until then. */
export function retryUncounted(
  state: MemberState,
  partition: PartitionState,
  offset: number,
  { mayHaveActed, retryAfterMs }: FailedAttempt,
): void {
  const { waits, partitionId } = partition;
  waits.addUncountedRetry(offset, state.ctx.now);
  const at = repeatTime(state, partition, offset, retryAfterMs);
  if (retryAfterMs > 0) {
    storePause(state, partition, offset, at);
    state.unreported.addRetryAfter(partition, offset, at);
  }
  const lastsLong =
    retryAfterMs > PAUSE_IN_PLACE_MS_MAX || waits.uncountedRetries.get(offset)!.count >= UNCOUNTED_IN_PLACE;
  const moves = lastsLong || partition.fetching.coalesces;
  if (moves) reserveUntilMoved(partition, offset);
  if (mayHaveActed) {
    waits.startAt(offset, at); // also for a task that moves: a rebalance can come before its write
    const { checksAreSilent } = state.slots.of(partitionId).health;
    if ((moves || checksAreSilent || isFar(state, at)) && !staysInPlace(partition, offset))
      moveInDoubt(state, partition, offset, movedTime(state, at));
    else state.doubt(partition, offset, { openRun: LastRunEnd.threw });
  } else if (moves && !staysInPlace(partition, offset))
    moveToSideTopic(state, partition, offset, { outcome: JournalOutcome.postponed, at: movedTime(state, at) });
  else waitUntil(state, partition, offset, at);
}

/** The time since the task's first uncounted retry. An operator's pause of the topic starts it anew. */
export function uncountedForMs(
  { ctx, slots }: MemberState,
  { partitionId, waits }: PartitionState,
  offset: number,
): number {
  return ctx.now - slots.paused.countsFrom(partitionId, waits.uncountedRetries.get(offset)?.since ?? ctx.now);
}

/** `retryAfterMs`: the pause that the service has asked for, or 0. */
export function repeatTime(
  state: MemberState,
  partition: PartitionState,
  offset: number,
  retryAfterMs: number,
): number {
  const { ctx } = state;
  if (hasNoAttemptLeft(state, partition, offset)) return ctx.now;
  if (retryAfterMs > 0) return ctx.now + retryAfterMs;
  const failures = partition.attemptsOf(offset) + partition.waits.uncountedRetries.get(offset)!.count;
  return ctx.now + backoffAfterMs(failures) * (JITTER_MAX - 1 + ctx.random());
}
