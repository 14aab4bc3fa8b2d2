/**
 * Finds the entries of one topic that have the same task hash. An equal hash proves nothing: full ids are compared
 * before any task is dropped. Slots are never deleted: a lookup skips a slot if its entry is gone.
 */
import { topicIndexOf, type PartitionId } from "../../protocol/identity.ts";
import type { GrantTable } from "../../replica/grant-table.ts";
import type { PartitionTable } from "../../replica/partition-table.ts";

const SLOTS_MIN = 4_096;
const LOAD_MAX = 0.6;

export interface EntryRef {
  readonly partitionId: PartitionId;
  readonly offset: number;
}

export class HashIndex {
  readonly #table: GrantTable;
  readonly #partitionIds: PartitionId[] = [];
  readonly #partitionIndex = new Map<PartitionId, number>();
  #mask = SLOTS_MIN - 1;
  #used = 0;
  /** Two words per slot: the low half of the hash, and the low 32 bits of the offset. */
  #words = new Uint32Array(2 * SLOTS_MIN);
  /** Per slot: 1 + the index of the partition in `#partitionIds`, or 0 if the slot is empty. */
  #partition = new Uint32Array(SLOTS_MIN);

  constructor(table: GrantTable) {
    this.#table = table;
  }

  add(partitionId: PartitionId, offset: number, hi: number, lo: number): void {
    if (this.#used >= (this.#mask + 1) * LOAD_MAX) this.rebuild();
    let slot = mix(hi, lo) & this.#mask;
    while (this.#partition[slot] !== 0) slot = (slot + 1) & this.#mask;
    this.#partition[slot] = 1 + this.#indexOf(partitionId);
    this.#words[2 * slot] = lo;
    this.#words[2 * slot + 1] = offset >>> 0;
    this.#used++;
  }

  hasOther(hi: number, lo: number, partitionId: PartitionId, offset: number): boolean {
    for (let slot = mix(hi, lo) & this.#mask; this.#partition[slot] !== 0; slot = (slot + 1) & this.#mask) {
      if (this.#words[2 * slot] !== lo) continue;
      const other = this.#partitionIds[this.#partition[slot]! - 1]!;
      if (this.#words[2 * slot + 1] === offset >>> 0 && other === partitionId) continue;
      const at = this.#resolve(other, this.#words[2 * slot + 1]!, hi, lo);
      if (at >= 0 && isOther(other, at, partitionId, offset)) return true;
    }
    return false;
  }

  /**
   * Thousands of records may have one task id. So this yields one entry at a time, and the caller can stop early.
   * An entry can come twice. The caller may change the table meanwhile, even if that rebuilds the index.
   */
  *others(hi: number, lo: number, partitionId: PartitionId, offset: number): Generator<EntryRef> {
    const [words, partition, mask] = [this.#words, this.#partition, this.#mask];
    for (let slot = mix(hi, lo) & mask; partition[slot] !== 0; slot = (slot + 1) & mask) {
      if (words[2 * slot] !== lo) continue;
      const other = this.#partitionIds[partition[slot]! - 1]!;
      const at = this.#resolve(other, words[2 * slot + 1]!, hi, lo);
      if (at >= 0 && isOther(other, at, partitionId, offset)) yield { partitionId: other, offset: at };
    }
  }

  rebuild(): void {
    const entries = this.#table.entries;
    let slots = SLOTS_MIN;
    while (slots * LOAD_MAX < 2 * entries + 1) slots *= 2;
    this.#mask = slots - 1;
    this.#used = 0;
    this.#words = new Uint32Array(2 * slots);
    this.#partition = new Uint32Array(slots);
    for (const [partitionId, partition] of this.#table.partitions) this.#addPartition(partitionId, partition);
  }

  #addPartition(partitionId: PartitionId, partition: PartitionTable): void {
    for (let offset = partition.watermark; offset < partition.top; offset++) {
      if (!partition.has(offset)) continue;
      const slot = partition.slot(offset);
      if (partition.hasId(offset))
        this.add(partitionId, offset, partition.hashes[2 * slot]!, partition.hashes[2 * slot + 1]!);
    }
  }

  /** `low`: the low 32 bits of the offset. Returns -1 if the entry is gone. */
  #resolve(partitionId: PartitionId, low: number, hi: number, lo: number): number {
    const partition = this.#table.partitions.get(partitionId);
    if (partition === undefined) return -1;
    const distance = (low - (partition.watermark >>> 0)) >>> 0;
    const offset = partition.watermark + distance;
    if (!partition.has(offset)) return -1;
    const at = partition.slot(offset);
    return partition.hashes[2 * at] === hi && partition.hashes[2 * at + 1] === lo ? offset : -1;
  }

  #indexOf(partitionId: PartitionId): number {
    const known = this.#partitionIndex.get(partitionId);
    if (known !== undefined) return known;
    const index = this.#partitionIds.push(partitionId) - 1;
    this.#partitionIndex.set(partitionId, index);
    return index;
  }
}

function isOther(
  otherPartitionId: PartitionId,
  otherOffset: number,
  partitionId: PartitionId,
  offset: number,
): boolean {
  if (otherPartitionId === partitionId) return otherOffset !== offset;
  return topicIndexOf(otherPartitionId) === topicIndexOf(partitionId);
}

function mix(hi: number, lo: number): number {
  return Math.imul(hi ^ (lo >>> 15), 0x9e3779b1) ^ lo;
}
