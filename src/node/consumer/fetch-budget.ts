/**
 * Limits the memory of the fetched records on this node, by pausing and resuming partitions for `Consumption`. A
 * partition may fetch while all partitions together use less than half of the limit. Beyond that, it may still fill its
 * even share of the other half, so that no partition can block another.
 *
 * The records of a topic that an operator has paused stay in memory for long. So the other topics divide the memory
 * that these records leave, in the same way.
 */
import type { PartitionId } from "../../core/protocol/identity.ts";

interface Partition {
  bytes: number;
  paused: boolean; // true if the core paused the partition
  isIdle: boolean; // true if an operator has paused the topic
}

export interface FetchControl {
  pause(partitionId: PartitionId): void;
  resume(partitionId: PartitionId): void;
  /** Called when a partition is held back because of its memory, and when that ends. */
  onFull?(partitionId: PartitionId, isFull: boolean): void;
  /** True if other tasks wait for the next records of this partition (R15e). */
  mustFetch(partitionId: PartitionId): boolean;
  /** True if an operator has paused the topic. */
  isIdle(partitionId: PartitionId): boolean;
}

export class FetchBudget {
  readonly #bytesMax: number;
  readonly #fetching: FetchControl;
  readonly #partitions = new Map<PartitionId, Partition>();
  /** The partitions that are paused because of their memory. The core may have paused them too. */
  readonly #heldBack = new Set<PartitionId>();
  #bytes = 0;
  /** The bytes and the number of the partitions whose topics an operator has paused. */
  #idleBytes = 0;
  #idleCount = 0;

  constructor(bytesMax: number, fetching: FetchControl) {
    this.#bytesMax = bytesMax;
    this.#fetching = fetching;
  }

  /** The bytes of the records in memory, and how many partitions are paused because of the memory limit. */
  get usage(): { readonly bytes: number; readonly heldBack: number } {
    return { bytes: this.#bytes, heldBack: this.#heldBack.size };
  }

  /** Starts afresh with the partitions of a new assignment. */
  begin(partitions: readonly { readonly partitionId: PartitionId; readonly paused: boolean }[]): void {
    this.#partitions.clear();
    this.#heldBack.clear();
    this.#bytes = 0;
    for (const { partitionId, paused } of partitions)
      this.#partitions.set(partitionId, { bytes: 0, paused, isIdle: false });
    this.refreshPausedTopics();
  }

  /** Call this when a topic was paused or resumed. */
  refreshPausedTopics(): void {
    this.#idleBytes = 0;
    this.#idleCount = 0;
    for (const [partitionId, partition] of this.#partitions) {
      partition.isIdle = this.#fetching.isIdle(partitionId);
      if (!partition.isIdle) continue;
      this.#idleBytes += partition.bytes;
      this.#idleCount++;
    }
    this.recheck();
  }

  /** The core wants no more records of this partition until `resume`, whatever the memory allows. */
  pause(partitionId: PartitionId): void {
    const partition = this.#partitions.get(partitionId);
    if (partition === undefined || partition.paused) return;
    partition.paused = true;
    if (!this.#heldBack.has(partitionId)) this.#fetching.pause(partitionId);
  }

  resume(partitionId: PartitionId): void {
    const partition = this.#partitions.get(partitionId);
    if (partition === undefined || !partition.paused) return;
    partition.paused = false;
    if (!this.#heldBack.has(partitionId)) this.#fetching.resume(partitionId);
  }

  setBytes(partitionId: PartitionId, bytes: number): void {
    const partition = this.#partitions.get(partitionId);
    if (partition === undefined) return;
    const isMore = bytes > partition.bytes;
    this.#bytes += bytes - partition.bytes;
    if (partition.isIdle) this.#idleBytes += bytes - partition.bytes;
    partition.bytes = bytes;
    if (isMore) this.#holdBack(partitionId, partition);
    else this.recheck();
  }

  /**
   * How many bytes the next fetch of this partition may add. It is at least half of the partition's even share, because
   * a compressed batch is read again for each part that is taken from it.
   */
  roomOf(partitionId: PartitionId | null): number {
    const partition = partitionId === null ? undefined : this.#partitions.get(partitionId);
    if (partition === undefined) return 0;
    return Math.max(this.#freeBytes(partition), this.#bytesMax / 4 / this.#partitions.size);
  }

  /** Resumes the held-back partitions that may fetch again. */
  recheck(): void {
    for (const waiting of this.#heldBack) this.#resumeIfAllowed(waiting);
  }

  #holdBack(partitionId: PartitionId, partition: Partition): void {
    if (this.#heldBack.has(partitionId) || this.#mayFetch(partitionId, partition)) return;
    this.#heldBack.add(partitionId);
    this.#fetching.onFull?.(partitionId, true);
    if (!partition.paused) this.#fetching.pause(partitionId);
  }

  #resumeIfAllowed(partitionId: PartitionId): void {
    const partition = this.#partitions.get(partitionId)!;
    if (!this.#mayFetch(partitionId, partition)) return;
    this.#heldBack.delete(partitionId);
    this.#fetching.onFull?.(partitionId, false);
    if (!partition.paused) this.#fetching.resume(partitionId);
  }

  #mayFetch(partitionId: PartitionId, partition: Partition): boolean {
    return this.#freeBytes(partition) > 0 || this.#fetching.mustFetch(partitionId);
  }

  #freeBytes({ bytes, isIdle }: Partition): number {
    const { size } = this.#partitions;
    const half = this.#bytesMax / 2;
    const free = Math.max(half / size - bytes, half - this.#bytes);
    if (isIdle) return free;
    const halfLeft = half - this.#idleBytes / 2;
    return Math.max(free, halfLeft / (size - this.#idleCount) - bytes, halfLeft - (this.#bytes - this.#idleBytes));
  }
}
