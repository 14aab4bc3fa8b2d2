/**
 * Decides for how long a check that throws or times out is asked again, and where its task waits meanwhile (R20).
 *
 * The usual check asks the same provider as the handler, so it fails when the handler does. It is therefore asked for
 * as long as the topic's `retry` lasts, and uses no attempt. With two attempts, that is the minimum of a minute:
 *
 *     one bad record    its handler and its check throw, and other tasks succeed: `onUnknown` decides after a minute
 *     an **outage**     nothing succeeds on any node, so to give up helps no other task: the check is asked for a day
 *
 * The time counts from the first check without an answer. It begins anew after a pause of the topic, and on the next
 * owner of the task. `check-results.ts` calls this file.
 */
import { retriesLastMs } from "../../protocol/back-off.ts";
import { topicIndexOf } from "../../protocol/identity.ts";
import { JournalOutcome } from "../../protocol/outcomes.ts";
import type { Doubt } from "../partition/doubt.ts";
import { staysInPlace } from "../partition/order.ts";
import type { PartitionState } from "../partition/partition-state.ts";
import { UNFINISHED_STATES } from "../partition/task-life.ts";
import { moveToSideTopic } from "../side-topics.ts";
import type { MemberState } from "../state/state.ts";
import { repeatTime, uncountedForMs } from "./uncounted-retries.ts";
import { endsHere } from "./late-effects.ts";
import { movedTime } from "./waiting.ts";

/** A check is asked for at least this long. It also gets this long after an outage, since a service recovers in parts. */
export const ASK_MS_MIN = 60_000;
export const OUTAGE_MS_MAX = 86_400_000;
/** For at most this long, a task whose node may be cut off from the service is offered to other nodes. */
const VISITS_MS_MAX = 300_000;
/** The longest pause between two checks, in units of `checkBackoffMs`. */
const PAUSES_MAX = 32;

/** Counts a check without an answer. Returns the pause before the next, or 0 if `onUnknown` must decide. */
export function pauseAfterNoAnswer(state: MemberState, partition: PartitionState, doubt: Doubt): number {
  const { now, settings } = state.ctx;
  const { partitionId } = partition;
  const inOutage = isOutage(state, partition, doubt);
  doubt.countUnanswered(now, state.slots.paused.countsFrom(partitionId, -Infinity), inOutage);
  const mayBeDown = now - doubt.outageSeenAt < ASK_MS_MIN;
  const limitMs = Math.max(askMs(state, partition), mayBeDown ? OUTAGE_MS_MAX : 0);
  if (now - doubt.unansweredSince >= limitMs || hasUsedUpItsMoves(state, partition, doubt.offset)) return 0;
  return settings.checkBackoffMs * Math.min(PAUSES_MAX, 2 ** (doubt.checksUnanswered - 1));
}

/**
 * Whether no task of the topic has succeeded on any node since the doubt began. There are two exceptions. An operator
 * who cancels a task that holds a key wants that key to go on. And behind a full read-ahead, nothing can succeed.
 */
export function isOutage(state: MemberState, partition: PartitionState, { offset, since }: Doubt): boolean {
  const { ctx, ids, slots } = state;
  const { partitionId } = partition;
  if (slots.of(partitionId).health.succeededAt >= since) return false;
  if (ids.lastSuccesses.atMs(topicIndexOf(partitionId)) >= ctx.cellMs - (ctx.now - since)) return false;
  const isGivenUp = partition.waits.cancelMarkers.has(offset) && staysInPlace(partition, offset);
  return !isGivenUp && !holdsUpHealthyTasks(state, partition);
}

/**
 * Moves the task to `<topic>.later`, and returns true, in two cases. Nothing has succeeded here since it failed, so
 * perhaps only this node is cut off from the service, and another one should get it. Or its partition cannot read on.
 */
export function moveIfUnanswered(state: MemberState, partition: PartitionState, doubt: Doubt): boolean {
  const { offset } = doubt;
  const { now, settings } = state.ctx;
  const { waits, partitionId } = partition;
  const movedForMs = uncountedForMs(state, partition, offset);
  if (staysInPlace(partition, offset) || endsHere(state, partition, doubt) || movedForMs >= askMs(state, partition))
    return false;
  // A counted failure leaves no uncounted retry. The first check without an answer after it begins them.
  const failedAt = waits.uncountedRetries.get(offset)?.since ?? (partition.attemptsOf(offset) > 0 ? now : -Infinity);
  const mayBeCutOff =
    settings.isOnlyNode !== true &&
    movedForMs < VISITS_MS_MAX &&
    state.slots.of(partitionId).health.succeededAt < failedAt;
  if (!mayBeCutOff && !holdsUpHealthyTasks(state, partition)) return false;
  waits.addUncountedRetry(offset, now);
  const at = movedTime(state, repeatTime(state, partition, offset, 0));
  moveToSideTopic(state, partition, offset, { outcome: JournalOutcome.postponedUnclear, at });
  return true;
}

/** A task that has made way for others throughout its `retry` must not then stop them for as long again. */
function hasUsedUpItsMoves(state: MemberState, partition: PartitionState, offset: number): boolean {
  if (staysInPlace(partition, offset) || !holdsUpHealthyTasks(state, partition)) return false;
  return uncountedForMs(state, partition, offset) >= askMs(state, partition);
}

function askMs({ ctx }: MemberState, { partitionId }: PartitionState): number {
  return Math.max(ASK_MS_MIN, retriesLastMs(ctx.topic(partitionId)));
}

/**
 * Whether the read-ahead is full, and most of it has ended. For example, the handler of offset 0 times out after 30 s,
 * by when the offsets 1 to 19,999 have succeeded. No further task can start until 0 has ended.
 */
function holdsUpHealthyTasks({ ctx }: MemberState, partition: PartitionState): boolean {
  const span = partition.fetchPosition - partition.committable;
  if (span < ctx.settings.uncommittedSpanMax && !partition.fetching.lacksMemory) return false;
  return 2 * UNFINISHED_STATES.reduce<number>((sum, each) => sum + partition.countOf(each), 0) < span;
}
