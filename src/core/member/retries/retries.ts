/**
 * Decides what a failure costs its task, when the task runs again, and where it waits until then (R23a, R23c, R23d).
 *
 * - **The cost.** A failure uses one of `attemptsMax` attempts. But when the service is down, that would make all tasks
 *   dead. So the retry is **uncounted** if the service has asked for a pause, if the service of the task's key is
 *   down, or if there is an outage and nothing in the topic has succeeded since the task's last attempt. After
 *   `outageMaxMs`, failures count again. If a retry may repeat an effect, `stretched-waits.ts` bounds their number.
 * - **The time.** The back-off doubles with each failure, and has a jitter. A pause that the service names replaces it.
 * - **Where.** A task that waits *in place* keeps its partition from committing past it. So for a long wait its record
 *   moves to `<topic>.later`. A task with an order (it has a key, and its topic has `order: "key"`) always waits in
 *   place, because its key must wait with it.
 *
 * For example, offset 7 fails cleanly with a back-off of 1 s, and waits in place. A few failures later, its back-off is
 * longer than `retryInPlaceMs`. It moves, the partition commits 8, and the task comes back when it is due.
 *
 * Invariant: a failure that may have had an effect never leads straight to a retry. The task is put in doubt, or moves
 * with its doubt, so that the check or `onUnknown` decides first. (`outage.ts` has the failures that are only guessed
 * to be clean.)
 *
 * These are the automatic rules. A definition with `retry` has `retry-policy.ts` instead, and uses only their uncounted
 * retries, for what Vouch repeats by itself.
 *
 * `results.ts` calls `attemptFailed` and the snoozes, and `verdicts.ts` calls `waitIfEarly` for each grant.
 *
 * The *check* is the user's function that says whether a task was done. The results `threw` (an error) and `unknown`
 * (an abort) may have had an effect, and `notYet` means that the record cannot be decoded yet. `postponedUnclear` moves
 * a task to `<topic>.later` with its doubt, and `from` delays that write.
 */
import { backoffAfterMs, JITTER_MAX } from "../../protocol/back-off.ts";
import { JournalOutcome } from "../../protocol/outcomes.ts";
import { NO_RUNS } from "../../protocol/runs.ts";
import { AttemptResult, type RetryHint, type ServiceErrorHint } from "../../protocol/events.ts";
import { isLater } from "../../protocol/identity.ts";
import { LastRunEnd } from "../../protocol/messages.ts";
import { hasRetryPolicy, parksOrDropsUnknownRuns } from "../../protocol/settings.ts";
import { hasNoAttemptLeft } from "../attempts.ts";
import { awaitsRecovery, deferRetry, MOVED_WAIT_MS_MIN, timeInOutageMs } from "./outage.ts";
import { delayUnseenFailure, retryAsDefined } from "./retry-policy.ts";
import { countAndStretch, countUncountedLeft } from "./stretched-waits.ts";
import { breakerKey } from "../scheduler/keys/breaker-condition.ts";
import { reserveUntilMoved } from "../scheduler/keys/covered-tasks.ts";
import { staysInPlace } from "../partition/order.ts";
import { moveToSideTopic } from "../side-topics.ts";
import type { MemberState } from "../state/state.ts";
import type { PartitionState } from "../partition/partition-state.ts";
import { Flag } from "../partition/task-life.ts";

export interface Failure {
  readonly outcome: (typeof AttemptResult)["failure" | "failedForGood" | "threw" | "unknown" | "notYet"];
  readonly runMs: number;
  /** Set if the error says that the service is unreachable or overloaded. It may name a pause. */
  readonly errorHint: ServiceErrorHint | undefined;
  /**
   * The error does not rule out an effect, but the attempt is treated as if it had none. This is set only if the topic
   * has no check, and its `onUnknown` is not "execute", so the user has not accepted that an effect is repeated.
   */
  readonly isGuess: boolean;
  /**
   * A retry may repeat an effect, because nobody has ruled one out: the topic has no check, the handler has not thrown
   * `NothingHappened`, and the service has named no pause. A refused connection, for example, says nothing about the
   * calls that the handler has made before it.
   */
  readonly mayRepeatEffect?: boolean;
  /** Part of a failed batch, which counts as one failure. */
  readonly isShared?: boolean;
  readonly retryHint?: RetryHint | undefined;
}

/**
 * From this many uncounted retries on, a task waits in `<topic>.later`: commits pass it, and other nodes can try it.
 */
const UNCOUNTED_IN_PLACE = 3;
/**
 * A new owner of the partition does not know a `Retry-After` or a stretched wait. A record in `<topic>.later` has it.
 */
const PAUSE_IN_PLACE_MS_MAX = 5_000;
/** For this long after its first uncounted retry, a task whose check gives no answer is offered to other nodes. */
const UNCHECKED_MOVES_MS = 300_000;
/** With `retry`, what Vouch repeats by itself uses no attempts for this long. */
const FREE_REPEATS_MS = 3_600_000;
/** A failure on a former owner, of which this node knows nothing but the count of attempts. */
const UNSEEN_FAILURE: Failure = { outcome: AttemptResult.failure, runMs: 0, errorHint: undefined, isGuess: true };

export function attemptFailed(state: MemberState, partition: PartitionState, offset: number, failure: Failure): void {
  const { outcome, errorHint } = failure;
  if (outcome === AttemptResult.failedForGood) {
    if (errorHint !== undefined) recordFailure(state, partition, offset, failure);
    partition.waits.attemptFailed(offset);
    moveToSideTopic(state, partition, offset, { outcome: JournalOutcome.failedForGood });
    return;
  }
  if (hasRetryPolicy(state.ctx.topic(partition.partitionId)))
    return failedUnderPolicy(state, partition, offset, failure);
  const wasInOutage = partition.waits.uncountedRetries.has(offset);
  const isWithoutSuccess = recordFailure(state, partition, offset, failure);
  const isKeyDown = showsKeyOutage(state, partition, offset, failure);
  const isBounded = hasBoundedRetries(partition, offset, failure);
  const isInOutage = belongsToOutage(state, partition, offset, { failure, isWithoutSuccess, isKeyDown, isBounded });
  const earliest = isInOutage && isBounded ? countAndStretch(state, partition, offset) : 0;
  if (isInOutage) partition.waits.addUncountedRetry(offset, state.ctx.now, isKeyDown);
  else if (outcome === AttemptResult.unknown) {
    // An aborted run counts towards poison, and uses no attempt. But that must add no runs to those of an outage.
    if (isBounded && wasInOutage && countUncountedLeft(state, partition, offset) === 0)
      partition.waits.attemptFailed(offset);
    state.doubt(partition, offset, { openRun: LastRunEnd.unknown });
    return;
  } else partition.waits.attemptFailed(offset);
  scheduleRetry(state, partition, offset, { failure, isInOutage, isBounded, earliest });
}

/** Gives the task's own failures to the policy of `retry` (R23i). The topic's `Health` learns of all, and is not asked. */
function failedUnderPolicy(state: MemberState, partition: PartitionState, offset: number, failure: Failure): void {
  const { outcome, errorHint, retryHint } = failure;
  recordFailure(state, partition, offset, failure);
  // The node has aborted the run, because it was cut off or had to stop. A timeout comes as `threw`.
  if (outcome === AttemptResult.unknown) return state.doubt(partition, offset, { openRun: LastRunEnd.unknown });
  const mayRepeat = retryHint === "free" && !parksOrDrops(state, partition, failure);
  if (outcome === AttemptResult.notYet || (mayRepeat && timeInOutageMs(state, partition, offset) < FREE_REPEATS_MS)) {
    partition.waits.addUncountedRetry(offset, state.ctx.now, false);
    return scheduleRetry(state, partition, offset, { failure, isInOutage: true, isBounded: false, earliest: 0 });
  }
  // While the same trouble lasts, a task does not get another free hour before each attempt.
  if (!mayRepeat) partition.waits.uncountedRetries.delete(offset);
  retryAsDefined(state, partition, offset, {
    mayHaveActed: outcome === AttemptResult.threw,
    retryAfterMs: errorHint?.retryAfterMs ?? 0,
    isBatched: retryHint === "batched",
  });
}

function hasBoundedRetries(partition: PartitionState, offset: number, failure: Failure): boolean {
  return failure.mayRepeatEffect === true && !staysInPlace(partition, offset);
}

/** A failure whose cost is settled. */
interface CountedFailure extends Pick<RecordedFailure, "failure" | "isBounded"> {
  readonly isInOutage: boolean;
  /** The end of the task's stretched wait, or 0 if it has none. */
  readonly earliest: number;
}

/** Decides when the task goes on, and where it waits. A clean failure of its last attempt makes it dead. */
function scheduleRetry(
  state: MemberState,
  partition: PartitionState,
  offset: number,
  { failure, isInOutage, isBounded, earliest }: CountedFailure,
): void {
  const { outcome, errorHint } = failure;
  const isUnknown = outcome === AttemptResult.threw || outcome === AttemptResult.unknown;
  const isLast = hasNoAttemptLeft(state, partition, offset) && (!isInOutage || isBounded);
  const retryAfterMs = errorHint?.retryAfterMs ?? 0;
  const at = Math.max(earliest, retryTime(state, partition, offset, retryAfterMs));
  if (retryAfterMs > 0) {
    storePause(state, partition, offset, at);
    state.unreported.addRetryAfter(partition, offset, at);
  }
  const pauseMs = Math.max(retryAfterMs, earliest - state.ctx.now);
  const movesInOutage =
    isInOutage && (pauseMs > PAUSE_IN_PLACE_MS_MAX || !mayRetryInPlace(state, partition, offset, isBounded));
  const moves = !isLast && (movesInOutage || partition.fetching.coalesces);
  if (moves) reserveUntilMoved(partition, offset);
  if (isUnknown) {
    const hasNoCheckHere = isInOutage && state.slots.of(partition.partitionId).health.checksAreSilent;
    // The attempt may have had an effect. The check is asked at `at`, and decides whether the task runs again.
    partition.waits.startAt(offset, at); // also for a task that moves: a rebalance can come before its write
    // After the write, the check may be asked for another record of the task. So the effect must have settled before.
    const from = state.ctx.now + state.ctx.topic(partition.partitionId).effectSettleMs;
    if ((moves || hasNoCheckHere || isFar(state, at)) && !staysInPlace(partition, offset))
      moveToSideTopic(state, partition, offset, {
        outcome: JournalOutcome.postponedUnclear,
        at: movedTime(state, at),
        from,
      });
    else state.doubt(partition, offset, { openRun: LastRunEnd.threw });
  } else if (isLast) moveToSideTopic(state, partition, offset, { outcome: JournalOutcome.dead });
  else if (failure.isGuess && awaitsRecovery(state, partition, offset)) deferRetry(state, partition, offset, at);
  else if (moves && !staysInPlace(partition, offset))
    moveToSideTopic(state, partition, offset, { outcome: JournalOutcome.postponed, at: movedTime(state, at) });
  else waitUntil(state, partition, offset, at);
}

/**
 * The handler has returned an error, so its task must not be dropped (R23b). Without a check it is parked at once,
 * because a back-off in `<topic>.later` would lose that reason. The circuit breakers still count the failure: otherwise
 * an outage would park the whole backlog.
 */
export function errorReturned(state: MemberState, partition: PartitionState, offset: number, failure: Failure): void {
  if (parksOrDrops(state, partition, failure)) {
    recordFailure(state, partition, offset, failure);
    partition.waits.attemptFailed(offset);
    state.doubt(partition, offset, { openRun: LastRunEnd.threw, mustPark: true });
  } else attemptFailed(state, partition, offset, failure);
  partition.doubts.get(offset)?.noteReturnedError();
}

/**
 * Whether a task in an outage may wait in its partition. A new owner would not know of its uncounted retries. So if
 * these are bounded, it stays only for the first, and only to find out whether other tasks of its key fail too.
 */
function mayRetryInPlace(state: MemberState, partition: PartitionState, offset: number, isBounded: boolean): boolean {
  const { count, isKeyDown = false } = partition.waits.uncountedRetries.get(offset)!;
  if (!isBounded) return count < UNCOUNTED_IN_PLACE;
  return count === 1 && !isKeyDown && !state.slots.of(partition.partitionId).health.isFailing;
}

/**
 * The handler has thrown `Snooze`: the task runs again after `ms`, and uses no attempt. Even a short snooze moves its
 * task to `<topic>.later`: in place, a series of them would hold up the partition's commits without a limit.
 */
export function snooze(state: MemberState, partition: PartitionState, offset: number, ms: number): void {
  partition.markNotRun(offset);
  const at = beginSnooze(state, partition, offset, ms);
  if (staysInPlace(partition, offset)) partition.waits.retry(offset, at);
  else moveToSideTopic(state, partition, offset, { outcome: JournalOutcome.postponed, at });
}

/**
 * A batch has thrown `Snooze`, which may be true of only one of its tasks. Each task waits as after a snooze, at no
 * cost, and its check then decides whether it runs again.
 */
export function snoozeInDoubt(state: MemberState, partition: PartitionState, offset: number, ms: number): void {
  const at = beginSnooze(state, partition, offset, ms);
  partition.waits.startAt(offset, at);
  const from = state.ctx.now + state.ctx.topic(partition.partitionId).effectSettleMs;
  if (staysInPlace(partition, offset)) state.doubt(partition, offset, { openRun: LastRunEnd.threw });
  else
    moveToSideTopic(state, partition, offset, {
      outcome: JournalOutcome.postponedUnclear,
      at: movedTime(state, at),
      from,
    });
}

/** Returns when the snooze ends. */
function beginSnooze(state: MemberState, partition: PartitionState, offset: number, ms: number): number {
  const at = state.ctx.now + ms;
  partition.waits.runs.getOrInsert(offset, NO_RUNS);
  if (staysInPlace(partition, offset)) partition.waits.snoozes.set(offset, at);
  partition.waits.uncountedRetries.delete(offset);
  partition.waits.failedAt.delete(offset);
  storePause(state, partition, offset, at);
  return at;
}

/**
 * A task with an order has no record in `<topic>.later`, so the commit metadata keeps its pause through a rebalance.
 */
function storePause({ ctx }: MemberState, partition: PartitionState, offset: number, at: number): void {
  const ms = at - ctx.now;
  if (ms > PAUSE_IN_PLACE_MS_MAX && staysInPlace(partition, offset))
    partition.waits.storeDueTime(offset, ctx.cellMs + ms);
}

/** Gives the failure to the topic's `Health`. Returns whether no task has succeeded since the task's last attempt. */
function recordFailure(state: MemberState, partition: PartitionState, offset: number, failure: Failure): boolean {
  const { health } = state.slots.of(partition.partitionId);
  const uncounted = partition.waits.uncountedRetries.get(offset);
  const isWithoutSuccess = health.succeededAt < (uncounted?.since ?? lastAttemptAt(state, partition, offset, failure));
  // A task that waited in place brings no sign of the outage to its partition's next owner, so a guess counts as one.
  const wasInOutage = uncounted !== undefined || (failure.isGuess && !isLater(partition.partitionId));
  const isFirst = !partition.has(offset, Flag.failedHere) && (partition.attemptsOf(offset) === 0 || wasInOutage);
  partition.setFlags(offset, failure.isGuess ? Flag.failedHere | Flag.guessed : Flag.failedHere);
  const isNeutral = failure === UNSEEN_FAILURE || failure.outcome === AttemptResult.failedForGood;
  const { attemptsMax } = state.ctx.topic(partition.partitionId);
  health.recordFailure(partition, offset, {
    key: breakerKey(partition, offset),
    isFirst,
    isUnavailable: failure.errorHint !== undefined,
    isWithoutSuccess,
    isShared: failure.isShared === true,
    cost: isNeutral ? "neutral" : parksOrDrops(state, partition, failure) ? "costly" : "harmless",
    retryAfterMs: failure.errorHint?.retryAfterMs ?? 0,
    uncountedMax: hasBoundedRetries(partition, offset, failure) ? attemptsMax : Infinity,
  });
  return isWithoutSuccess;
}

/**
 * Whether the failure ends its task: the attempt may have had an effect, there is no check to find out, and `onUnknown`
 * parks or drops such a task.
 */
function parksOrDrops({ slots }: MemberState, { partitionId }: PartitionState, { outcome }: Failure): boolean {
  return (
    (outcome === AttemptResult.threw || outcome === AttemptResult.unknown) && slots.of(partitionId).parksOrDropsUnknown
  );
}

/**
 * Whether the error shows an unavailable service, and other tasks of the key fail too. Two kinds of task are left out,
 * because an hour of retries would cost others too much: one with an order blocks its key and its partition's commits,
 * and one that runs into `handlerTimeoutMs` keeps a slot for all that time, and may be poison.
 */
function showsKeyOutage(state: MemberState, partition: PartitionState, offset: number, failure: Failure): boolean {
  if (failure.errorHint === undefined || parksOrDrops(state, partition, failure)) return false;
  if (failure.outcome === AttemptResult.unknown || staysInPlace(partition, offset)) return false;
  const uncounted = partition.waits.uncountedRetries.get(offset);
  const downSince = uncounted?.isKeyDown === true ? uncounted.since : undefined;
  return state.slots.of(partition.partitionId).health.confirmKeyOutage(breakerKey(partition, offset), downSince);
}

/** A failure, and what `recordFailure` and `showsKeyOutage` have returned for it. */
interface RecordedFailure {
  readonly failure: Failure;
  readonly isWithoutSuccess: boolean;
  readonly isKeyDown: boolean;
  /** An outage stretches the waits of this task, and gives it only `attemptsMax` uncounted retries. */
  readonly isBounded: boolean;
}

/** Whether the service is at fault, and not the task, which must therefore outlast the failure. */
function belongsToOutage(
  state: MemberState,
  partition: PartitionState,
  offset: number,
  { failure, isWithoutSuccess, isKeyDown, isBounded }: RecordedFailure,
): boolean {
  const { outcome, errorHint } = failure;
  const { now } = state.ctx;
  const topic = state.ctx.topic(partition.partitionId);
  const { health } = state.slots.of(partition.partitionId);
  if (outcome === AttemptResult.notYet) return true; // the handler has not started
  if (parksOrDrops(state, partition, failure) || timeInOutageMs(state, partition, offset) >= topic.outageMaxMs)
    return false;
  if (isKeyDown || (errorHint?.retryAfterMs ?? null) !== null) return true;
  if (!isWithoutSuccess) partition.waits.uncountedRetries.delete(offset);
  if (failure.isGuess) return false;
  // After a stretched wait, tasks return too seldom to show a node that has just started that their topic is failing.
  const isFailing = health.isFailing || (isBounded && partition.waits.uncountedRetries.has(offset));
  // A handler that was aborted because this node is cut off says nothing about the service.
  const isOutage = isFailing && (outcome !== AttemptResult.unknown || state.lease.valid(now));
  return isWithoutSuccess && (errorHint !== undefined || isOutage);
}

/** When the attempt before this one ended at the earliest; for a first attempt, when it began. */
function lastAttemptAt(state: MemberState, partition: PartitionState, offset: number, { runMs }: Failure): number {
  const attempts = partition.attemptsOf(offset);
  return state.ctx.now - runMs - (attempts === 0 ? 0 : JITTER_MAX * backoffMs(state, partition, attempts));
}

function backoffMs({ ctx }: MemberState, { partitionId }: PartitionState, failures: number): number {
  return backoffAfterMs(ctx.topic(partitionId), failures);
}

/** Returns when the next attempt may begin. `retryAfterMs`: the pause that the service asked for, or 0. */
function retryTime(state: MemberState, partition: PartitionState, offset: number, retryAfterMs: number): number {
  const { ctx } = state;
  if (hasNoAttemptLeft(state, partition, offset)) return ctx.now;
  if (retryAfterMs > 0) return ctx.now + retryAfterMs;
  const failures = partition.attemptsOf(offset) + (partition.waits.uncountedRetries.get(offset)?.count ?? 0);
  return ctx.now + backoffMs(state, partition, failures) * (JITTER_MAX - 1 + ctx.random());
}

function movedTime({ ctx }: MemberState, at: number): number {
  return Math.max(at, ctx.now + MOVED_WAIT_MS_MIN);
}

/**
 * The check of an adopted task gave no answer. If the handler could not reach its service either, perhaps only this
 * node is cut off from it. Then the task moves, so that another node gets it. Returns whether it moves.
 */
export function moveIfCheckUnreachable(state: MemberState, partition: PartitionState, offset: number): boolean {
  const { now, settings } = state.ctx;
  if (staysInPlace(partition, offset)) return false;
  // With `retry`, a failure leaves no uncounted retry. The first silent check after it begins them.
  const hasFailed = hasRetryPolicy(state.ctx.topic(partition.partitionId)) && partition.attemptsOf(offset) > 0;
  const { since = hasFailed ? now : undefined, isKeyDown = false } = partition.waits.uncountedRetries.get(offset) ?? {};
  if (since === undefined || state.slots.of(partition.partitionId).health.succeededAt >= since) return false;
  if (timeInOutageMs(state, partition, offset) >= Math.min(UNCHECKED_MOVES_MS, settings.checkRetryMs)) return false;
  partition.waits.addUncountedRetry(offset, now, isKeyDown);
  const at = movedTime(state, retryTime(state, partition, offset, 0));
  moveToSideTopic(state, partition, offset, { outcome: JournalOutcome.postponedUnclear, at });
  return true;
}

/** A shorter wait would be over before the task has moved and a decision has reached it. */
const CANCELLABLE_MS = 2_000;

/** Whether a task that waits until `at` moves to `<topic>.later`. In place, its partition could not commit past it. */
export function isFar({ ctx }: MemberState, at: number): boolean {
  return at - ctx.now > ctx.settings.retryInPlaceMs;
}

/**
 * Lets the task wait until `at`, in place or in `<topic>.later`. Call this for a task that was granted, or whose
 * attempt has failed without an effect.
 */
function waitUntil(state: MemberState, partition: PartitionState, offset: number, at: number): void {
  // Only a task that waits in `<topic>.later` can be rescheduled (J14). `cancellable` has the tasks whose records ask
  // for that with the header `vouch-cancellable`, and those that wait for the `Retry-After` of another record.
  const asksToMove = at - state.ctx.now > CANCELLABLE_MS && partition.waits.cancellable.delete(offset);
  const moves = (asksToMove || isFar(state, at)) && !staysInPlace(partition, offset);
  if (moves) moveToSideTopic(state, partition, offset, { outcome: JournalOutcome.postponed, at });
  else partition.waits.retry(offset, at);
}

/**
 * Whether a task with an order has failed on another process. It has waited in place, so it brings only its count of
 * attempts. Many such tasks are the only sign of an outage.
 */
function hasFailedElsewhere({ ctx }: MemberState, partition: PartitionState, offset: number): boolean {
  const isKnownHere = partition.waits.runs.has(offset) || (partition.waits.startsAt.get(offset) ?? 0) > 0;
  if (isKnownHere || partition.attemptsOf(offset) === 0) return false;
  return staysInPlace(partition, offset) && parksOrDropsUnknownRuns(ctx.topic(partition.partitionId));
}

/** A task that was just granted must wait if its record says so, or if an attempt on another node has failed. */
export function waitIfEarly(state: MemberState, partition: PartitionState, offset: number): void {
  if (partition.lanes.isUntried(offset) || partition.waits.cancelMarkers.has(offset)) return;
  // Its last attempt ended while the partition moved, or its dead letter was not written.
  if (hasNoAttemptLeft(state, partition, offset) && parksOrDropsUnknownRuns(state.ctx.topic(partition.partitionId))) {
    moveToSideTopic(state, partition, offset, { outcome: JournalOutcome.dead });
    return;
  }
  delayUnseenFailure(state, partition, offset);
  if (hasFailedElsewhere(state, partition, offset)) recordFailure(state, partition, offset, UNSEEN_FAILURE);
  const at =
    partition.waits.startsAt.get(offset) ??
    (partition.attemptsOf(offset) > 0 ? retryTime(state, partition, offset, 0) : 0);
  if (at > state.ctx.now) waitUntil(state, partition, offset, at);
}
