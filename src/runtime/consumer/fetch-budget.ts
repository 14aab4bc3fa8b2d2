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
  pause(pid: PartitionId): void;
  resume(pid: PartitionId): void;
  /** True if other tasks wait for the next records of this partition (R15e). */
  mustFetch(pid: PartitionId): boolean;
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

  begin(partitions: readonly { readonly pid: PartitionId; readonly paused: boolean }[]): void {
    this.#partitions.clear();
    this.#heldBack.clear();
    this.#bytes = 0;
    for (const { pid, paused } of partitions) this.#partitions.set(pid, { bytes: 0, paused });
  }

  pause(pid: PartitionId): void {
    const partition = this.#partitions.get(pid);
    if (partition === undefined || partition.paused) return;
    partition.paused = true;
    if (!this.#heldBack.has(pid)) this.#fetching.pause(pid);
  }

  resume(pid: PartitionId): void {
    const partition = this.#partitions.get(pid);
    if (partition === undefined || !partition.paused) return;
    partition.paused = false;
    if (!this.#heldBack.has(pid)) this.#fetching.resume(pid);
  }

  keeps(pid: PartitionId, bytes: number): void {
    const partition = this.#partitions.get(pid);
    if (partition === undefined) return;
    const isMore = bytes > partition.bytes;
    this.#bytes += bytes - partition.bytes;
    partition.bytes = bytes;
    if (isMore) this.#holdBack(pid, partition);
    else this.lookAgain();
  }

  lookAgain(): void {
    for (const waiting of this.#heldBack) this.#letGo(waiting);
  }

  #holdBack(pid: PartitionId, partition: Partition): void {
    if (this.#heldBack.has(pid) || this.#mayFetch(pid, partition)) return;
    this.#heldBack.add(pid);
    if (!partition.paused) this.#fetching.pause(pid);
  }

  #letGo(pid: PartitionId): void {
    const partition = this.#partitions.get(pid)!;
    if (!this.#mayFetch(pid, partition)) return;
    this.#heldBack.delete(pid);
    if (!partition.paused) this.#fetching.resume(pid);
  }

  #mayFetch(pid: PartitionId, { bytes }: Partition): boolean {
    const half = this.#bytesMax / 2;
    return bytes < half / this.#partitions.size || this.#bytes < half || this.#fetching.mustFetch(pid);
  }
}
