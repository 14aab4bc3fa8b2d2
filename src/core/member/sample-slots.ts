/**
 * Finds a slot for each topic's due sample (R33). A sample is a call of the check about a task that has succeeded, by
 * which `node/samples` tests that check. It reaches the same service as any check, so it obeys the same limits: those of
 * the node, the topic, the cell and its key.
 *
 * Its task is final, so it has no lane. Instead it goes before all lanes, and closes its key's gate. That matters with
 * an order: a check that compares an account's last payment must be asked before the key's next task runs.
 *
 * Invariant: a topic has at most one sample, which waits or runs.
 */
import { assert } from "../assert.ts";
import type { PartitionId } from "../protocol/identity.ts";
import type { KeyGate } from "./scheduler/keys/key-gate.ts";
import type { TopicSlots } from "./slots/slots.ts";
import type { MemberState } from "./state/state.ts";

interface Sample {
  readonly partitionId: PartitionId;
  /** Null if the task has no key, or its topic neither an order nor limits per key. */
  readonly gate: KeyGate | null;
}

export class SampleSlots {
  readonly #state: MemberState;
  readonly #waiting = new Map<TopicSlots, Sample>();
  readonly #running = new Map<TopicSlots, Sample>();

  constructor(state: MemberState) {
    this.#state = state;
  }

  /** `key` is the hash of the task's key. */
  add(partitionId: PartitionId, key: number): void {
    const topic = this.#state.slots.of(partitionId);
    assert(!this.#waiting.has(topic) && !this.#running.has(topic), "a topic has one sample at a time");
    this.#waiting.set(topic, { partitionId, gate: this.#state.scheduler.keyGates(partitionId).closeForSample(key) });
  }

  /** Call this in each pass, before the scheduler offers the free slots. */
  start(): void {
    if (this.#waiting.size === 0 || !this.#state.mayStart()) return;
    const { ctx, slots, scheduler } = this.#state;
    for (const [topic, sample] of this.#waiting) {
      const { partitionId, gate } = sample;
      // In a service's pause it is the next probe, because the only other one may be behind its gate.
      topic.setAwaitsSample(!slots.paused.has(partitionId) && topic.backoff.allows(ctx.now) > 0);
      if (!topic.awaitsSample || !this.#hasRoom(topic)) continue;
      if (gate !== null && !scheduler.keyGates(partitionId).startSample(gate)) continue;
      this.#waiting.delete(topic);
      this.#running.set(topic, sample);
      topic.setAwaitsSample(false);
      topic.share?.started(1);
      topic.backoff.started();
      slots.countChecks(partitionId, 1);
      ctx.emit({ type: "sample", partitionId });
    }
  }

  /** A circuit breaker does not hold a sample back: the tasks that fail may be waiting for its answer. */
  #hasRoom(topic: TopicSlots): boolean {
    const { slots, poisonGuard } = this.#state;
    const ofTopic = Math.min(topic.limit - topic.used, topic.share?.tokens ?? Infinity);
    return Math.min(ofTopic, slots.freeFor(topic, poisonGuard.slotsKept), slots.roomIn(topic, "checks")) > 0;
  }

  end(partitionId: PartitionId): void {
    const topic = this.#state.slots.of(partitionId);
    this.#running.get(topic)!.gate?.sampleEnded();
    this.#running.delete(topic);
    this.#state.slots.countChecks(partitionId, -1);
  }
}
