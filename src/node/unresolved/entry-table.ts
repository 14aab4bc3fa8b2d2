/**
 * The memory of the index of unresolved tasks (`unresolved-task-index.ts`): finds the entries of one topic by their
 * offset in partition 0 of `<topic>.later`, and by the hash of their task id. There can be millions, so the table is
 * made of typed arrays, with 33 bytes per entry plus spare capacity. A "row" here is an index into these arrays.
 */
import { deletedOffset } from "../../tasks/records/later.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import { OffsetTable } from "../offsets/offset-table.ts";
import { resized } from "../../util/typed-arrays.ts";

/** "later": a delayed task, which waits in `<topic>.later`. */
export const KINDS = ["later", "dead", "parked"] as const;
export type EntryKind = (typeof KINDS)[number];

/**
 * Flag: a journal row with an unknown outcome changes nothing, because the entry already says that its task may have
 * run, or is of a dead or parked task.
 */
export const UNKNOWN = 4;
/**
 * Flag: the entry has been deleted or rewritten, is a duplicate, or is a conflict. Runs of its task id no longer change
 * it.
 */
export const SETTLED = 8;
/**
 * Flag: a cancel of the task was announced in the journal. The leader must find that row, so the entry's
 * `vouch-checked` must not advance.
 */
export const KEEPS_CHECKED = 16;
/**
 * Flag: an announced cancel of the task was too late. A frozen node can still write another result, which does not
 * count.
 */
export const TOO_LATE = 32;
const KIND_MASK = 3;
const COLUMNS = {
  flags: Uint8Array, // the flags above; the lowest two bits are the index in `KINDS`
  hi: Uint32Array, // the upper and lower half of the task id's hash
  lo: Uint32Array,
  keyHash: Uint32Array,
  nextById: Uint32Array, // the next row in each of the two hash chains, plus 1; 0 ends a chain
  nextByKey: Uint32Array,
};

/** A snapshot leaves out the chains, which are made again. */
const SAVED_COLUMNS = ["flags", "hi", "lo", "keyHash"] as const;

export function hashEntryKey({ key, offset }: TaskRecord): number {
  return Bun.hash.xxHash32(key ?? String(offset));
}

/** With all 32 bits, the remainder would be one of floating-point numbers, which is many times slower. */
function chainOf(hash: number, chains: Uint32Array): number {
  return (hash & 0x7fff_ffff) % chains.length;
}

export interface NewEntry {
  readonly offset: number;
  readonly kind: EntryKind;
  readonly flags: number;
  readonly hi: number;
  readonly lo: number;
  /** See `hashEntryKey`. */
  readonly keyHash: number;
}

export class EntryTable {
  readonly #table = new OffsetTable(COLUMNS, (capacity) => this.#linkAll(Math.ceil(capacity / 2)));
  readonly #columns = this.#table.columns;
  /** A hash table with chaining. Each bucket has the first row of its chain plus 1, or 0 if it is empty. */
  #byId = new Uint32Array(32);
  /** Record keys have their own hash table, because any number of entries can share one task id. */
  #byKey = new Uint32Array(32);
  readonly #counts = [0, 0, 0];

  get bytes(): number {
    return this.#table.bytes + this.#byId.byteLength + this.#byKey.byteLength;
  }

  get size(): number {
    return this.#table.size;
  }

  /** Infinity if the table is empty. */
  get firstOffset(): number {
    return this.size === 0 ? Infinity : this.#table.offsetAt(this.#table.from(0));
  }

  count(kind: EntryKind): number {
    return this.#counts[KINDS.indexOf(kind)]!;
  }

  /**
   * Offsets must come in order. As in the compacted topic, an entry replaces an older one with the same key. Returns
   * the offset of that one, or -1.
   */
  add({ offset, kind, flags, hi, lo, keyHash }: NewEntry): number {
    const columns = this.#columns;
    let same = this.#byKey[chainOf(lo ^ keyHash, this.#byKey)]! - 1;
    while (same >= 0 && !(columns.keyHash[same] === keyHash && this.#isLiveWithHash(same, hi, lo)))
      same = columns.nextByKey[same]! - 1;
    const replaced = same < 0 ? -1 : this.#table.offsetAt(same);
    if (replaced >= 0) this.remove(replaced);
    const row = this.#table.add(offset);
    columns.flags[row] = KINDS.indexOf(kind) | flags;
    columns.hi[row] = hi;
    columns.lo[row] = lo;
    columns.keyHash[row] = keyHash;
    this.#link(row, row + 1);
    this.#counts[KINDS.indexOf(kind)]!++;
    return replaced;
  }

  remove(offset: number): void {
    const row = this.#table.rowOf(offset);
    if (row < 0) return;
    this.#counts[this.#columns.flags[row]! & KIND_MASK]!--;
    this.#table.remove(row);
  }

  /**
   * Like `deletedOffset`, but -1 if the entry at that offset has another key. A frozen owner can write a tombstone after
   * the log was cut or replaced, and its offset may then be that of another task.
   */
  deletedBy(record: TaskRecord): number {
    const offset = deletedOffset(record);
    const row = offset < 0 || record.key === null ? -1 : this.#table.rowOf(offset);
    return row < 0 || this.#columns.keyHash[row] === hashEntryKey(record) ? offset : -1;
  }

  /** Returns null if there is no entry at this offset. */
  at(offset: number): { readonly kind: EntryKind; readonly flags: number } | null {
    const flags = this.#columns.flags[this.#table.rowOf(offset)];
    return flags === undefined ? null : { kind: KINDS[flags & KIND_MASK]!, flags: flags & ~KIND_MASK };
  }

  flag(offset: number, flags: number): void {
    const row = this.#table.rowOf(offset);
    if (row >= 0) this.#columns.flags[row]! |= flags;
  }

  has(hi: number, lo: number): boolean {
    return this.#nextWith(hi, lo, this.#byId[chainOf(lo, this.#byId)]!) >= 0;
  }

  /** Returns the offsets of the entries whose task id has this hash, ascending. */
  find(hi: number, lo: number): number[] {
    const found: number[] = [];
    let row = this.#nextWith(hi, lo, this.#byId[chainOf(lo, this.#byId)]!);
    for (; row >= 0; row = this.#nextWith(hi, lo, this.#columns.nextById[row]!)) found.push(this.#table.offsetAt(row));
    return found.reverse();
  }

  /** Returns the offsets of up to `limit` entries of this kind, from offset `from` on. */
  list(kind: EntryKind, from: number, limit: number): number[] {
    const table = this.#table;
    const found = [] as number[];
    const wanted = KINDS.indexOf(kind);
    for (let row = table.from(from); row >= 0 && found.length < limit; row = table.after(row))
      if ((this.#columns.flags[row]! & KIND_MASK) === wanted) found.push(table.offsetAt(row));
    return found;
  }

  /** Returns the offsets of the entries whose keys have one of these hashes, ascending. */
  withKeys(keyHashes: ReadonlySet<number>): number[] {
    const table = this.#table;
    const found: number[] = [];
    for (let row = table.from(0); row >= 0; row = table.after(row))
      if (keyHashes.has(this.#columns.keyHash[row]!)) found.push(table.offsetAt(row));
    return found;
  }

  save(): ArrayBuffer[] {
    return this.#table.save(SAVED_COLUMNS);
  }

  load(saved: Uint8Array<ArrayBuffer>[]): void {
    this.#table.load(saved, SAVED_COLUMNS);
    const { flags } = this.#columns;
    for (let row = 0, { length } = this.#table; row < length; row++) this.#counts[flags[row]! & KIND_MASK]!++;
  }

  /** Follows a chain from `link` on. Returns its first row with this hash, or -1. */
  #nextWith(hi: number, lo: number, link: number): number {
    let row = link - 1;
    while (row >= 0 && !this.#isLiveWithHash(row, hi, lo)) row = this.#columns.nextById[row]! - 1;
    return row;
  }

  /** Removed rows stay in their chains until the table is rebuilt, so this also checks that the row still exists. */
  #isLiveWithHash(row: number, hi: number, lo: number): boolean {
    return this.#columns.lo[row] === lo && this.#columns.hi[row] === hi && this.#table.has(row);
  }

  #link(from: number, to: number): void {
    const { lo, keyHash, nextById, nextByKey } = this.#columns;
    const byId = this.#byId;
    const byKey = this.#byKey;
    for (let row = from; row < to; row++) {
      const idChain = chainOf(lo[row]!, byId);
      const keyChain = chainOf(lo[row]! ^ keyHash[row]!, byKey);
      nextById[row] = byId[idChain]!;
      nextByKey[row] = byKey[keyChain]!;
      byId[idChain] = byKey[keyChain] = row + 1;
    }
  }

  #linkAll(chains: number): void {
    this.#byId = resized(this.#byId, chains).fill(0);
    this.#byKey = resized(this.#byKey, chains).fill(0);
    this.#link(0, this.#table.length);
  }
}
