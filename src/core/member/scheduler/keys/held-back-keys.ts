/**
 * The keys of one topic that a circuit breaker holds back (R23e), and the order in which they probe in an outage.
 *
 * Partitions take turns, and then their keys. Say that partition 0 has 500 such keys, and partition 1 has one. If only
 * the keys took turns, partition 1 would stand still for 500 probes.
 *
 * Invariant: a key is in `keys` exactly while its gate has a throttle and waits for a turn to probe.
 */
import type { PartitionState } from "../../partition/partition-state.ts";
import type { TopicSlots } from "../../slots/slots.ts";
import { RoundRobin } from "../round-robin.ts";
import { type KeyGate, newKeyBucket } from "./key-gate.ts";

/** A `RoundRobin` has several lanes, and turns need only one. */
const LANE = "untried";

export class HeldBackKeys {
  readonly #topic: TopicSlots;
  readonly keys = new Set<number>();
  readonly #gateTurns = new RoundRobin<KeyGate>(() => 1);
  readonly #partitionTurns = new RoundRobin<PartitionState>(() => 1);

  constructor(topic: TopicSlots) {
    this.#topic = topic;
  }

  /** Holds back or lets go each of these gates, as the topic's health says. Returns the keys that it has added. */
  update(gates: Iterable<KeyGate>): ReadonlySet<number> {
    const added = new Set<number>();
    for (const gate of gates) {
      const isHeldBack = this.#topic.health.holdsBack(gate.key);
      if (isHeldBack === gate.isHeldBack) continue;
      gate.setThrottle(isHeldBack ? newKeyBucket({ perSecond: this.#topic.slotsMax }) : null);
      this.#gateTurns.setWaiting(gate, LANE, isHeldBack);
      if (isHeldBack) {
        added.add(gate.key);
        this.keys.add(gate.key);
      } else this.keys.delete(gate.key);
    }
    return added;
  }

  /** Returns the gate that makes the outage's next probe, or null if none has a task that could start. */
  takeProbeTurn(hasTask: (gate: KeyGate, partition: PartitionState) => boolean): KeyGate | null {
    const canProbe = (gate: KeyGate, partition: PartitionState): boolean =>
      this.#topic.health.isInOutage(gate.key) && gate.partitions.includes(partition) && hasTask(gate, partition);
    const gates = this.#gateTurns.waitingIn(LANE).map(({ partition: gate }) => gate);
    const ready = new Set(gates.flatMap((gate) => gate.partitions.filter((partition) => canProbe(gate, partition))));
    for (const partition of ready) this.#partitionTurns.setWaiting(partition, LANE, true);
    const partition = this.#partitionTurns.next(() => true)?.partition;
    if (partition === undefined) return null;
    const gate = gates.find((each) => canProbe(each, partition))!;
    this.#partitionTurns.charge(partition, LANE, 1);
    this.#gateTurns.charge(gate, LANE, 1);
    for (const each of ready) this.#partitionTurns.remove(each); // each keeps its turn
    return gate;
  }
}
