/**
 * Keeps a retry that cannot start from blocking its key (R28).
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
import type { KeyGate } from "./key-gate.ts";
import type { LimitCondition } from "./limit-condition.ts";

const OVERTAKING_MAX_MS = 60_000;

interface Place {
  readonly partition: PartitionState;
  readonly offset: number;
}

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
