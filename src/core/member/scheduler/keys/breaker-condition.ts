/**
 * Decides which tasks of a key may start while a circuit breaker holds that key back (R23e). It is one of the
 * conditions of the key's gate (`key-gates.ts`). `Health` decides which keys are held back.
 *
 * - If the key's failures are harmless, it is **throttled**: one start per slot and second, in half of the slots.
 * - If they park or drop their tasks, it **probes**: one task at a time, after a pause.
 * - In an outage of the topic, all keys that have failed share the topic's one probe.
 *
 * Such a key does not start its tasks in the order of their offsets. If the offsets 0 to 499 fail because of their
 * payload and 500 to 999 would succeed, oldest-first would find that out after 500 probes. So probes spread over the
 * queue, and the tokens of a throttled key go round its untried tasks and its retries.
 *
 * A task is **admitted** when it has passed the gate. It then waits for a slot like a task without a key.
 */
import { NO_KEY } from "../../../protocol/events.ts";
import { hasNoAttemptLeft, effectiveOnUnknown } from "../../attempts.ts";
import { probeIndex } from "../../circuit-breaker.ts";
import type { KeyCircuitBreaker } from "../../key-circuit-breaker.ts";
import { NO_OFFSET } from "../../partition/key-queues.ts";
import { LocalTaskState } from "../../partition/task-life.ts";
import type { PartitionState } from "../../partition/partition-state.ts";
import type { SharedState } from "../../shared-state.ts";
import { readAheadEnd } from "../next-tasks.ts";
import type { TopicSlots } from "../../slots/slots.ts";
import type { KeyGate, Place } from "./key-gate.ts";

export type BreakerWait = "key-breaker" | "outage";

/** The key for which the task's failure or success counts. `NO_KEY` if it counts only for its topic. */
export function breakerKey({ keys, fetching, partitionId }: PartitionState, offset: number): number {
  // Below this offset, keys are ignored because their breakers had stopped the partition (`overflow.ts`).
  if (offset < fetching.keylessBelow) return NO_KEY;
  return keys?.gatesAllKeys === true ? keys.keyAt(offset) : (fetching.keyAt?.(partitionId, offset) ?? NO_KEY);
}

export class BreakerCondition {
  readonly #state: SharedState;
  readonly #topic: TopicSlots;
  /** True only during `offerOutageProbe`. */
  #isProbeOnOffer = false;
  /** The last task that was admitted as the probe of an outage. */
  #outageProbe: Place | null = null;

  constructor(state: SharedState, topic: TopicSlots) {
    this.#state = state;
    this.#topic = topic;
  }

  /** Why the task may not pass the gate, or null if it may. */
  whyWaits(gate: KeyGate, partition: PartitionState, offset: number): BreakerWait | null {
    if (this.isExempt(partition, offset)) return null;
    const { now } = this.#state.ctx;
    const { health, slotsMax } = this.#topic;
    const isInOutage = health.isInOutage(gate.key);
    if (isInOutage && !this.#isProbeOnOffer) return "outage";
    // No commit could reserve this task. If it were admitted, it would block the key's other tasks without ever
    // starting.
    if (offset >= readAheadEnd(this.#state, partition)) return "key-breaker";
    const breaker = health.openKeyBreaker(gate.key);
    if (breaker === null) return null;
    const admitted = gate.count("admitted");
    const overrides = this.#overridesPause(breaker, partition, offset);
    const isFull = admitted + gate.count("started") >= (breaker.isProbing || overrides ? 1 : Math.ceil(slotsMax / 2));
    const isPaused = now < (overrides ? breaker.nextProbeAt : breaker.pausedUntil);
    return isFull || isPaused || gate.throttle!.available(now) <= admitted ? "key-breaker" : null;
  }

  /**
   * A rescheduled retry probes during the pause that the key's service has asked for, which can last a day. An untried
   * task does not: programs reschedule those for reasons of their own.
   */
  #overridesPause({ retryAt }: KeyCircuitBreaker, { waits }: PartitionState, offset: number): boolean {
    return this.#state.ctx.now < retryAt && waits.isRescheduled(offset) && waits.wasTried(offset);
  }

  /** When the key's pause is over and it has a token. Infinity if that depends on a start. */
  opensAt(gate: KeyGate): number {
    const pausedUntil = this.#topic.health.openKeyBreaker(gate.key)?.pausedUntil ?? 0;
    return Math.max(pausedUntil, gate.throttle!.availableAt(gate.count("admitted") + 1, this.#state.ctx.now));
  }

  /** No breaker holds back a rerun, because an operator waits for its result, nor a task that ends without a start. */
  isExempt(partition: PartitionState, offset: number): boolean {
    const state = this.#state;
    if (offset < partition.fetching.keylessBelow) return true;
    if (partition.waits.cancelMarkers.has(offset)) return true;
    if (partition.requeued.dueRecords.size > 0 && partition.requeued.decisionAt(offset) !== undefined) return true;
    // An adopted task is one in doubt that the leader has given to this node. Without a check, it is parked or dropped
    // unless it may run again.
    if (this.#topic.hasCheck || partition.stateOf(offset) !== LocalTaskState.adopted) return false;
    return effectiveOnUnknown(state, partition, offset) !== "execute" || hasNoAttemptLeft(state, partition, offset);
  }

  /** A task that an operator has rescheduled is the key's next probe. */
  goesFirst(partition: PartitionState, offset: number): boolean {
    return this.isExempt(partition, offset) || partition.waits.isRescheduled(offset);
  }

  /** Whether the key runs one task at a time. Otherwise it is throttled. */
  isProbing({ key }: KeyGate): boolean {
    const { health } = this.#topic;
    return health.isInOutage(key) || health.openKeyBreaker(key)?.isProbing === true;
  }

  /** The key's next probe among its tasks in this partition. The first of them must be within reach of a commit. */
  chooseProbe(gate: KeyGate, partition: PartitionState): number {
    const keys = partition.keys!;
    const end = readAheadEnd(this.#state, partition);
    const offsets: number[] = [];
    for (let at = gate.queueIn(partition)!.first; at !== NO_OFFSET && at < end; at = keys.successor(at))
      offsets.push(at);
    return offsets[probeIndex(gate.countProbe(), offsets.length)]!;
  }

  /**
   * The oldest untried task of a throttled key, or the retry whose last start is oldest. `NO_OFFSET` if there is none.
   */
  findThrottled(gate: KeyGate, partition: PartitionState, isRetry: boolean): number {
    const keys = partition.keys!;
    const { first, queued, retries } = gate.queueIn(partition)!;
    const end = readAheadEnd(this.#state, partition);
    let found = NO_OFFSET;
    let left = isRetry ? retries : Math.min(1, queued - retries);
    for (let at = first; left > 0 && at < end; at = keys.successor(at)) {
      if (keys.isRetry(at) !== isRetry) continue;
      if (found === NO_OFFSET || keys.startedAt(at) < keys.startedAt(found)) found = at;
      left--;
    }
    return found;
  }

  /** Calls `admitOne` if the topic's breaker has a probe for a key that has failed. Only then does such a task pass. */
  offerOutageProbe(admitOne: () => void): void {
    const { ctx, partitions } = this.#state;
    if (!this.#topic.health.breaker.allowsFailedKey(ctx.now)) return;
    if (this.#outageProbe !== null) {
      const { partition, offset } = this.#outageProbe;
      // The last probe is still waiting for its start, unless its partition was lost or stopped.
      const isOwned = partitions.get(partition.partitionId) === partition && partition.stopped === "";
      if (isOwned && offset >= partition.committable && partition.keys?.isAdmitted(offset) === true) return;
    }
    this.#outageProbe = null;
    this.#isProbeOnOffer = true;
    admitOne();
    this.#isProbeOnOffer = false;
  }

  /** Call this for each admission of a key that is held back. */
  recordAdmission(partition: PartitionState, offset: number): void {
    if (this.#isProbeOnOffer) this.#outageProbe = { partition, offset };
  }

  /** A check begins, or a handler that follows none. Takes the key's token, and tells the breakers of the start. */
  began(gate: KeyGate, partition: PartitionState, offset: number): void {
    if (this.isExempt(partition, offset)) return;
    const { health } = this.#topic;
    gate.throttle!.take(1, this.#state.ctx.now);
    const breaker = health.openKeyBreaker(gate.key);
    breaker?.started(this.#overridesPause(breaker, partition, offset));
    if (health.isInOutage(gate.key)) health.breaker.failedKeyStarted(partition.partitionId, offset);
  }
}
