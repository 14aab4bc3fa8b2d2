/**
 * What a node knows about one key of a topic, over all its partitions. The key's tasks wait at this **gate** until its
 * order, its limits and its circuit breaker let them start. `key-gates.ts` opens and closes the gate.
 */
import { isLater, type PartitionId } from "../../../protocol/identity.ts";
import type { Limit } from "../../../protocol/settings.ts";
import { type KeyQueue, NO_OFFSET } from "../../partition/key-queues.ts";
import type { PartitionState } from "../../partition/partition-state.ts";
import { TokenBucket } from "../../slots/token-bucket.ts";
import { NINE_TO_ONE, RoundRobin, startCost } from "../round-robin.ts";
import { Backlog } from "./backlog.ts";

/** A key saves up its burst, and the tokens of this time: a node that is idle looks at its keys only so often. */
const SAVED_MS = 100;

export function newKeyBucket({ perSecond = Infinity, burst = 1 }: Limit): TokenBucket {
  return new TokenBucket(perSecond, burst + SAVED_MS * (perSecond / 1_000));
}

/** Where one of the key's tasks lies. */
export interface Place {
  readonly partition: PartitionState;
  readonly offset: number;
}

export class KeyGate {
  /** The hash of the record key. */
  readonly key: number;
  /**
   * The partitions in which the key has a `KeyQueue`: as a rule its own, and that one's co-partition in
   * `<topic>.later`.
   */
  readonly partitions: PartitionState[] = [];
  /** The tokens for `limits.perKey.perSecond` (R28). */
  readonly rate: TokenBucket;
  /**
   * How many of its handlers and checks run, also those that hang and those of partitions that have moved away (R28).
   */
  running = 0;
  /** No task passes, because a sample of the check goes first (R33). */
  isClosedForSample = false;
  /** Its tasks that wait in `<topic>.later` because of its limits or its circuit breaker (R28). */
  backlog: Backlog | null = null;
  /** The pace of a key that a circuit breaker holds back (R23e). Null for a healthy key. */
  throttle: TokenBucket | null = null;
  /** Since when untried tasks have passed its retries, none of which has started (`overtaking.ts`). */
  overtakenSince = Infinity;
  /** The admissions of urgent tasks, less nine for each start of another task. It remembers two turns at most. */
  #urgentLead = 0;
  #probes = 0;
  #roundRobin: RoundRobin<PartitionState> | null = null;
  readonly #wake: (gate: KeyGate) => void;

  constructor(key: number, rate: TokenBucket, wake: (gate: KeyGate) => void) {
    this.key = key;
    this.rate = rate;
    this.#wake = wake;
  }

  /** Whether a circuit breaker holds the key back: its own, or its topic's. */
  get isHeldBack(): boolean {
    return this.throttle !== null;
  }

  /** The next pass of the scheduler looks at this gate. */
  touch(): void {
    this.#wake(this);
  }

  /** Holds the key back at this pace, or with null lets it go. */
  setThrottle(throttle: TokenBucket | null): void {
    this.throttle = throttle;
    this.#probes = 0;
  }

  /** Returns the number of a new probe. The partitions alternate, and each of them needs all numbers. */
  countProbe(): number {
    return Math.floor(this.#probes++ / this.partitions.length);
  }

  countRunning(change: 1 | -1): void {
    this.running += change;
  }

  /** A sample counts as running while it waits too, so that no task takes its room. */
  closeForSample(): void {
    this.isClosedForSample = true;
    this.running++;
  }

  /** With an order, the key's next task waits for the sample's answer. Otherwise it needs only room beside it. */
  sampleStarted(isOrdered: boolean): void {
    this.isClosedForSample = isOrdered;
    this.touch();
  }

  sampleEnded(): void {
    this.isClosedForSample = false;
    this.running--;
    this.touch();
  }

  retryOvertaken(now: number): void {
    this.overtakenSince = Math.min(this.overtakenSince, now);
  }

  /** Whether a task that is not urgent must start before another one may lose its admission (`overtaking.ts`). */
  get owesOrdinaryStart(): boolean {
    return this.#urgentLead >= NINE_TO_ONE;
  }

  urgentAdmitted(): void {
    this.#urgentLead = Math.min(this.#urgentLead + 1, 2 * NINE_TO_ONE);
  }

  ordinaryStarted(): void {
    this.#urgentLead = Math.max(0, this.#urgentLead - NINE_TO_ONE);
  }

  retryStarted(): void {
    this.overtakenSince = Infinity;
  }

  /** Whether the key's queue in this partition waits for its older tasks in `<topic>.later` (R28). */
  isBehindBacklog({ partitionId, keys }: PartitionState, now: number): boolean {
    return this.backlog?.goesFirst(now) === true && keys?.isLimited === true && !isLater(partitionId);
  }

  openBacklog(): Backlog {
    return (this.backlog ??= new Backlog());
  }

  closeBacklog(): void {
    this.backlog = null;
  }

  /**
   * Returns the round-robin among the key's partitions. Only a key with several partitions, or one that is held back,
   * needs it. `slots`: those of its topic.
   */
  roundRobin(slots: number): RoundRobin<PartitionState> {
    return (this.#roundRobin ??= new RoundRobin((lane) => startCost(lane, slots)));
  }

  /** Forgets the partitions that are not among the node's `owned` ones, and those in which the key has nothing left. */
  prunePartitions(owned: ReadonlyMap<PartitionId, PartitionState>): void {
    for (let at = this.partitions.length - 1; at >= 0; at--) {
      const partition = this.partitions[at]!;
      if (owned.get(partition.partitionId) === partition && this.queueIn(partition) !== undefined) continue;
      this.partitions.splice(at, 1);
      this.#roundRobin?.remove(partition);
    }
  }

  queueIn(partition: PartitionState): Readonly<KeyQueue> | undefined {
    return partition.keys?.queue(this.key);
  }

  /** The urgent task that has waited longest at this gate in the partition, or `NO_OFFSET`. */
  firstUrgent(partition: PartitionState): number {
    if (partition.stopped !== "") return NO_OFFSET;
    return this.queueIn(partition)?.urgent?.values().next().value ?? NO_OFFSET;
  }

  /**
   * How many of the key's tasks wait at the gate ("queued"), have passed it and wait for a slot ("admitted"), or run
   * ("started"). Those of a stopped partition never go on, and are not counted.
   */
  count(standing: "queued" | "admitted" | "started"): number {
    let count = 0;
    for (const partition of this.partitions)
      if (partition.stopped === "") count += this.queueIn(partition)?.[standing] ?? 0;
    return count;
  }
}
