/**
 * Saves the attempts of tasks during an outage, if it is only a guess that their failures had no effect (R23d).
 *
 * That is so for an ordinary error in a topic without a check (the user's function that says whether a task was done).
 * Each retry may then repeat an effect, so it uses an attempt even in an outage. Ten minutes without the service would
 * make all tasks dead. Therefore such a task is **deferred** until another task succeeds. Meanwhile one retry at a
 * time, the **probe**, tries the service.
 * `retries.ts` asks here after a failure, and `starts.ts` when a retry is due.
 */
import type { PartitionId } from "../../protocol/identity.ts";
import { JournalOutcome } from "../../protocol/outcomes.ts";
import { parksOrDropsUnknownRuns } from "../../protocol/settings.ts";
import { staysInPlace } from "../partition/order.ts";
import type { PartitionState } from "../partition/partition-state.ts";
import { PAUSE_MAX_MS } from "../circuit-breaker.ts";
import { moveToSideTopic } from "../side-topics.ts";
import type { MemberState } from "../state/state.ts";

/** To move to `<topic>.later` and back costs several writes, so a task that moves waits at least this long. */
export const MOVED_WAIT_MS_MIN = 1_000;

/** For how long the task has been in an outage. An operator's pause of the topic starts this time anew. */
export function timeInOutageMs(state: MemberState, partition: PartitionState, offset: number): number {
  return outageAgeMs(state, partition.partitionId, partition.waits.uncountedRetries.get(offset)?.since);
}

/** The same, from the time of the task's first uncounted retry. */
export function outageAgeMs({ ctx, slots }: MemberState, partitionId: PartitionId, since: number = ctx.now): number {
  return ctx.now - slots.paused.countsFrom(partitionId, since);
}

/**
 * Whether the next attempt of a task that has failed must wait for a success of another task, unless it is a probe.
 * A reschedule ends the wait, also for the last attempt: the operator may know that the cause is fixed.
 */
export function awaitsRecovery(state: MemberState, partition: PartitionState, offset: number): boolean {
  const topic = state.ctx.topic(partition.partitionId);
  if (!parksOrDropsUnknownRuns(topic) || !partition.waits.restsOnGuess(offset)) return false;
  if (partition.waits.isRescheduled(offset) || timeInOutageMs(state, partition, offset) >= topic.outageMaxMs)
    return false;
  const { isFailing, succeededAt } = state.slots.of(partition.partitionId).health;
  // An entry with the count 0 marks a task that `deferRetry` has put off.
  const uncounted = partition.waits.uncountedRetries.get(offset);
  return isFailing || (uncounted?.count === 0 && succeededAt < uncounted.since);
}

/**
 * Whether this retry may be the probe now. A task can spare the attempts between its first and its last. Its hash gives
 * each of them a time within `outageMaxMs`, most of them an early one. So the spare attempts of a few tasks last
 * through a long outage, and the nodes need not agree on anything.
 */
export function mayProbe(state: MemberState, partition: PartitionState, offset: number): boolean {
  const { attemptsMax, outageMaxMs } = state.ctx.topic(partition.partitionId);
  const spare = attemptsMax - 2;
  const used = partition.attemptsOf(offset) - 1;
  if (used >= spare || !state.slots.of(partition.partitionId).health.probes.allows(state.ctx.now)) return false;
  const share = (used + partition.hashes[2 * partition.slot(offset)]! / 2 ** 32) / spare;
  return timeInOutageMs(state, partition, offset) >= outageMaxMs * share ** 3;
}

/**
 * Puts the retry off until `earliest` or later, without using an attempt. The task waits in `<topic>.later`: so commits
 * pass it, a restart forgets nothing, and it comes to other nodes, whose tasks may succeed. One with an order
 * (`order: "key"`) stays.
 */
export function deferRetry(state: MemberState, partition: PartitionState, offset: number, earliest: number): void {
  const { now } = state.ctx;
  const waitMs = Math.min(PAUSE_MAX_MS, Math.max(MOVED_WAIT_MS_MIN, timeInOutageMs(state, partition, offset) / 4));
  const at = Math.max(earliest, now + waitMs);
  partition.waits.awaitRecovery(offset, now);
  if (staysInPlace(partition, offset)) {
    partition.waits.retry(offset, at);
    partition.commits.setChanged(true); // while a commit reserves the task, a stop of all nodes puts it in doubt
  } else moveToSideTopic(state, partition, offset, { outcome: JournalOutcome.postponed, at });
}
