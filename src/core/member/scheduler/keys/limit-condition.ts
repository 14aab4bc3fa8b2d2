/**
 * The condition of a key's gate for `limits.perKey` (R28): a task passes when its key has room and a token.
 *
 * An admitted task counts against both at once, but takes its token only when it starts. Otherwise the tasks that have
 * waited for slots would all start together. With an order, only the rate is left to judge.
 *
 * Two more rules keep the start fair. An untried task waits for the older tasks of its key in the backlog. And keys
 * take turns (`rounds.ts`).
 *
 * A task is "admitted" when it has passed the gate and waits for a slot. "An order" is `order: "key"`, with which a key
 * runs one task at a time anyway. The backlog is the key's tasks that were moved to `<topic>.later` (`backlog.ts`).
 */
import { PositionMap } from "../../../collections/position-map.ts";
import { isLater, LATER_FROM, type PartitionId, partitionOf, coPartitionNumber } from "../../../protocol/identity.ts";
import type { Limit, TopicSettings } from "../../../protocol/settings.ts";
import { LocalTaskState } from "../../partition/task-life.ts";
import type { PartitionState } from "../../partition/partition-state.ts";
import type { SharedState } from "../../shared-state.ts";
import { FormerRuns } from "./former-runs.ts";
import type { KeyGate } from "./key-gate.ts";
import type { Rounds } from "./rounds.ts";

/**
 * Why a task waits. "unread": after a rebalance, the tasks that may still run on a former owner are not fetched yet.
 * "former-owner": such tasks use up the key's concurrency.
 */
export type LimitWait = "unread" | "former-owner" | "concurrency" | "rate" | "backlog" | "round";

export class LimitCondition {
  readonly limit: Limit;
  readonly #state: SharedState;
  readonly #topic: TopicSettings;
  /** Null with an order. */
  readonly #rounds: Rounds | null;
  #formerRuns = new Map<PartitionId, FormerRuns>();
  /** By co-partition: one partition of `<topic>.later`, and all that return through it. They can have the same keys. */
  #partners = new Map<number, FormerRuns[]>();
  /** The partitions whose tasks may still run on a former owner. */
  readonly #withFormerRuns = new Set<FormerRuns>();
  /** One entry for each handler and check. A check that became void can still run beside the next run of its task. */
  readonly #running = new PositionMap<KeyGate[]>();

  constructor(state: SharedState, topic: TopicSettings, limit: Limit, rounds: Rounds | null) {
    this.#state = state;
    this.#topic = topic;
    this.limit = limit;
    this.#rounds = rounds;
  }

  /** Whether `refresh` has anything to look at. */
  get isSettling(): boolean {
    return this.#withFormerRuns.size > 0;
  }

  /** How many tasks of one key can start in two commit intervals, in which `inARow` handlers end one after another. */
  startsAhead(inARow: number, ofTopic: Limit | null): number {
    const { settings } = this.#state.ctx;
    const { concurrency, order } = this.#topic;
    const topicSlots = Math.min(ofTopic?.concurrency ?? Infinity, concurrency, settings.concurrency);
    const slots = Math.min(this.limit.concurrency ?? Infinity, topicSlots, order === undefined ? Infinity : 1);
    const perSecond = Math.min(this.limit.perSecond ?? Infinity, ofTopic?.perSecond ?? Infinity);
    const byRate = Math.floor((2 * settings.commitIntervalMs * perSecond) / 1_000);
    // `inARow` is rounded down, and the handlers that run may be nearly over.
    const rounds = inARow === 0 || this.limit.concurrency === undefined ? inARow : inARow + 1;
    return Math.min(rounds * slots, byRate, settings.uncommittedSpanMax);
  }

  /** Call this with all partitions that the node owns of the topic, after each assignment. */
  assigned(partitions: readonly PartitionState[]): void {
    const all = partitions.map((partition) => {
      const known = this.#formerRuns.get(partition.partitionId);
      if (known?.partition === partition) return known;
      return new FormerRuns(this.#state, partition, () => this.#partnersOf(partition));
    });
    this.#formerRuns = new Map(all.map((former) => [former.partition.partitionId, former]));
    this.#partners = Map.groupBy(all, ({ partition }) => this.#coPartitionNumber(partition.partitionId));
  }

  /** Includes the partition itself. */
  #partnersOf({ partitionId }: PartitionState): readonly FormerRuns[] {
    return this.#partners.get(this.#coPartitionNumber(partitionId))!;
  }

  /** Call this for each partition whose keys have changed, before `refresh`. */
  changed(partition: PartitionState): void {
    if (this.#topic.order !== undefined || this.limit.concurrency === undefined) return;
    this.#withFormerRuns.add(this.#formerRuns.get(partition.partitionId)!);
  }

  /** Returns whether a gate may have opened without a change of its key. */
  refresh(): boolean {
    let mayHaveOpened = false;
    for (const former of this.#withFormerRuns) {
      const { partition } = former;
      const isOwned = this.#state.partitions.get(partition.partitionId) === partition;
      if (isOwned && former.poll()) mayHaveOpened = true;
      if (!isOwned || former.areOver) this.#withFormerRuns.delete(former);
    }
    return mayHaveOpened;
  }

  whyWaits(
    gate: KeyGate,
    partition: PartitionState,
    offset: number,
    admitted: number = gate.count("admitted"),
  ): LimitWait | null {
    const { now } = this.#state.ctx;
    const lacksToken = gate.rate.available(now) <= admitted;
    if (this.#topic.order !== undefined) return lacksToken ? "rate" : null;
    if (this.limit.concurrency !== undefined) {
      let former = 0;
      for (const partner of this.#partnersOf(partition)) {
        if (!partner.isKnown) return "unread";
        former += partner.countFor(gate.key);
      }
      if (former + gate.running + admitted >= this.limit.concurrency)
        return former > 0 ? "former-owner" : "concurrency";
    }
    if (lacksToken) return "rate";
    // Backlogs and rounds hold back only untried tasks, not retries, tasks in doubt or urgent tasks.
    if (partition.stateOf(offset) !== LocalTaskState.granted || partition.waits.wasTried(offset)) return null;
    if (partition.waits.isUrgent(offset)) return null;
    if (gate.isBehindBacklog(partition, now)) return "backlog";
    return this.#rounds!.holdsBack(gate.key, partition, offset) ? "round" : null;
  }

  /** When the key's rate allows one more admission. Infinity if that depends on a start. */
  opensAt(gate: KeyGate): number {
    return gate.rate.availableAt(gate.count("admitted") + 1, this.#state.ctx.now);
  }

  /** A handler or a check begins. */
  began(gate: KeyGate, partitionId: PartitionId, offset: number): void {
    gate.countRunning(1);
    this.#running.set(partitionId, offset, this.#running.get(partitionId, offset)?.concat(gate) ?? [gate]);
  }

  /** A handler or a check has ended. Its partition may have moved away. */
  ended(partitionId: PartitionId, offset: number): void {
    const gates = this.#running.get(partitionId, offset);
    if (gates === undefined) return;
    const gate = gates.shift()!;
    if (gates.length === 0) this.#running.delete(partitionId, offset);
    gate.countRunning(-1);
    gate.touch();
  }

  /** Which partition of `<topic>.later` the tasks of this partition return through, or which one it is itself. */
  #coPartitionNumber(partitionId: PartitionId): number {
    const partitionNumber = partitionOf(partitionId);
    return isLater(partitionId)
      ? partitionNumber - LATER_FROM
      : coPartitionNumber(partitionNumber, this.#topic.laterPartitions);
  }
}
