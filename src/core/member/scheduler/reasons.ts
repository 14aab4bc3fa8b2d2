/**
 * Finds out why the tasks of a lane do not start. Operators see this reason in the status of a task or a topic. If
 * tasks wait and there is none, `stall-monitor.ts` raises an alarm. Nothing here changes the state.
 *
 * `node/inspect/wait-reasons.ts` adds those of single tasks. A lane holds a partition's tasks of one kind: untried tasks,
 * retries, checks or urgent tasks.
 */
import type { PartitionState } from "../partition/partition-state.ts";
import type { Lane } from "../partition/lanes.ts";
import { LocalTaskState } from "../partition/task-life.ts";
import { readAheadEnd } from "./next-tasks.ts";
import type { TopicSlots } from "../slots/slots.ts";
import type { SharedState } from "../shared-state.ts";

export type Reason =
  | "draining"
  | "rebalance"
  | "not-admitted" // the node is not in the leader's in-sync set
  | "no-lease"
  | "watchdog" // the thread that kills the process if handlers outlast the lease has not responded lately
  | "pauses-unknown" // the node may have missed an operator's pause
  | "paused"
  | "crash-loop" // the topic may be killing nodes, and the cell can spare no other
  | "call-refused" // the service has refused a batch, and the topic backs off
  | "stopped" // the partition is stopped, and needs an operator
  | "partition-unknown" // the leader has not responded to the partition report
  | "read-ahead" // the tasks lie beyond the read-ahead, because an earlier task is unfinished
  | "key" // the tasks wait for the order, the limits or the circuit breaker of their keys
  | "circuit-breaker"
  | "failing" // all tasks of the topic fail, so it is throttled
  | "limits-unknown" // the leader has not sent this node's share of the topic's limits for the whole cell
  | "cell-slots"
  | "cell-rate"
  | "topic-slots"
  | "slow-start" // the topic has not earned more slots yet
  | "node-slots"
  | "retry-slots"
  | "check-slots"
  | "over-reserved" // the commit has no room for more ranges without reserving too many tasks that only wait
  | "commits-unanswered"
  | "leader-silent"
  | "table-full" // the leader's grant table is full
  | "repeats"; // the partition holds mostly duplicates, which are claimed more slowly

/** A server that takes longer than this to respond explains a wait. A normal claim or commit explains nothing. */
const ANSWER_MS = 1_000;

/** What keeps all tasks of this node from starting (R9). */
export function whyNodeWaits(state: SharedState, now: number): Reason | null {
  if (state.draining) return "draining";
  // `barrier` is set from the start of a rebalance until the next assignment.
  if (state.group.barrier || state.group.standing !== "in") return "rebalance";
  if (!state.admitted) return "not-admitted";
  if (!state.lease.valid(now) || !state.leaderActive) return "no-lease";
  if (!state.slots.paused.areKnown) return "pauses-unknown";
  return now < state.watchdogUntil ? null : "watchdog";
}

/** Returns null if the front of the lane is about to start. */
export function whyLaneWaits(state: SharedState, partition: PartitionState, lane: Lane, now: number): Reason | null {
  if (partition.stopped !== "") return "stopped";
  if (state.slots.paused.has(partition.partitionId)) return "paused";
  const node = whyNodeWaits(state, now);
  if (node !== null) return node;
  if (state.poisonGuard.holdsTopicOf(partition.partitionId)) return "crash-loop";
  if (state.slots.of(partition.partitionId).backsOff) return "call-refused";
  if (!partition.assignment.hasLeaderInfo) return "partition-unknown";
  // `firstUntried` is the offset at the front of the untried lane.
  if (lane === "untried" && partition.lanes.untried > 0 && partition.firstUntried >= readAheadEnd(state, partition))
    return "read-ahead";
  if (lane === "untried" && partition.lanes.untried === 0 && (partition.keys?.queued ?? 0) > 0) return "key";
  // With limits per key, or with a cancel marker, a task is in no lane before its grant. `held` counts the unclaimed tasks.
  // Without such limits, a claim that has no verdict is the nearer cause.
  const mayBlameReadAhead = partition.keys?.isLimited === true || partition.countOf(LocalTaskState.asked) === 0;
  const awaitsGrants = lane === "untried" && partition.lanes.untried === 0 && mayBlameReadAhead;
  if (awaitsGrants && partition.held > 0 && partition.nextHeld() >= readAheadEnd(state, partition)) return "read-ahead";
  const limit = whyNoSlot(state, state.slots.of(partition.partitionId), lane);
  if (limit !== null) return limit;
  if (now - state.commitAwaitedSince >= ANSWER_MS || partition.reservedOffsets.isUncertain) return "commits-unanswered";
  // `cutAt` is set if the last commit has reserved fewer tasks than the scheduler wanted.
  if (partition.reservedOffsets.cutAt !== null && partition.running > 0) return "over-reserved";
  if (lane !== "untried") return null;
  if (state.pendingClaims.oldestMs(now) >= ANSWER_MS) return "leader-silent";
  if (now < partition.claims.tableFullUntil + ANSWER_MS && partition.claims.tableFullUntil > 0) return "table-full";
  return partition.claims.hasMostlyRepeats ? "repeats" : null;
}

export function whyNoSlot({ slots }: SharedState, topic: TopicSlots, lane: Lane): Reason | null {
  const isCheck = topic.isCheck(lane);
  if (topic.share?.isKnown === false) return "limits-unknown";
  if (topic.share?.lacksSlots(topic.used) === true) return "cell-slots";
  if (topic.share?.lacksTokens === true) return "cell-rate";
  if (topic.used >= topic.slotsMax && topic.slotsMax < slots.concurrency) return "topic-slots";
  if (slots.freeFor(topic, 0) <= 0) return "node-slots";
  if (topic.attemptsAllowed(0) <= 0 || (isCheck && topic.checksAllowed <= 0))
    return topic.health.breaker.isOpen ? "circuit-breaker" : "failing";
  if (topic.used >= topic.slowStart.limit) return "slow-start";
  if (isCheck && slots.checkRoom(topic) <= 0) return "check-slots";
  return slots.roomIn(topic, lane) === 0 ? "retry-slots" : null;
}
