/**
 * Limits the memory of the records that wait on this node. All partitions share one half of the memory. The other half
 * is split evenly, so that no partition can block another.
 */
import type { PartitionId } from "../../core/protocol/identity.ts";

interface Partition {
  bytes: number;
  paused: boolean; // true if the core paused the partition
}

export interface Fetching {
  pause(partitionId: PartitionId): void;
  resume(partitionId: PartitionId): void;
  /** True if other tasks wait for the next records of this partition (R15e). */
  mustFetch(partitionId: PartitionId): boolean;
}

export class FetchBudget {
  readonly #bytesMax: number;
  readonly #fetching: Fetching;
  readonly #partitions = new Map<PartitionId, Partition>();
  readonly #heldBack = new Set<PartitionId>();
  #bytes = 0;

  constructor(bytesMax: number, fetching: Fetching) {
    this.#bytesMax = bytesMax;
    this.#fetching = fetching;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get heldBack(): number {
    return this.#heldBack.size;
  }

  begin(partitions: readonly { readonly partitionId: PartitionId; readonly paused: boolean }[]): void {
    this.#partitions.clear();
    this.#heldBack.clear();
    this.#bytes = 0;
    for (const { partitionId, paused } of partitions) this.#partitions.set(partitionId, { bytes: 0, paused });
  }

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
    partition.bytes = bytes;
    if (isMore) this.#holdBack(partitionId, partition);
    else this.recheck();
  }

  recheck(): void {
    for (const waiting of this.#heldBack) this.#letGo(waiting);
  }

  #holdBack(partitionId: PartitionId, partition: Partition): void {
    if (this.#heldBack.has(partitionId) || this.#mayFetch(partitionId, partition)) return;
    this.#heldBack.add(partitionId);
    if (!partition.paused) this.#fetching.pause(partitionId);
  }

  #letGo(partitionId: PartitionId): void {
    const partition = this.#partitions.get(partitionId)!;
    if (!this.#mayFetch(partitionId, partition)) return;
    this.#heldBack.delete(partitionId);
    if (!partition.paused) this.#fetching.resume(partitionId);
  }

  #mayFetch(partitionId: PartitionId, { bytes }: Partition): boolean {
    const half = this.#bytesMax / 2;
    return bytes < half / this.#partitions.size || this.#bytes < half || this.#fetching.mustFetch(partitionId);
  }
}
