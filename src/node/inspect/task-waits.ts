/**
 * Puts each reason of `wait-reasons.ts` into words that continue "waits for …". `vouch task`, `vouch status`, the lists
 * and the overview show them.
 */
import { isLater, topicIndexOf } from "../../core/protocol/identity.ts";
import type { SideTopicKind } from "../../core/protocol/outcomes.ts";
import { checksMax, type TopicSlots } from "../../core/member/slots/slots.ts";
import type { MemberState } from "../../core/member/state/state.ts";
import { LocalTaskState } from "../../core/member/partition/task-life.ts";
import type { PartitionState } from "../../core/member/partition/partition-state.ts";
import type { KeyGates } from "../../core/member/scheduler/keys/key-gates.ts";
import { movesAfterCheck } from "../../core/member/retries/retry-policy.ts";
import { ClaimVerdict } from "../../core/protocol/messages.ts";
import { limitText, retryText, timeText } from "../../admin/text/words.ts";
import type { TopicWait } from "../../admin/api/core-status.ts";
import type { Wait, WaitCode } from "../../admin/api/task-view.ts";
import { idText } from "../../util/escape.ts";
import type { WaitReason } from "./wait-reasons.ts";
import { countWaiting, findOldestQueued, type LaneWait, WaitFinder } from "./why-waits.ts";
import { stoppedText } from "../../admin/text/task-end-text.ts";
import { AT_CONCURRENCY, DUPLICATE_WAIT, MOVE_AFTER_CHECK, TURN_WAIT } from "../../util/released-texts.ts";

/** What the text of a reason is built from. */
interface WaitContext extends LaneWait {
  readonly finder: WaitFinder;
  readonly state: MemberState;
  readonly topic: TopicSlots;
  /** -1 for the reason of a whole lane. */
  readonly offset: number;
  readonly now: number;
}

const TEXTS: Readonly<Record<WaitReason, (context: WaitContext) => string>> = {
  draining: () => "another node: this one drains",
  rebalance: () => "the end of a rebalance of the consumer group",
  "not-admitted": () => "this node to join the in-sync set",
  "no-lease": () => "a response from the leader: this node's lease has expired",
  watchdog: () => "this node's watchdog: it has not answered lately",
  "pauses-unknown": () => "the coordinator: this node must read which topics are paused",
  paused: () => "an operator to resume the topic: it is paused",
  "call-refused": () => "the end of a pause: the service has refused a call of the topic's batched function",
  stopped: ({ partition }) => `an operator: the partition is stopped (${partition.stopped})`,
  "partition-unknown": () => "what the leader knows about the partition",
  "read-ahead": ({ partition }) =>
    `the task at offset ${partition.committable}: commits cannot pass it (--uncommitted-span-max)`,
  key: (context) =>
    reasonText(context.finder, atOldestKey(context.finder, context), findOldestQueued(context.partition)),
  "circuit-breaker": () => "a turn: the topic is failing with unknown outcomes, so one task runs at a time",
  failing: (context) => `a turn: the topic is failing, so this node starts ${paceText(context)} per second`,
  "limits-unknown": () => "this node's share of the topic's limits: the leader has not assigned it yet",
  "cell-slots": cellSlotsText,
  "cell-slots-withheld": (context) => `${cellSlotsText(context)}: a silent node may still use a part of it`,
  "cell-rate": cellRateText,
  "topic-slots": ({ topic }) => `a free handler of its topic: ${topic.used} of ${topic.slotsMax} run ${AT_CONCURRENCY}`,
  "slow-start": ({ topic: { slowStart, used }, now }) =>
    `a free handler: ${used} run, and ${slowStart.hasOverloadedLoop(now) ? "more would block the event loop" : "the topic gains slots gradually"}`,
  "node-slots": ({ state: { slots } }) =>
    `a free handler: ${slots.concurrency - slots.free} of ${slots.concurrency} run${slots.free > 0 ? ", and the rest is kept for other topics" : ""}`,
  "retry-slots": () => "a free handler: retries leave a tenth of them to new tasks",
  "check-slots": ({ state: { slots, ctx } }) => {
    const used = slots.checking + slots.overdue;
    const all = checksMax(ctx.settings);
    return `a free check: ${used} of ${all} run${used < all ? ", and the rest is kept for other topics" : ""}`;
  },
  "over-reserved": ({ partition }) =>
    `room in a commit: ${partition.running} tasks of its partition run, scattered among tasks that wait for their keys`,
  "commits-unanswered": () => "the task log: it does not acknowledge this node's commits",
  "leader-silent": () => "the leader's answer, which is late",
  "table-full": () => "room in the leader's table (--table-slots-max)",
  repeats: () => "a turn: the tasks before it are duplicates, which are dropped first",
  turn: (context) =>
    codeOf(context.state, context) === "turn"
      ? TURN_WAIT
      : `${TURN_WAIT}, ${context.topic.slotsMax} at a time ${AT_CONCURRENCY}`,
  "turn-under-rate": cellRateText,
  "turn-under-slots": cellSlotsText,
  verdict: () => "the leader's answer",

  handler: () => "its handler to end",
  check: () => "its check to answer",
  "side-write": () => "the log to acknowledge its record in a side topic",
  "side-write-failed": () => "the next try to write its record to a side topic: the last one was not acknowledged",
  "settling-before-move": () => "late effects of its last attempt; then it moves to .later",
  commit: () => "its commit",

  "run-at": () => "its time (run-at)",
  snooze: ({ state, partition, offset, now }) =>
    `its time: it is snoozed until ${timeText(state.ctx.cellMs + partition.waits.snoozes.get(offset)! - now)}`,
  "inherited-time": () => "the time that its handler has asked for",
  "retry-delay": ({ state: { ctx }, partition, offset, now }) =>
    retryText(
      { attempts: partition.attemptsOf(offset), attemptsMax: ctx.topic(partition.partitionId).attemptsMax },
      ctx.cellMs + partition.waits.startsAt.get(offset)! - now,
    ) || "its time",
  "back-off": (context) => `${attemptText(context)}, after a back-off`,
  "back-off-in-doubt": ({ state, partition }) => {
    const { hasCheck, onUnknown } = state.ctx.topic(partition.partitionId);
    const end = onUnknown === "drop" ? "dropped" : "parked";
    const next = hasCheck ? "its check, after a back-off" : `a back-off, and is then ${end}`;
    return `${next}: its last attempt may have had an effect`;
  },
  "service-down": (context) => `${attemptText(context)}, after a back-off: its service is down or busy`,
  "check-undecided": nextCheckText,
  "check-unanswered": nextCheckText,

  "key-rate": (context) =>
    `the limit of ${limitText({ perSecond: gatesOf(context).limits!.limit.perSecond })} for its key`,
  "key-delay": () => "its key's delay: the last run with that key has failed or snoozed",
  "key-concurrency": keySlotsText,
  "key-former-owner": (context) => `${keySlotsText(context)}: some may still run on the partition's former owner`,
  "key-predecessor": (context) => {
    const { partition, offset } = context;
    // If a task holds the key, it is the one that was admitted last. Otherwise the front of the queue comes first.
    const { holders, lastAdmitted, first } = gatesOf(context).findGate(partition, offset)!.queueIn(partition)!;
    return `${taskName(partition, holders > 0 ? lastAdmitted : first)}, which comes before it`;
  },
  "key-rival": (context) => {
    const gates = gatesOf(context);
    const rival = gates.order!.findRival(gates.findGate(context.partition, context.offset)!, context.partition)!;
    return `${taskName(rival.partition, rival.offset)}, which has the same key`;
  },
  "key-backlog": () => "the tasks that have waited longer for its key, in .later",
  "key-round": () => "a turn: the tasks of other keys have waited longer",
  "key-breaker": () => "a turn: the tasks of its key fail, or their service has asked for a pause",
  "key-commit": () => "a commit: a task with its key was moved to a side topic",
  "key-unread": () => "this node to read the other tasks that may have its key",

  duplicate: (context) =>
    codeOf(context.state, context, context.offset) === "decision"
      ? "the result of an earlier decision about the task"
      : DUPLICATE_WAIT,
  settling: (context) => {
    const { followsFailure, settlesAt } = context.partition.doubts.get(context.offset)!;
    return followsFailure || settlesAt > context.now ? "late effects of its last attempt" : nextQuestionText(context);
  },
  "first-commit": () => "the first commit of this node in the partition",
  "leader-answer": () => "the leader's answer",
  "next-question": nextQuestionText,
  "poison-guard": () => "a turn: tasks that may have killed a process run few at a time",
};

/** Returns what one task of a partition that this node owns waits for. */
export function describeWait(state: MemberState, partition: PartitionState, offset: number, now: number): Wait {
  return describeWaitWith(new WaitFinder(state, now), partition, offset);
}

/** For many tasks at once: their finder reads the grant table only once. */
export function describeWaitWith(finder: WaitFinder, partition: PartitionState, offset: number): Wait {
  const found = finder.ofTask(partition, offset);
  if (found === null) return wait("");
  const { reason, until = Infinity } = found;
  const marker = reason === "duplicate" ? undefined : partition.waits.cancelMarkers.byOffset.get(offset);
  const stop = marker?.isConfirmed === true ? `; ${stoppedText(marker)}` : "";
  const laneWait = { reason, partition, lane: partition.waits.laneFor(offset) };
  return {
    waitsFor:
      reasonText(finder, laneWait, offset) + stop + (movesAfterCheck(partition, offset) ? MOVE_AFTER_CHECK : ""),
    waitCode: codeOf(finder.state, laneWait, offset),
    withinMs: until === Infinity ? null : Math.max(0, until - finder.now),
    ...((reason === "verdict" || reason === "leader-answer") && { awaitsLeader: true }),
  };
}

/** Returns what the records that this node has not fetched yet are waiting for. */
export function describeUnfetchedWait(finder: WaitFinder, partition: PartitionState): string {
  const reason = finder.ofLane(partition, "untried");
  if (reason !== "stopped" && reason !== "paused") return "the tasks before it in its partition";
  return reasonText(finder, { reason, partition, lane: "untried" });
}

/** One entry for each topic of which this node owns partitions. */
export function topicWaits(state: MemberState, now: number): TopicWait[] {
  const finder = new WaitFinder(state, now);
  const byTopic = Map.groupBy(state.partitions.values(), ({ partitionId }) => topicIndexOf(partitionId));
  return [...byTopic].map(([topic, partitions]) => {
    const waiting = partitions.reduce((sum, partition) => sum + countWaiting(partition), 0);
    const next = finder.ofTopic(partitions);
    const timed = waiting > 0 ? "a back-off or a run-at" : "";
    const waitsFor = next === null ? timed : reasonText(finder, next);
    const waitCode = next === null ? "other" : codeOf(state, atOldestKey(finder, next));
    return { topic, running: state.slots.topics[topic]!.running, waiting, waitsFor, waitCode };
  });
}

/** The reason of a task that this node still has, although its partition has moved to another node. */
export function describeRevokedWait(current: number, kind: SideTopicKind | null): Wait {
  if (current === LocalTaskState.executing) return wait("its handler to end; the partition has moved");
  if (current === LocalTaskState.writing)
    return wait(`the log to acknowledge it as ${kind ?? "parked"}; the partition has moved`);
  if (current >= LocalTaskState.executed) return wait("the commit of the partition's new owner");
  return wait("the partition's new owner to ask for it");
}

function wait(waitsFor: string): Wait {
  return { waitsFor, waitCode: "other", withinMs: null };
}

function codeOf({ slots }: MemberState, { reason, partition }: LaneWait, offset: number = -1): WaitCode {
  if (reason === "duplicate") return partition.requeued.decisionAt(offset)?.action === "cancel" ? "decision" : reason;
  if (reason !== "turn") return reason === "topic-slots" ? "concurrency" : "other";
  const { slotsMax, used } = slots.of(partition.partitionId);
  return slotsMax < slots.concurrency && used + partition.lanes.size > slotsMax ? "turn-at-concurrency" : "turn";
}

function reasonText(finder: WaitFinder, found: LaneWait, offset: number = -1): string {
  const { state, now } = finder;
  const topic = state.slots.of(found.partition.partitionId);
  return TEXTS[found.reason]({ ...found, finder, state, topic, offset, now });
}

/** A lane that waits for "key" has the reason of its oldest queued task. */
function atOldestKey(finder: WaitFinder, found: LaneWait): LaneWait {
  const { reason, partition } = found;
  return reason === "key" ? { ...found, reason: finder.atKey(partition, findOldestQueued(partition)).reason } : found;
}

function cellSlotsText({ topic }: WaitContext): string {
  return `the limit of ${topic.share!.concurrency} at a time`;
}

function cellRateText({ topic }: WaitContext): string {
  return `the limit of ${limitText({ perSecond: topic.share!.perSecond })}`;
}

function keySlotsText(context: WaitContext): string {
  return `the limit of ${gatesOf(context).limits!.limit.concurrency} at a time for its key`;
}

function gatesOf({ state, partition }: WaitContext): KeyGates {
  return state.scheduler.keyGates(partition.partitionId);
}

function paceText({ state, topic, lane }: WaitContext): string {
  const isCheck = lane === "checks" && topic.hasCheck;
  return isCheck ? `${Math.min(topic.slotsMax, checksMax(state.ctx.settings))} checks` : `${topic.slotsMax} attempts`;
}

function attemptText({ state, partition, offset }: WaitContext): string {
  return `attempt ${partition.attemptsOf(offset) + 1} of ${state.ctx.topic(partition.partitionId).attemptsMax}`;
}

function nextCheckText({ state, partition, offset }: WaitContext): string {
  const { checkAttempts, checksUnanswered } = partition.doubts.get(offset)!;
  if (checksUnanswered > 0) return "the next check: the last one threw or timed out";
  return `check ${checkAttempts + 1} of ${state.ctx.settings.checkAttemptsMax}: the last one gave no usable answer`;
}

/** By the leader's last verdict: why a task is still in doubt. */
const VERDICT_TEXTS: Readonly<Record<number, string>> = {
  [ClaimVerdict.wait]: "another node may still run it",
  [ClaimVerdict.doubtful]: "the leader could not decide yet",
  [ClaimVerdict.refused]: "the leader takes another node for the partition's owner",
};

function nextQuestionText({ partition, offset }: WaitContext): string {
  const verdictText = VERDICT_TEXTS[partition.doubts.get(offset)!.lastVerdict];
  return verdictText === undefined ? "the leader to be asked" : `the next question: ${verdictText}`;
}

function taskName(partition: PartitionState, offset: number): string {
  const id = partition.idOf(offset);
  if (id === null) return `the task at offset ${offset}`;
  return isLater(partition.partitionId) ? `${idText(id)} from .later` : idText(id);
}
