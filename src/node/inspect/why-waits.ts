/**
 * Finds the one reason for which a task, or the next task of a topic, does not start or finish on this node. It asks the
 * scheduler and the key gates, so it agrees with what they do.
 *
 * A task can lack several things at once, and its reason is the one that it needs first. For example, a retry with a
 * back-off, in a topic without a free slot, waits for "back-off" until its time has come, and then for "topic-slots".
 */
import type { Doubt } from "../../core/member/partition/doubt.ts";
import { type Lane, LANES } from "../../core/member/partition/lanes.ts";
import type { PartitionState } from "../../core/member/partition/partition-state.ts";
import { Flag, isFinal, LocalTaskState } from "../../core/member/partition/task-life.ts";
import { type Reason, whyLaneWaits, whyNodeWaits, whyNoSlot } from "../../core/member/scheduler/reasons.ts";
import type { MemberState } from "../../core/member/state/state.ts";
import { isOwnDelay } from "../../core/protocol/back-off.ts";
import { ClaimVerdict } from "../../core/protocol/messages.ts";
import type { WaitReason } from "./wait-reasons.ts";
import { topicIndexOf } from "../../core/protocol/identity.ts";

export interface TaskWait {
  readonly reason: WaitReason;
  /** When this wait ends, if that is known. */
  readonly until?: number;
}

export interface LaneWait {
  readonly reason: WaitReason;
  readonly partition: PartitionState;
  readonly lane: Lane;
}

/** One look at the node's state. Make a new one after each step of the core. */
export class WaitFinder {
  readonly state: MemberState;
  readonly now: number;
  /** By topic, the hashes of the tasks that nodes hold. So one search reads the grant table at most once. */
  readonly #heldHashes = new Map<number, ReadonlySet<string>>();

  constructor(state: MemberState, now: number) {
    this.state = state;
    this.now = now;
  }

  /** Returns null if there is no such task, or it is committed. */
  ofTask(partition: PartitionState, offset: number): TaskWait | null {
    const current = partition.stateOf(offset);
    if (current === LocalTaskState.absent) return null;
    if (isFinal(current)) return offset >= partition.committed ? { reason: "commit" } : null;
    if (current === LocalTaskState.executing) return { reason: "handler" };
    if (current === LocalTaskState.writing) return findWriteWait(partition, offset);
    if (partition.stopped !== "") return { reason: "stopped" };
    const doubt = partition.doubts.get(offset);
    if (this.isDuplicate(partition, offset)) return { reason: "duplicate", until: doubt!.askAt };
    const isPaused = this.state.slots.paused.has(partition.partitionId);
    if (!isPaused && partition.keys?.isQueued(offset) === true) return this.atKey(partition, offset);
    const isDoubtful = current === LocalTaskState.doubtful;
    // A task in doubt that has given its grant back waits for whatever made it do so, such as a pause or a back-off.
    if (isDoubtful && !partition.claims.givenBack.has(offset)) return this.#inDoubt(partition, doubt!);
    if (doubt?.checking === true) return { reason: "check" };
    if (isPaused) return { reason: "paused" };
    if (this.state.poisonGuard.holdsBack(partition, offset)) return { reason: "poison-guard" };
    const until = isDoubtful ? doubt!.askAt : partition.lanes.timed.get(offset);
    if (until !== undefined && until < Infinity) return { reason: this.#whyTimed(partition, offset), until };
    return this.#inLane(partition, offset);
  }

  /**
   * Recognizes a duplicate that waits for the end of another record with its task id.
   *
   * Example: mail-7 was sent twice. The record in partition 0 is granted, and waits for a rate limit. The one in
   * partition 1 gets the verdict "wait" for just as long. Only the owner of partition 0 knows whether that wait is
   * planned, so `findOverdue` leaves the judgement to it. A record that a node holds never counts as the duplicate, so
   * at least one of the two is checked for being overdue.
   */
  isDuplicate(partition: PartitionState, offset: number): boolean {
    if (partition.doubts.get(offset)?.lastVerdict !== ClaimVerdict.wait) return false;
    const own = this.state.table.partitions.get(partition.partitionId);
    if (own?.isOpen(offset) === true && own.holderOf(offset) !== "") return false;
    const topic = topicIndexOf(partition.partitionId);
    const hashes = this.#heldHashes.getOrInsertComputed(topic, () => new Set(this.#readHeldHashes(topic)));
    return hashes.has(hashText(partition.taskAt(offset)));
  }

  *#readHeldHashes(topic: number): Generator<string> {
    for (const [partitionId, table] of this.state.table.partitions) {
      if (topicIndexOf(partitionId) !== topic) continue;
      for (const offset of table.openOffsets()) if (table.holderOf(offset) !== "") yield hashText(table.read(offset)!);
    }
  }

  /** Why the next task of a topic's partitions does not start. Returns null if none waits, except for its time. */
  ofTopic(partitions: readonly PartitionState[]): LaneWait | null {
    const lanes = LANES.flatMap((lane) => partitions.map((partition) => ({ partition, lane })));
    const next =
      lanes.find(({ partition, lane }) => partition.lanes.sizeOf(lane) > 0) ??
      lanes.find(({ partition }) => countWaiting(partition) > countTimed(partition));
    return next === undefined ? null : { ...next, reason: this.ofLane(next.partition, next.lane) };
  }

  ofLane(partition: PartitionState, lane: Lane): WaitReason {
    return this.#refine(partition, whyLaneWaits(this.state, partition, lane, this.now));
  }

  /** For a task that is queued behind its key. */
  atKey(partition: PartitionState, offset: number): TaskWait {
    const gates = this.state.scheduler.keyGates(partition.partitionId);
    const gate = gates.findGate(partition, offset);
    if (gate === undefined) return { reason: "turn" };
    const why = gates.whyWaits(gate, partition, offset);
    if (why !== "rate" && partition.keys!.isBehind(offset) && (gate.queueIn(partition)?.holders ?? 0) > 0)
      return { reason: "key-predecessor" };
    if (why === "outage") return { reason: "circuit-breaker" };
    // A task that is not delayed itself can be queued behind one that is.
    const delayed = why === null ? gate.queueIn(partition)!.first : offset;
    const until = gates.delays.delayedUntil(gate, partition, delayed);
    if (why === "delay" || (why === null && until > 0)) return { reason: "key-delay", until };
    if (why === "key-breaker" || (why === null && gate.isHeldBack)) return { reason: "key-breaker" };
    if (why === null) return { reason: this.#whyNoSlot(partition) };
    // Admitted tasks count against their key's limits before they start. If 3 of 10 run, and 7 wait for a slot, then it
    // is the slot that the rest lack too.
    if ((why === "concurrency" || why === "rate") && gate.count("admitted") > 0) {
      const reason = this.#whyNoSlot(partition);
      if (reason !== "turn") return { reason };
    }
    // Without an order, another task of the key can take the next token.
    if (why === "rate" && gates.order !== null) return { reason: "key-rate", until: gates.limits!.opensAt(gate) };
    return { reason: `key-${why}` };
  }

  #whyNoSlot(partition: PartitionState): WaitReason {
    const topic = this.state.slots.of(partition.partitionId);
    return topic.backsOff ? "call-refused" : this.#refine(partition, whyNoSlot(this.state, topic, "untried"));
  }

  #inLane(partition: PartitionState, offset: number): TaskWait {
    const { state, now } = this;
    const { backoff } = state.slots.of(partition.partitionId);
    const lane = partition.waits.laneFor(offset);
    const reason = offset >= state.claimsEnd(partition) ? "read-ahead" : whyLaneWaits(state, partition, lane, now);
    if (backoff.isActive && (reason === "call-refused" || reason === "read-ahead"))
      return { reason: "call-refused", until: backoff.until };
    if (partition.stateOf(offset) === LocalTaskState.asked && (reason === null || reason === "leader-silent"))
      return { reason: "verdict" };
    return { reason: this.#refine(partition, reason) };
  }

  /** If the scheduler has no reason at this very moment, a limit may still set the pace of the tasks ahead. */
  #refine({ partitionId, lanes, granted }: PartitionState, reason: Reason | null): WaitReason {
    const { share, health, slotsMax, used } = this.state.slots.of(partitionId);
    // "repeats" tells of the last claim, which can be long ago. It explains nothing if tasks could not start anyway.
    if (reason === "repeats" && (health.isSlowed || granted > 0)) reason = null;
    if (reason !== null) return reason === "cell-slots" && share!.isWithheld ? "cell-slots-withheld" : reason;
    if (health.isSlowed) return health.breaker.isOpen ? "circuit-breaker" : "failing";
    const { perSecond = Infinity, concurrency = Infinity, slots = Infinity } = share ?? {};
    if (lanes.size > perSecond) return "turn-under-rate";
    return concurrency <= slotsMax && used + lanes.size > slots ? "turn-under-slots" : "turn";
  }

  #whyTimed(partition: PartitionState, offset: number): WaitReason {
    const { ctx } = this.state;
    const { waits, doubts, partitionId } = partition;
    const doubt = doubts.get(offset);
    if (doubt !== undefined && doubt.settlesAt > this.now && doubt.settlesAt === waits.startsAt.get(offset))
      return "settling";
    if (doubt !== undefined && doubt.checks > 0)
      return doubt.checksUnanswered > 0 ? "check-unanswered" : "check-undecided";
    if (waits.snoozes.has(offset) && waits.snoozes.get(offset) === waits.startsAt.get(offset)) return "snooze";
    if (!waits.wasTried(offset)) return waits.runs.has(offset) ? "inherited-time" : "run-at";
    const uncounted = waits.uncountedRetries.get(offset);
    const topic = ctx.topic(partitionId);
    const attempts = partition.attemptsOf(offset);
    const waitMs = (waits.startsAt.get(offset) ?? 0) - this.now;
    if (uncounted === undefined && attempts > 0 && waitMs > 0) {
      if (isOwnDelay(topic, attempts, waitMs)) return "retry-delay";
      return partition.has(offset, Flag.failedHere) ? "service-down" : "inherited-time";
    }
    const hasStoredPause = waits.storedDueTime(offset) > ctx.cellMs;
    if (hasStoredPause && uncounted === undefined && !partition.has(offset, Flag.failedHere)) return "inherited-time";
    const { hasCheck, onUnknown } = topic;
    const mayHaveRun = doubt?.lastVerdict === ClaimVerdict.adopted && !doubt.isRerunWithoutDoubt;
    if (mayHaveRun && (hasCheck || onUnknown !== "execute")) return "back-off-in-doubt";
    return uncounted !== undefined || hasStoredPause ? "service-down" : "back-off";
  }

  #inDoubt(partition: PartitionState, doubt: Doubt): TaskWait {
    const { state, now } = this;
    const { offset, askAt: until } = doubt;
    const reason = whyNodeWaits(state, now) ?? (partition.assignment.hasLeaderInfo ? null : "partition-unknown");
    if (reason !== null) return { reason };
    if (!partition.assignment.anchored) return { reason: "first-commit" };
    if (offset >= state.claimsEnd(partition)) return { reason: "read-ahead" };
    if (doubt.pendingQuestion !== 0) return { reason: "leader-answer" };
    if (now < doubt.since + state.ctx.topic(partition.partitionId).effectSettleMs) return { reason: "settling", until };
    const isEarly = (partition.waits.startsAt.get(offset) ?? 0) > now;
    return { reason: isEarly ? this.#whyTimed(partition, offset) : "next-question", until };
  }
}

/** The offset of the first task that waits for its key. The partition must have one. */
export function findOldestQueued({ committable, fetchPosition, keys }: PartitionState): number {
  let offset = committable;
  while (offset < fetchPosition - 1 && !keys!.isQueued(offset)) offset++;
  return offset;
}

function findWriteWait({ writes }: PartitionState, offset: number): TaskWait {
  const { retryAt: until = Infinity, hasFailed = false } = writes.get(offset) ?? {};
  if (until === Infinity) return { reason: "side-write" };
  return { reason: hasFailed ? "side-write-failed" : "settling-before-move", until };
}

/**
 * Counts the partition's waiting tasks. The lanes and key queues are not enough: a task without a grant can be in none
 * of them, if it was tried before (R11) or has limits per key (R28). So the tasks are also counted by state.
 */
export function countWaiting(partition: PartitionState): number {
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

function hashText({ hashHi, hashLo }: { readonly hashHi: number; readonly hashLo: number }): string {
  return `${hashHi}:${hashLo}`;
}
