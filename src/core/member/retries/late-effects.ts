/**
 * Lets a task in doubt wait until its effect can no longer arrive, without holding up its partition (R31).
 *
 * A gateway answers 504 at once, and the provider behind it books 25 s later. Until `effectSettleMs` is over, a check's
 * "not-executed" may therefore be wrong. The leader knows that time for all records of the task (`settling.ts`), and each
 * adoption brings it here, as `Doubt.settlesAt`. Until then the task gets only its **early check**, of which only
 * "executed" counts, and waits in `<topic>.later`. So does a task whose node was lost.
 *
 * Invariant: before `settlesAt`, no handler starts, `onUnknown` decides nothing, and the task is not cancelled or dead.
 *
 * The files beside this one call `moveInDoubt` and `parkWhenSettled`, `verdicts.ts` calls `waitInDoubt` and `mustRegroup`,
 * `starts.ts` calls `delayIfUnsettled`, and `check-results.ts` calls `endEarlyCheck`.
 */
import { isLater } from "../../protocol/identity.ts";
import { LastRunEnd } from "../../protocol/messages.ts";
import { JournalOutcome } from "../../protocol/outcomes.ts";
import {
  movesAfterCrash,
  parksOrDropsUnknownRuns,
  parksUnknownRuns,
  settlesAfterHold,
  usesKeys,
} from "../../protocol/settings.ts";
import { isSparedFromDrop } from "../attempts.ts";
import type { Doubt } from "../partition/doubt.ts";
import { staysInPlace } from "../partition/order.ts";
import type { PartitionState } from "../partition/partition-state.ts";
import { moveToSideTopic } from "../side-topics.ts";
import type { MemberState } from "../state/state.ts";

/**
 * Moves a task whose attempt has just ended in doubt to `<topic>.later`, where it is due at `at`. After the write, the
 * check may be asked for another record of the task. So either the effect settles before, or the leader must first learn
 * of the attempt. In that case the task moves when it is adopted.
 */
export function moveInDoubt(state: MemberState, partition: PartitionState, offset: number, at: number): void {
  const topic = state.ctx.topic(partition.partitionId);
  if (settlesAfterHold(topic)) return state.doubt(partition, offset, { openRun: LastRunEnd.threw });
  const from = state.ctx.now + topic.effectSettleMs;
  moveToSideTopic(state, partition, offset, { outcome: JournalOutcome.postponedUnclear, at, from });
}

/**
 * Parks a task whose attempt has just ended so that neither its check nor `onUnknown` may decide (R23b). As in
 * `moveInDoubt`, its effect must settle first. Only this node knows of that end, so until then its commits say so.
 */
export function parkWhenSettled(state: MemberState, partition: PartitionState, offset: number): void {
  const topic = state.ctx.topic(partition.partitionId);
  partition.waits.attemptFailed(offset);
  if (!parksUnknownRuns(topic)) partition.commits.toPark.add(offset);
  if (settlesAfterHold(topic)) return state.doubt(partition, offset, { openRun: LastRunEnd.threw, mustPark: true });
  const from = state.ctx.now + topic.effectSettleMs;
  moveToSideTopic(state, partition, offset, { outcome: JournalOutcome.parked, from });
}

/** Lets an adopted task wait until it is due and its effect has settled. */
export function waitInDoubt(state: MemberState, partition: PartitionState, doubt: Doubt): void {
  const { offset } = doubt;
  const { waits } = partition;
  const at = Math.max(dueAt(partition, offset), doubt.settlesAt);
  // A task with a cancel marker is about to end, so a move would not pay.
  const mayMove = !waits.cancelMarkers.has(offset) && !endsHere(state, partition, doubt);
  if (staysInPlace(partition, offset) || at <= state.ctx.now) waits.startAt(offset, at);
  else if (mayMove) moveAdopted(state, partition, doubt, at);
  else if (at === doubt.settlesAt) waits.startAt(offset, at);
  else {
    // Its own time may be days away. Once the effect has settled, a new adoption decides where it waits for that.
    state.doubt(partition, offset);
    doubt.askAgain(doubt.settlesAt);
  }
}

/**
 * Whether a suspicious task moves although it need not wait. Others that were sent to its partition may have moved, to idle
 * nodes (R35) or after a crash, and all must meet in one due partition (R23g). Poison tasks on two nodes would kill both,
 * wait equally long, and kill both again.
 */
export function mustRegroup(state: MemberState, partition: PartitionState, doubt: Doubt): boolean {
  const { ctx, poisonGuard } = state;
  const { partitionId } = partition;
  const topic = ctx.topic(partitionId);
  // The tasks of a topic with an order or limits per key return to the owner of their partition anyway (R28).
  const canSpread = ctx.settings.minInSync > 1 && topic.dueTaskPartitions !== undefined && !usesKeys(topic);
  const mayHaveMoved =
    isLater(partitionId) || partition.mayHaveUnlistedSideRecord(doubt.offset) || movesAfterCrash(topic);
  if (!canSpread || !mayHaveMoved || !poisonGuard.isAtFirstCrash(partition, doubt.offset)) return false;
  return !partition.waits.awaitsEarlyCheck(doubt.offset) && !endsHere(state, partition, doubt);
}

/** Moves an adopted task to `<topic>.later`, where it is due at `at`. It stays in doubt, and suspicious if it is. */
export function moveAdopted(state: MemberState, partition: PartitionState, doubt: Doubt, at: number): void {
  state.poisonGuard.passOnSuspicion(partition, doubt);
  moveToSideTopic(state, partition, doubt.offset, { outcome: JournalOutcome.postponedUnclear, at });
}

/** A record in `<topic>.later` could not say that its task is being rerun, or must not be dropped. */
export function endsHere(state: MemberState, partition: PartitionState, doubt: Doubt): boolean {
  const { offset } = doubt;
  const { waits } = partition;
  const topic = state.ctx.topic(partition.partitionId);
  return (
    (partition.requeued.decisionAt(offset) !== undefined && !waits.wasTried(offset)) ||
    doubt.mustPark ||
    (doubt.hasReturnedError && topic.onUnknown === "drop") ||
    parksOrDropsUnknownRuns(topic) ||
    isSparedFromDrop(state, partition, offset)
  );
}

/**
 * Call this before an adopted task is checked or ended. Returns true if that must wait. A cancel marker, for example,
 * makes its task due at once.
 */
export function delayIfUnsettled(state: MemberState, partition: PartitionState, offset: number): boolean {
  const doubt = partition.doubts.get(offset)!;
  if (state.ctx.now >= doubt.settlesAt) return false;
  if (partition.waits.awaitsEarlyCheck(offset) && !doubt.mustPark && !doubt.awaitsSlot) return false;
  partition.waits.markRetryPlanned(offset);
  waitInDoubt(state, partition, doubt);
  return true;
}

/**
 * Call this for a check that has not found the effect. Returns true if it was the early check. Its answer will be out of
 * date when the task is due, so the task keeps its doubt and begins to wait.
 */
export function endEarlyCheck(state: MemberState, partition: PartitionState, doubt: Doubt): boolean {
  const { offset, wasCheckedUnsettled } = doubt;
  const { waits, partitionId } = partition;
  if (!wasCheckedUnsettled && !waits.awaitsEarlyCheck(offset)) return false;
  waits.markRetryPlanned(offset);
  if (!wasCheckedUnsettled && dueAt(partition, offset) <= state.ctx.now) {
    waits.startsAt.set(offset, 0);
    return false;
  }
  state.unreported.setAtWork(partitionId, doubt, false);
  doubt.discardCheck();
  waitInDoubt(state, partition, doubt);
  return true;
}

/** A task with a cancel marker does not wait for its next attempt. */
function dueAt({ waits }: PartitionState, offset: number): number {
  return waits.cancelMarkers.has(offset) ? 0 : (waits.startsAt.get(offset) ?? 0);
}
