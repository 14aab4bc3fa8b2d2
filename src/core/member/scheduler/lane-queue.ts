/**
 * One lane (untried, retries, checks or urgent) of a topic's ready queue: which partitions supply its next tasks.
 *
 * A task needs a grant and a commit before it starts, so the choice must be made in advance, and must then stay. But an
 * object for each task would cost too much. Each partition keeps its own tasks in order, so the queue only holds
 * batches: "the next five of partition 2, then three of partition 0". If partition 2 has the offsets 10 to 19 in this
 * lane, that means 10 to 14. If 11 turns out to be a duplicate, 15 moves up, and the queue does not change.
 *
 * The topic's round-robin says in which order partitions fill the queue. Only a start moves a partition to the back
 * there, so one whose batch is trimmed away is the first to get it again.
 *
 * Invariants: no partition has more tasks queued than waiting, and `promised` and `length` are at most `waiting`.
 * Only `ReadyQueue` and `look-ahead.ts` change a lane queue.
 */
import { assert } from "../../assert.ts";
import type { Lane } from "../partition/lanes.ts";
import type { PartitionState } from "../partition/partition-state.ts";
import type { RoundRobin } from "./round-robin.ts";

/** At most so many partitions divide the queue among them. More would make claims and commits longer. */
const PARTITIONS_AT_ONCE = 8;

/** What one partition has in this lane. */
interface Source {
  readonly partition: PartitionState;
  waiting: number;
  queued: number;
}

interface Batch {
  readonly source: Source;
  count: number;
}

export class LaneQueue {
  readonly lane: Lane;
  readonly batches: Batch[] = [];
  /** How many tasks are queued. */
  length = 0;
  /** How many tasks could be queued, including those that are. */
  waiting = 0;
  /** How many tasks at the front were promised a slot at the last offer, and lacked their grant or their commit. */
  promised = 0;
  /**
   * How many tasks at the front are claimed. Only untried tasks are claimed through their queue. To claim a task is to
   * ask the leader for its grant.
   */
  claimed = 0;
  readonly #sources = new WeakMap<PartitionState, Source>();
  readonly #roundRobin: RoundRobin<PartitionState>;
  readonly #active: Set<PartitionState>;

  /** A partition with queued tasks is added to `active`, so that the next commit includes it. */
  constructor(lane: Lane, roundRobin: RoundRobin<PartitionState>, active: Set<PartitionState>) {
    this.lane = lane;
    this.#roundRobin = roundRobin;
    this.#active = active;
  }

  /** Whether the partition has tasks in the queue. */
  has(partition: PartitionState): boolean {
    return this.length > 0 && (this.#sources.get(partition)?.queued ?? 0) > 0;
  }

  setPromised(count: number): void {
    this.promised = Math.min(count, this.waiting);
  }

  setClaimed(count: number): void {
    this.claimed = Math.min(count, this.length);
  }

  /** If the partition now has fewer tasks than are queued, its last batches shrink. */
  setWaiting(partition: PartitionState, waiting: number): void {
    if (waiting === 0 && this.waiting === 0) return;
    let source = this.#sources.get(partition);
    if (source === undefined) this.#sources.set(partition, (source = { partition, waiting: 0, queued: 0 }));
    if (source.waiting === waiting) return;
    this.#changeWaiting(source, waiting - source.waiting);
    this.setPromised(this.promised);
    for (let at = this.batches.length - 1; source.queued > waiting; at--)
      if (this.batches[at]!.source === source) this.#shorten(at, source.queued - waiting);
  }

  /**
   * Makes the queue this long, if enough tasks wait. Partitions get equal parts, so one that is stuck cannot fill it.
   */
  fill(length: number): void {
    if (this.length >= Math.min(length, this.waiting)) return;
    const contenders = this.#roundRobin.waitingIn(this.lane);
    let sharing = 0;
    for (let at = 0; at < contenders.length && sharing < PARTITIONS_AT_ONCE; at++) {
      const { waiting, queued } = this.#sources.get(contenders[at]!.partition)!;
      if (waiting > queued) sharing++;
    }
    this.#fillWithParts(length, Math.ceil(length / sharing));
    // Some partitions had fewer tasks than their part.
    this.#fillWithParts(length, Infinity);
    assert(this.length === Math.min(length, this.waiting), "the round-robin knows each partition that waits");
  }

  trim(length: number): void {
    while (this.length > length) this.#shorten(this.batches.length - 1, this.length - length);
  }

  /** The partition cannot use its batches. It loses them, and goes to the back of the round-robin. */
  sendBack(partition: PartitionState): void {
    if (!this.has(partition)) return;
    this.#roundRobin.charge(partition, this.lane, 0);
    for (let at = this.batches.length - 1; at >= 0; at--)
      if (this.batches[at]!.source.partition === partition) this.#shorten(at, Infinity);
  }

  /** `count` tasks of the batch at this index have started. A batch that is used up leaves `batches`. */
  started(at: number, count: number): void {
    const { source, count: queued } = this.batches[at]!;
    assert(count <= queued, "only queued tasks start");
    this.#changeWaiting(source, -count);
    this.#roundRobin.charge(source.partition, this.lane, count);
    this.#shorten(at, count);
    this.claimed = Math.max(0, this.claimed - count);
  }

  /** How many of the first `count` tasks each partition has. */
  front(count: number): Map<PartitionState, number> {
    const counts = new Map<PartitionState, number>();
    for (let at = 0, left = count; at < this.batches.length && left > 0; at++) {
      const batch = this.batches[at]!;
      counts.set(batch.source.partition, (counts.get(batch.source.partition) ?? 0) + Math.min(left, batch.count));
      left -= batch.count;
    }
    return counts;
  }

  /** Tops each partition up to `part` queued tasks, in the order of the round-robin, until the queue has its length. */
  #fillWithParts(length: number, part: number): void {
    const contenders = this.#roundRobin.waitingIn(this.lane);
    for (let at = 0; at < contenders.length && this.length < length; at++) {
      const source = this.#sources.get(contenders[at]!.partition)!;
      const count = Math.min(length - this.length, Math.min(part, source.waiting) - source.queued);
      if (count <= 0) continue;
      this.batches.push({ source, count });
      source.queued += count;
      this.length += count;
      this.#active.add(source.partition);
    }
  }

  #changeWaiting(source: Source, change: number): void {
    const hasWaited = source.waiting > 0;
    source.waiting += change;
    this.waiting += change;
    if (!hasWaited || source.waiting === 0) this.#roundRobin.setWaiting(source.partition, this.lane, !hasWaited);
  }

  #shorten(at: number, most: number): void {
    const batch = this.batches[at]!;
    const count = Math.min(most, batch.count);
    batch.count -= count;
    batch.source.queued -= count;
    this.length -= count;
    if (batch.count === 0) this.batches.splice(at, 1);
    // The scheduler looks at the partition again in its next pass.
    batch.source.partition.touch();
  }

  /** Only tests and the simulation call this. */
  checkInvariants(): void {
    const sources = this.#roundRobin.waitingIn(this.lane).map(({ partition }) => this.#sources.get(partition)!);
    const sum = (counts: readonly number[]): number => counts.reduce((total, count) => total + count, 0);
    assert(this.waiting === sum(sources.map(({ waiting }) => waiting)), "`waiting` is the sum over the round-robin");
    assert(this.length === sum(this.batches.map(({ count }) => count)), "`length` is the sum of the batches");
    assert(this.promised >= 0 && this.promised <= this.waiting, "slots are promised only to tasks that wait");
    for (const { source, count } of this.batches)
      assert(count > 0 && sources.includes(source), "each batch has tasks of a partition that waits");
    for (const source of sources) {
      const batches = this.batches.filter((batch) => batch.source === source);
      assert(source.queued === sum(batches.map(({ count }) => count)), "`queued` is the sum of a partition's batches");
      assert(source.queued <= source.waiting, "no partition has more tasks queued than waiting");
    }
  }
}
