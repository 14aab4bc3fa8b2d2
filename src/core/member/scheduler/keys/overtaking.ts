/**
 * Lets a queued task take the place of an admitted one of its key: of a retry that cannot start (R28), or of any
 * untried task, if the queued one is urgent (R32).
 *
 * An admitted task holds a place in its key's limits until it starts. But retries and checks may not use all slots
 * (R21). With two slots and `perKey: { perSecond: 4 }`, a slow retry of any key fills their part. If a key's next retry
 * is admitted now, it holds the key's only token, and the key's untried tasks wait beside the slot that is kept for
 * them. So the retry goes back into the queue, and an untried task is admitted in its place.
 *
 * That costs the retry its place in its lane. So if none of the key's retries has started for a minute, they keep their
 * admissions until one has. Here, "retry" also means a task that waits for its check.
 */
import { NO_OFFSET } from "../../partition/key-queues.ts";
import type { PartitionState } from "../../partition/partition-state.ts";
import type { SharedState } from "../../shared-state.ts";
import type { KeyGate, Place } from "./key-gate.ts";
import type { LimitCondition } from "./limit-condition.ts";

const OVERTAKING_MAX_MS = 60_000;

/** Takes back the admission of such a retry. Returns the untried task that the caller must admit instead, or null. */
export function yieldToUntried(state: SharedState, limits: LimitCondition, gate: KeyGate): Place | null {
  const retry = findBlockedRetry(state, gate);
  if (retry === null || state.ctx.now >= gate.overtakenSince + OVERTAKING_MAX_MS) return null;
  for (const partition of gate.partitions) {
    const offset = partition.stopped === "" ? partition.keys!.firstUntried(gate.key) : NO_OFFSET;
    if (offset === NO_OFFSET || limits.whyWaits(gate, partition, offset, gate.count("admitted") - 1) !== null) continue;
    gate.retryOvertaken(state.ctx.now);
    retry.partition.keys!.revokeAdmission(retry.offset);
    retry.partition.waits.lineUp(retry.offset);
    return { partition, offset };
  }
  return null;
}

/**
 * Takes back the admission of an untried task, and returns the urgent one that the caller must admit instead, or null.
 * With `perKey: { concurrency: 1 }` in a busy topic, the admitted task can wait long for a slot, and the urgent one
 * would wait with it. But the task that has got the tenth turn after nine urgent ones keeps it.
 */
export function yieldToUrgent({ slots }: SharedState, limits: LimitCondition, gate: KeyGate): Place | null {
  if (gate.owesOrdinaryStart) return null;
  for (const partition of gate.partitions) {
    const offset = gate.firstUrgent(partition);
    if (offset === NO_OFFSET || limits.whyWaits(gate, partition, offset, gate.count("admitted") - 1) !== null) continue;
    // A check without a slot would have to yield in its turn.
    if (slots.roomIn(slots.of(partition.partitionId), partition.waits.laneFor(offset)) === 0) continue;
    return gate.partitions.some((each) => revokeLastUntried(gate, each)) ? { partition, offset } : null;
  }
  return null;
}

function revokeLastUntried(gate: KeyGate, partition: PartitionState): boolean {
  const { keys, lanes, waits, firstUntried, fetchPosition, stopped } = partition;
  if (stopped !== "" || (gate.queueIn(partition)?.admitted ?? 0) === 0) return false;
  let last = NO_OFFSET;
  for (let at = firstUntried; at < fetchPosition; at = lanes.nextUntried(at + 1, fetchPosition))
    if (keys!.keyAt(at) === gate.key) last = at;
  if (last === NO_OFFSET) return false;
  keys!.revokeAdmission(last);
  waits.lineUp(last);
  return true;
}

/** An admitted retry whose lane is full, while a slot is free that no admitted task of its key can use. */
function findBlockedRetry({ slots }: SharedState, gate: KeyGate): Place | null {
  let found: Place | null = null;
  for (const partition of gate.partitions) {
    const { admitted = 0, admittedRetries } = gate.queueIn(partition) ?? {};
    if (admitted === 0 || partition.stopped !== "") continue;
    const topic = slots.of(partition.partitionId);
    if (admittedRetries?.size !== admitted || Math.min(topic.room, slots.freeFor(topic, 0)) <= 0) return null;
    const offset = admittedRetries.values().next().value!;
    if (!partition.lanes.has(offset) || slots.roomIn(topic, partition.waits.laneFor(offset)) > 0) return null;
    found = { partition, offset };
  }
  return found;
}
