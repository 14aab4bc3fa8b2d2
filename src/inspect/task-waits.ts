/**
 * Puts into words why a task, or the next task of a topic, does not start or finish on this node. Each text continues
 * "waits for …". The reasons come from the scheduler itself, so they agree with what it does. `vouch task`, `vouch
 * status`, the lists and the overview show them.
 *
 * Of a task's states, `asked` waits for the leader's verdict on its claim. `doubtful` and `adopted` may have run
 * before: the first waits for the leader, and the second is this node's to check. `writing` is moving to a side topic.
 */
import { topicIndexOf } from "../core/protocol/identity.ts";
import type { SideTopicKind } from "../core/protocol/outcomes.ts";
import { type Lane, LANES } from "../core/member/partition/lanes.ts";
import { type Reason, whyLaneWaits, whyNodeWaits } from "../core/member/scheduler/reasons.ts";
import { checksMax, type TopicSlots } from "../core/member/slots/slots.ts";
import type { MemberState } from "../core/member/state/state.ts";
import { Flag, LocalTaskState } from "../core/member/partition/task-life.ts";
import type { PartitionState } from "../core/member/partition/partition-state.ts";
import type { Doubt } from "../core/member/partition/doubt.ts";
import { ClaimVerdict } from "../core/protocol/messages.ts";
import { CIRCUIT_BREAKER_TEXT, describeKeyWait, findKeyWaitEnd, rateLimitText, topicKeyWait } from "./key-waits.ts";
import { timeText } from "../text/words.ts";
import type { TopicWait } from "../http-api/core-status.ts";
import type { Wait } from "../http-api/task-view.ts";

/** What the text of a reason is built from. */
interface WaitContext {
  readonly state: MemberState;
  readonly partition: PartitionState;
  readonly topic: TopicSlots;
  readonly lane: Lane;
  readonly now: number;
}

const NOTHING: Wait = { waitsFor: "", withinMs: null };

const REASONS: Readonly<Record<Reason, (context: WaitContext) => string>> = {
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
  key: ({ state, partition }) => topicKeyWait(state, partition),
  "circuit-breaker": () => CIRCUIT_BREAKER_TEXT,
  failing: (context) => `a turn: the topic is failing, so this node starts ${paceText(context)} per second`,
  "limits-unknown": () => "this node's share of the topic's limits: a leader of an older release assigns none",
  "cell-slots": ({ topic: { share } }) =>
    `the limit of ${share!.concurrency} at a time${share!.isWithheld ? ": a silent node may still use a part of it" : ""}`,
  "cell-rate": ({ topic }) => rateLimitText(topic.share!.perSecond),
  "topic-slots": ({ topic }) => `a free handler of its topic: ${topic.used} of ${topic.slotsMax} run (concurrency)`,
  "slow-start": ({ topic: { slowStart, used }, now }) =>
    `a free handler: ${used} run, and ${slowStart.isWary(now) ? "more would block the event loop" : "the topic gains slots gradually"}`,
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
  "leader-silent": () => "the leader's verdict, which is late",
  "table-full": () => "room in the leader's table (--table-slots-max)",
  repeats: () => "a turn: the tasks before it are duplicates, which are dropped first",
};

/** Returns what one task of a partition that this node owns waits for. */
export function describeWait(state: MemberState, partition: PartitionState, offset: number, now: number): Wait {
  const current = partition.stateOf(offset);
  const lane = current === LocalTaskState.adopted ? "checks" : partition.waits.wasTried(offset) ? "retries" : "untried";
  const context: WaitContext = { state, partition, topic: state.slots.of(partition.partitionId), lane, now };
  const doubt = partition.doubts.get(offset);
  if (current === LocalTaskState.executing) return wait("its handler to end");
  if (current === LocalTaskState.writing) return describeWriteWait(partition, offset, now);
  // The states from `executed` on are the final ones.
  if (current >= LocalTaskState.executed) return offset >= partition.committed ? wait("its commit") : NOTHING;
  if (current === LocalTaskState.absent) return NOTHING;
  if (partition.stopped !== "") return wait(REASONS.stopped(context));
  const isPaused = state.slots.paused.has(partition.partitionId);
  if (!isPaused && partition.keys?.isQueued(offset) === true)
    return wait(describeKeyWait(state, partition, offset), findKeyWaitEnd(state, partition, offset), now);
  // A task in doubt that has given its grant back waits for whatever made it do so, such as a pause or a back-off.
  if (current === LocalTaskState.doubtful && !partition.claims.givenBack.has(offset))
    return describeDoubtWait(context, doubt!);
  if (doubt?.checking === true) return wait("its check to answer");
  if (isPaused) return wait(REASONS.paused(context));
  if (state.poisonGuard.holdsBack(partition, offset))
    return wait("a turn: tasks that may have killed a process run few at a time");
  const dueAt = current === LocalTaskState.doubtful ? doubt!.askAt : partition.lanes.timed.get(offset);
  if (dueAt !== undefined) return wait(timedWaitText(context, offset), dueAt, now);
  const reason = offset >= state.claimsEnd(partition) ? "read-ahead" : whyLaneWaits(state, partition, lane, now);
  if (context.topic.backsOff && (reason === "call-refused" || reason === "read-ahead"))
    return wait(REASONS["call-refused"](context), context.topic.backoff.until, now);
  // With `awaitsLeader`, the merged report adds which members the leader is waiting for.
  if (current === LocalTaskState.asked && (reason === null || reason === "leader-silent"))
    return { ...wait("the leader's verdict"), awaitsLeader: true };
  return wait(reason === null ? queueText(context) : REASONS[reason](context));
}

/** Returns what the records that this node has not fetched yet are waiting for. */
export function describeUnfetchedWait(state: MemberState, partition: PartitionState, now: number): string {
  const context: WaitContext = { state, partition, topic: state.slots.of(partition.partitionId), lane: "untried", now };
  if (partition.stopped !== "") return REASONS.stopped(context);
  return state.slots.paused.has(partition.partitionId)
    ? REASONS.paused(context)
    : "the tasks before it in its partition";
}

/** One entry for each topic of which this node owns partitions. */
export function topicWaits(state: MemberState, now: number): TopicWait[] {
  const byTopic = Map.groupBy(state.partitions.values(), ({ partitionId }) => topicIndexOf(partitionId));
  return [...byTopic].map(([number, partitions]) => {
    const topic = state.slots.of(partitions[0]!.partitionId);
    const waiting = partitions.reduce((sum, partition) => sum + countWaiting(partition), 0);
    const lanes = LANES.flatMap((lane) => partitions.map((partition) => ({ partition, lane })));
    const next =
      lanes.find(({ partition, lane }) => partition.lanes.sizeOf(lane) > 0) ??
      lanes.find(({ partition }) => countWaiting(partition) > countTimed(partition));
    const timed = waiting > 0 ? "a back-off or a run-at" : "";
    const waitsFor = next === undefined ? timed : laneWait({ state, ...next, topic, now });
    return { topic: number, running: topic.running, waiting, waitsFor };
  });
}

/**
 * Counts the partition's waiting tasks. The lanes and key queues are not enough: a task without a grant can be in none
 * of them, if it was tried before (R11) or has limits per key (R28). So the tasks are also counted by state.
 */
function countWaiting(partition: PartitionState): number {
  const { lanes, keys } = partition;
  const linedUp = lanes.size + lanes.timed.size + (keys?.queued ?? 0);
  return (
    Math.max(linedUp, partition.held + partition.countOf(LocalTaskState.asked) + partition.granted) +
    doubtsWithoutGrant(partition).length
  );
}

/** Counts the waiting tasks that wait for a point in time. */
function countTimed(partition: PartitionState): number {
  return partition.lanes.timed.size + doubtsWithoutGrant(partition).filter(({ askAt }) => askAt < Infinity).length;
}

/** The tasks in doubt whose grant this node has released, without those that are queued behind their key. */
function doubtsWithoutGrant({ claims, doubts, keys }: PartitionState): Doubt[] {
  return [...claims.givenBack].flatMap((offset) => (keys?.isQueued(offset) === true ? [] : (doubts.get(offset) ?? [])));
}

function laneWait(context: WaitContext): string {
  const reason = whyLaneWaits(context.state, context.partition, context.lane, context.now);
  return reason === null ? queueText(context) : REASONS[reason](context);
}

/** The reason when no limit is reached at this very moment. A limit may still set the pace of the tasks ahead. */
function queueText(context: WaitContext): string {
  const { state, partition, topic } = context;
  if (topic.health.isSlowed) return REASONS[topic.health.breaker.isOpen ? "circuit-breaker" : "failing"](context);
  const { perSecond = Infinity, concurrency = Infinity } = topic.share ?? {};
  if (partition.lanes.size > perSecond) return REASONS["cell-rate"](context);
  if (concurrency <= topic.slotsMax && topic.used + partition.lanes.size > concurrency)
    return REASONS["cell-slots"](context);
  const isLimited = topic.slotsMax < state.slots.concurrency && topic.used + partition.lanes.size > topic.slotsMax;
  return `a turn: tasks before it are being started${isLimited ? `, ${topic.slotsMax} at a time (concurrency)` : ""}`;
}

function paceText({ state, topic, lane }: WaitContext): string {
  const isCheck = lane === "checks" && topic.hasCheck;
  return isCheck ? `${Math.min(topic.slotsMax, checksMax(state.ctx.settings))} checks` : `${topic.slotsMax} attempts`;
}

/** The reason of a task that waits for a point in time: a check's retry, a snooze, its `run-at`, or a back-off. */
function timedWaitText({ state, partition, now }: WaitContext, offset: number): string {
  const { checkAttemptsMax } = state.ctx.settings;
  const doubt = partition.doubts.get(offset);
  if (doubt !== undefined && doubt.checks > 0)
    return `check ${doubt.checkAttempts + 1} of ${checkAttemptsMax}: the last one gave no usable answer`;
  const snoozedUntil = partition.waits.snoozes.get(offset);
  if (snoozedUntil !== undefined && snoozedUntil === partition.waits.startsAt.get(offset))
    return `its time: it is snoozed until ${timeText(state.ctx.cellMs + snoozedUntil - now)}`;
  if (!partition.waits.wasTried(offset))
    return partition.waits.runs.has(offset) ? "the time that its handler has asked for" : "its time (run-at)";
  // `isRerunWithoutDoubt`: an operator's rerun of a task none of whose earlier runs is in doubt.
  if (doubt?.lastVerdict === ClaimVerdict.adopted && !doubt.isRerunWithoutDoubt) {
    const { hasCheck, onUnknown } = state.ctx.topic(partition.partitionId);
    const why = "its last attempt may have had an effect";
    if (hasCheck) return `its check, after a back-off: ${why}`;
    if (onUnknown !== "execute")
      return `a back-off, and is then ${onUnknown === "drop" ? "dropped" : "parked"}: ${why}`;
  }
  // The time comes from a former owner's commit, which does not record whether a snooze or `Retry-After` set it.
  if (!partition.has(offset, Flag.failedHere) && partition.waits.storedDueTime(offset) > state.ctx.cellMs)
    return "the time that its handler has asked for";
  const attempt = `attempt ${partition.attemptsOf(offset) + 1} of ${state.ctx.topic(partition.partitionId).attemptsMax}`;
  if (partition.waits.uncountedRetries.get(offset)?.count === 0)
    return `${attempt}, after a success of another task: all fail`;
  return `${attempt}, after a back-off${partition.waits.uncountedRetries.has(offset) ? ": its service is down or busy" : ""}`;
}

/** `until` is when the wait ends, if that is known. */
function wait(waitsFor: string, until: number = Infinity, now = 0): Wait {
  return { waitsFor, withinMs: until === Infinity ? null : Math.max(0, until - now) };
}

/** By the leader's last verdict: why a task is still in doubt. */
const VERDICT_TEXTS: Readonly<Record<number, string>> = {
  [ClaimVerdict.wait]: "another node may still run it",
  [ClaimVerdict.doubtful]: "the leader could not decide yet",
  [ClaimVerdict.refused]: "the leader takes another node for the partition's owner",
};

function describeDoubtWait(context: WaitContext, doubt: Doubt): Wait {
  const { state, partition, now } = context;
  const reason = whyNodeWaits(state, now) ?? (partition.assignment.hasLeaderInfo ? null : "partition-unknown");
  if (reason !== null) return wait(REASONS[reason](context));
  if (!partition.assignment.anchored) return wait("the first commit of this node in the partition");
  if (doubt.offset >= state.claimsEnd(partition)) return wait(REASONS["read-ahead"](context));
  // 0: no question about this task is under way.
  if (doubt.pendingQuestion !== 0) return { ...wait("the leader's answer"), awaitsLeader: true };
  const verdictText = VERDICT_TEXTS[doubt.lastVerdict];
  return wait(
    verdictText === undefined ? "the leader to be asked" : `the next question: ${verdictText}`,
    doubt.askAt,
    now,
  );
}

/** The reason of a task whose record is being written to a side topic. */
function describeWriteWait(partition: PartitionState, offset: number, now: number): Wait {
  const write = partition.writes.get(offset);
  // A `retryAt` of Infinity means that the write is under way.
  if (write === undefined || write.retryAt === Infinity)
    return wait("the log to acknowledge its record in a side topic");
  if (!write.hasFailed)
    return wait("its last attempt to settle (effectSettleMs); then it moves to .later", write.retryAt, now);
  return wait(
    "the next try to write its record to a side topic: the last one was not acknowledged",
    write.retryAt,
    now,
  );
}

/** The reason of a task that this node still has, although its partition has moved to another node. */
export function describeRevokedWait(current: number, kind: SideTopicKind | null): Wait {
  if (current === LocalTaskState.executing) return wait("its handler to end; the partition has moved");
  if (current === LocalTaskState.writing)
    return wait(`the log to acknowledge it as ${kind ?? "parked"}; the partition has moved`);
  if (current >= LocalTaskState.executed) return wait("the commit of the partition's new owner");
  return wait("the partition's new owner to ask for it");
}
