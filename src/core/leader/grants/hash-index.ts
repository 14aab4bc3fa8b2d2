/**
 * The leader's index over the grant table by the hash of the task id. It finds the other uncommitted records of a topic
 * that may be the same task. An equal hash proves nothing: full ids are compared before any task counts as done.
 *
 * It is a hash table with chains, packed into one `Int32Array`. A link is one element of a chain, and points to an
 * entry by partition and offset. Links are never deleted: a lookup skips a link if its entry is gone. When the links
 * are used up, the index is built again from the table. The halves of a hash may be signed.
 */
import { topicIndexOf, type PartitionId, type RecordPosition } from "../../protocol/identity.ts";
import type { GrantTable } from "../../replica/grant-table.ts";
import type { OffsetRange } from "../../protocol/offsets.ts";
import type { PartitionTable } from "../../replica/partition-table.ts";

const LINKS_MIN = 4_096;
const LINKS_PER_ENTRY = 3;
/**
 * The words of a link: where the next one is, or 0; the low half of the hash; the offset's low 32 bits; the partition.
 */
const NEXT = 0;
const LO = 1;
const OFFSET = 2;
const PARTITION = 3;
const LINK_WORDS = 4;
/**
 * The words of a bucket: `NEXT`, as in a link; where its last link is; and `TAGS`, in which each hash of the chain sets
 * one of 32 bits. So most lookups of a new hash need not follow the chain.
 */
const LAST = 1;
const TAGS = 2;
const BUCKET_WORDS = 3;
const LINKS_PER_BUCKET = 2;

export class HashIndex {
  readonly #table: GrantTable;
  #mask = 0;
  /** The buckets, and then the links up to `#end`. */
  #words = new Int32Array(BUCKET_WORDS);
  #end = BUCKET_WORDS;

  constructor(table: GrantTable) {
    this.#table = table;
  }

  /** Call this when the table has these entries. */
  add(partitionId: PartitionId, { offset, count }: OffsetRange): void {
    if (this.#end + LINK_WORDS * count > this.#words.length) this.rebuild();
    else this.#link(partitionId, this.#table.partition(partitionId), offset, offset + count);
  }

  /** Whether the topic has an entry with this hash at another position than the given one. */
  hasOther(hi: number, lo: number, partitionId: PartitionId, offset: number): boolean {
    const words = this.#words;
    const bucket = this.#bucketOf(hi, lo);
    if ((words[bucket + TAGS]! & tagOf(lo)) === 0) return false;
    for (let link = words[bucket + NEXT]!; link !== 0; link = words[link + NEXT]!) {
      const at = this.#resolve(words, link, hi, lo);
      if (at >= 0 && isOther(words[link + PARTITION]! >>> 0, at, partitionId, offset)) return true;
    }
    return false;
  }

  /**
   * Thousands of records may have one task id. So this yields one entry at a time, and the caller can stop early.
   * An entry can come twice. The caller may change the table meanwhile, even if that rebuilds the index.
   */
  *others(hi: number, lo: number, partitionId: PartitionId, offset: number): Generator<RecordPosition> {
    const words = this.#words;
    for (let link = words[this.#bucketOf(hi, lo) + NEXT]!; link !== 0; link = words[link + NEXT]!) {
      const other = words[link + PARTITION]! >>> 0;
      const at = this.#resolve(words, link, hi, lo);
      if (at >= 0 && isOther(other, at, partitionId, offset)) yield { partitionId: other, offset: at };
    }
  }

  rebuild(): void {
    const links = Math.max(LINKS_MIN, LINKS_PER_ENTRY * this.#table.entries);
    const buckets = 2 ** Math.round(Math.log2(links / LINKS_PER_BUCKET));
    this.#mask = buckets - 1;
    this.#end = BUCKET_WORDS * buckets;
    const words = (this.#words = new Int32Array(this.#end + LINK_WORDS * links));
    for (let bucket = 0; bucket < this.#end; bucket += BUCKET_WORDS) words[bucket + LAST] = bucket;
    for (const [partitionId, partition] of this.#table.partitions)
      this.#link(partitionId, partition, partition.watermark, partition.top);
  }

  #link(partitionId: PartitionId, partition: PartitionTable, begin: number, end: number): void {
    const words = this.#words;
    const { hashes } = partition;
    let link = this.#end;
    for (let offset = begin; offset < end; offset++) {
      if (!partition.hasId(offset)) continue;
      const slot = partition.slot(offset);
      const lo = hashes[2 * slot + 1]! | 0;
      const bucket = this.#bucketOf(hashes[2 * slot]! | 0, lo);
      words[words[bucket + LAST]! + NEXT] = link;
      words[bucket + LAST] = link;
      words[bucket + TAGS]! |= tagOf(lo);
      words[link + LO] = lo;
      words[link + OFFSET] = offset;
      words[link + PARTITION] = partitionId;
      link += LINK_WORDS;
    }
    this.#end = link;
  }

  /** Returns the offset of the link's entry; -1 if it is gone, or has another hash. */
  #resolve(words: Int32Array, link: number, hi: number, lo: number): number {
    if (words[link + LO] !== (lo | 0)) return -1;
    const partition = this.#table.partitions.get(words[link + PARTITION]! >>> 0);
    if (partition === undefined) return -1;
    // A link has only the low 32 bits of the offset. The watermark, the lowest offset in the table, supplies the rest.
    const distance = (words[link + OFFSET]! - (partition.watermark | 0)) >>> 0;
    const offset = partition.watermark + distance;
    if (!partition.has(offset)) return -1;
    const at = partition.slot(offset);
    return partition.hashes[2 * at] === hi >>> 0 && partition.hashes[2 * at + 1] === lo >>> 0 ? offset : -1;
  }

  #bucketOf(hi: number, lo: number): number {
    return BUCKET_WORDS * ((Math.imul(hi ^ (lo >>> 15), 0x9e3779b1) ^ lo) & this.#mask);
  }
}

function isOther(other: PartitionId, otherOffset: number, partitionId: PartitionId, offset: number): boolean {
  return other === partitionId ? otherOffset !== offset : topicIndexOf(other) === topicIndexOf(partitionId);
}

function tagOf(lo: number): number {
  return 1 << (lo >>> 27);
}
