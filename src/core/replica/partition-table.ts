/**
 * One partition's part of the grant table. For each uncommitted offset that the leader has decided about, an entry has
 * the node that holds the task, the task's phase, and whether it is "dirty": an earlier run may have had an effect.
 *
 * Example, with `from` 0, `watermark` 100 and `top` 104:
 *
 *     below 100   committed, so no entry is needed
 *     100         granted to n1
 *     101         executed by n1; it is not committed, because 100 is not finished
 *     102         no entry: no node has claimed it
 *     103         free (no holder) and dirty: its holder died, so the user's check comes before the next run
 *
 * When a commit raises the watermark to 102, the entries 100 and 101 go.
 *
 * Invariant: an entry is removed only when the watermark passes it (R6). So an offset at or above the watermark without
 * an entry was never granted. The one exception is below `lostEnd`, after all nodes have lost the table.
 *
 * Every task passes through here, so entries are not objects. Each field is a typed array that serves as a ring, in
 * which an offset has the slot `offset & mask`. The ring doubles when it is too small.
 *
 * On the leader, `leader/grants/grants.ts` writes the entries. On the other nodes, `GrantTable` applies its deltas.
 */
import { assert } from "../assert.ts";
import type { Incarnation, PartitionId } from "../protocol/identity.ts";
import {
  DELAYED_FLAG,
  DIRTY_FLAG,
  FREE_FLAG,
  HAS_ID_FLAG,
  GrantPhase,
  PHASE_MASK,
  WAS_DIRTY_FLAG,
  type WatermarkRow,
} from "../protocol/messages.ts";
import { offsetAt, type OffsetRange, type Offsets } from "../protocol/offsets.ts";
import { moveRing } from "../collections/ring.ts";

/** Set in the `meta` byte of each slot that has an entry. */
const PRESENT = 0x80;
/** The bits of a phase byte that the table stores. `FRESH_FLAG` travels only in deltas. */
export const STORED_PHASE_BITS = PHASE_MASK | DIRTY_FLAG | FREE_FLAG | HAS_ID_FLAG;
const SLOTS_MIN = 1_024;

/** A copy of one entry. Code that runs for every task reads single columns instead, to save the allocation. */
export interface Entry {
  readonly offset: number;
  readonly holder: Incarnation; // "" if no node holds the task
  readonly epoch: number;
  readonly grantNumber: number;
  readonly phase: GrantPhase;
  readonly dirty: boolean;
  readonly unknownRuns: number; // runs that died with their process, or were aborted
  readonly attempts: number;
  readonly hashHi: number;
  readonly hashLo: number;
}

/** Entries at consecutive offsets. They differ only in their hashes, and in their grant numbers, which rise by one. */
export interface EntryRange extends OffsetRange {
  readonly holder: Incarnation;
  readonly phaseByte: number; // a `GrantPhase` and its flags
  readonly unknownRuns: number;
  readonly attempts: number;
  readonly hashes: Uint32Array; // 2 words per entry; empty if the entries keep their hashes
  readonly firstHash: number; // which pair of `hashes` belongs to the first entry
}

export const SAME_HASHES = new Uint32Array(0);

export function isFinalPhase(phase: number): boolean {
  return phase >= GrantPhase.executed;
}

/** The task has had its effect, by this record or by another one. */
export function isDonePhase(phase: number): boolean {
  return phase === GrantPhase.executed || phase === GrantPhase.alreadyDone;
}

/** Whether the record is finished, but its task is not known to be done. */
export function isFinalButNotDone(phase: number): boolean {
  return phase === GrantPhase.dead || phase === GrantPhase.parked || phase === GrantPhase.unclear;
}

/** Entries store an index instead of a name. Index 0 means that no node holds the task. */
export class HolderNames {
  readonly names: Incarnation[] = [""];
  readonly #index = new Map<Incarnation, number>([["", 0]]);

  indexOf(name: Incarnation): number {
    const known = this.#index.get(name);
    if (known !== undefined) return known;
    const index = this.names.length;
    this.names.push(name);
    this.#index.set(name, index);
    return index;
  }
}

export class PartitionTable {
  from = -1; // the offset at which this cell began to read the partition; -1 if it has not begun
  watermark = 0; // every task in [from, watermark) is committed
  top = 0; // no entry lies at or above this offset
  /** The cell has read the records below this offset. If the log loses one of them, the partition stops (R7). */
  readTo = 0;
  logEpoch = -1; // the highest Kafka leader epoch of these records; -1 if unknown
  /** Below this offset, a task may have run although the table has no entry for it. */
  lostEnd = 0;
  entries = 0;
  ledger = 0; // how many entries have the phase executed
  hasSeenSuccess = false; // this node has learned of a task with that phase
  meta = new Uint8Array(SLOTS_MIN); // per slot: `PRESENT`, the phase and its flags; 0 without an entry
  hashes = new Uint32Array(2 * SLOTS_MIN); // per slot: the halves of the task id's hash; zeros if it is not known
  readonly #holders: HolderNames;
  /** The count of entries that all partitions of the table share. */
  readonly #total: { entries: number };
  readonly #slotsMax: number;
  #mask = SLOTS_MIN - 1;
  #holder = new Uint32Array(SLOTS_MIN);
  #epoch = new Uint32Array(SLOTS_MIN);
  #grantNumber = new Float64Array(SLOTS_MIN);
  #unknownRuns = new Uint8Array(SLOTS_MIN);
  #attempts = new Uint8Array(SLOTS_MIN);

  constructor(holders: HolderNames, slotsMax: number, total: { entries: number }) {
    this.#total = total;
    this.#holders = holders;
    this.#slotsMax = slotsMax;
  }

  get capacity(): number {
    return this.#mask + 1;
  }

  slot(offset: number): number {
    return offset & this.#mask; // `&` takes the low 32 bits, so this works for larger offsets too
  }

  /** Whether the offset may get an entry. */
  fits(offset: number): boolean {
    return offset >= this.watermark && offset - this.watermark < this.#slotsMax;
  }

  has(offset: number): boolean {
    if (offset < this.watermark || offset >= this.top) return false;
    return (this.meta[offset & this.#mask]! & PRESENT) !== 0;
  }

  /** Returns -1 if the offset has no entry. So do `grantNumberOf` and `epochOf`. */
  phaseOf(offset: number): number {
    return this.has(offset) ? this.meta[offset & this.#mask]! & PHASE_MASK : -1;
  }

  isFree(offset: number): boolean {
    return this.has(offset) && (this.meta[offset & this.#mask]! & FREE_FLAG) !== 0;
  }

  isHeldByAnother(offset: number, incarnation: Incarnation): boolean {
    return this.isOpen(offset) && !this.isFree(offset) && this.holderOf(offset) !== incarnation;
  }

  /** Whether the offset has an entry, and its task is not finished. */
  isOpen(offset: number): boolean {
    return this.has(offset) && !isFinalPhase(this.phaseOf(offset));
  }

  *openOffsets(): Generator<number, void> {
    for (let offset = this.watermark; offset < this.top; offset++) if (this.isOpen(offset)) yield offset;
  }

  isDirty(offset: number): boolean {
    const hasFlag = this.has(offset) && (this.meta[offset & this.#mask]! & DIRTY_FLAG) !== 0;
    return hasFlag && !this.isDelayed(offset) && !this.wasExecutedInDoubt(offset);
  }

  /** Whether the task has succeeded while its entry was dirty. `WAS_DIRTY_FLAG` is the same bit as `DIRTY_FLAG`. */
  wasExecutedInDoubt(offset: number): boolean {
    return this.phaseOf(offset) === GrantPhase.executed && (this.meta[offset & this.#mask]! & WAS_DIRTY_FLAG) !== 0;
  }

  /** Whether the task has moved to `<topic>.later`. `DELAYED_FLAG` is the same bit as `DIRTY_FLAG`. */
  isDelayed(offset: number): boolean {
    return this.phaseOf(offset) === GrantPhase.dead && (this.meta[offset & this.#mask]! & DELAYED_FLAG) !== 0;
  }

  /**
   * Whether the task may have an id of its own, which other records may have too. It is also true for each task that a
   * node has reported again with its hash (R5), because that report does not say which tasks have ids.
   */
  hasId(offset: number): boolean {
    return this.has(offset) && (this.meta[offset & this.#mask]! & HAS_ID_FLAG) !== 0;
  }

  holderOf(offset: number): Incarnation {
    return this.has(offset) ? this.#holders.names[this.#holder[offset & this.#mask]!]! : "";
  }

  grantNumberOf(offset: number): number {
    return this.has(offset) ? this.#grantNumber[offset & this.#mask]! : -1;
  }

  epochOf(offset: number): number {
    return this.has(offset) ? this.#epoch[offset & this.#mask]! : -1;
  }

  attemptsOf(offset: number): number {
    return this.has(offset) ? this.#attempts[offset & this.#mask]! : 0;
  }

  unknownRunsOf(offset: number): number {
    return this.has(offset) ? this.#unknownRuns[offset & this.#mask]! : 0;
  }

  read(offset: number): Entry | null {
    if (!this.has(offset)) return null;
    const slot = offset & this.#mask;
    const meta = this.meta[slot]!;
    return {
      offset,
      holder: this.#holders.names[this.#holder[slot]!]!,
      epoch: this.#epoch[slot]!,
      grantNumber: this.#grantNumber[slot]!,
      phase: (meta & PHASE_MASK) as GrantPhase,
      dirty: this.isDirty(offset),
      unknownRuns: this.#unknownRuns[slot]!,
      attempts: this.#attempts[slot]!,
      hashHi: this.hashes[2 * slot]!,
      hashLo: this.hashes[2 * slot + 1]!,
    };
  }

  /** How many of these offsets, from `index` on, have entries that form one `EntryRange`. At least 1. */
  countRangeAt(offsets: Offsets, index: number): number {
    const first = offsetAt(offsets, index);
    if (!this.has(first)) return 1;
    const most = Math.min(offsets.count - index, this.top - first);
    const slot = first & this.#mask;
    let count = 1;
    for (; count < most && offsetAt(offsets, index + count) === first + count; count++) {
      const next = (slot + count) & this.#mask;
      if (this.meta[next] !== this.meta[slot] || this.#holder[next] !== this.#holder[slot]) break;
      if (this.#unknownRuns[next] !== this.#unknownRuns[slot] || this.#attempts[next] !== this.#attempts[slot]) break;
    }
    return count;
  }

  /** Creates or overwrites entries. Leaves out the offsets that do not fit. */
  write(range: EntryRange, epoch: number, firstGrantNumber: number): void {
    const { offset, unknownRuns, attempts, hashes, firstHash } = range;
    const executed = (range.phaseByte & PHASE_MASK) === GrantPhase.executed ? 1 : 0;
    // Also if no offset fits: a delta often has a quick task's success together with the watermark that passes it.
    this.hasSeenSuccess ||= executed === 1;
    const keepsHashes = hashes.length === 0;
    const begin = Math.max(0, this.watermark - offset);
    const end = Math.min(range.count, (keepsHashes ? this.top : this.watermark + this.#slotsMax) - offset);
    if (begin >= end) return;
    this.#grow(offset + end - 1);
    const holder = this.#holders.indexOf(range.holder);
    const meta = PRESENT | (range.phaseByte & STORED_PHASE_BITS);
    const firstSlot = offset & this.#mask;
    let added = 0;
    let ledger = this.ledger;
    for (let i = begin | 0; i < end; i++) {
      const slot = (firstSlot + i) & this.#mask;
      const before = this.meta[slot]!;
      // The entry is missing only during a state transfer. A later chunk brings the entry, with this change.
      if (before === 0 && keepsHashes) continue;
      if (before === 0) added++;
      ledger += (before & PHASE_MASK) === GrantPhase.executed ? executed - 1 : executed;
      this.meta[slot] = meta;
      this.#holder[slot] = holder;
      this.#epoch[slot] = epoch;
      this.#grantNumber[slot] = firstGrantNumber + i;
      this.#unknownRuns[slot] = unknownRuns;
      this.#attempts[slot] = attempts;
      if (keepsHashes) continue;
      this.hashes[2 * slot] = hashes[2 * (firstHash + i)]!;
      this.hashes[2 * slot + 1] = hashes[2 * (firstHash + i) + 1]!;
    }
    this.#addToCount(added);
    this.ledger = ledger;
    this.top = Math.max(this.top, offset + end);
  }

  toWatermarkRow(partitionId: PartitionId): WatermarkRow {
    const { from, watermark, readTo, logEpoch, lostEnd } = this;
    return { partitionId, from, watermark, readTo, logEpoch, lostEnd };
  }

  /** Whether the task may have run although it has no entry. */
  isLost(offset: number): boolean {
    return offset < this.lostEnd && offset >= this.watermark && !this.has(offset);
  }

  /** The offset from which no task can have had an effect: each was never granted, or was given back clean (R15f). */
  findGrantEnd(): number {
    let end = this.top;
    while (end > this.watermark && (!this.has(end - 1) || (this.isFree(end - 1) && !this.isDirty(end - 1)))) end--;
    return Math.max(end, this.lostEnd);
  }

  /** How far the cell has read the log: at least up to the watermark. */
  get knownLog(): { readTo: number; logEpoch: number } {
    const { watermark, readTo, logEpoch } = this;
    return watermark > readTo ? { readTo: watermark, logEpoch: -1 } : { readTo, logEpoch };
  }

  markLostBelow(end: number): void {
    if (end > this.lostEnd) this.lostEnd = end;
  }

  /** Every task that may have run has an entry now. Call this only while no other node knows `lostEnd`. */
  markNoneLost(): void {
    this.lostEnd = 0;
  }

  /**
   * Records that the cell has read the log up to `end`, so that a truncation below it is noticed (R7). Returns false if
   * nothing changed.
   */
  recordReadTo(end: number, logEpoch: number): boolean {
    if (logEpoch < 0 || (end <= this.readTo && logEpoch <= this.logEpoch)) return false;
    this.readTo = Math.max(this.readTo, end);
    this.logEpoch = Math.max(this.logEpoch, logEpoch);
    return true;
  }

  #addToCount(change: number): void {
    this.entries += change;
    this.#total.entries += change;
  }

  /** Raises the watermark, and removes the entries below it. The watermark never falls, so a lower value is ignored. */
  advanceWatermark(watermark: number): void {
    if (watermark <= this.watermark) return;
    const end = Math.min(watermark, this.top);
    for (let offset = this.watermark; offset < end; offset++) {
      const slot = offset & this.#mask;
      const meta = this.meta[slot]!;
      if (meta === 0) continue;
      this.#addToCount(-1);
      if ((meta & PHASE_MASK) === GrantPhase.executed) this.ledger--;
      this.meta[slot] = 0;
    }
    this.watermark = watermark;
    if (this.top < watermark) this.top = watermark;
    assert(this.ledger >= 0 && this.ledger <= this.entries, "the ledger is a part of the grant table");
    assert(this.entries <= this.top - watermark, "no entry lies below the watermark (R6)");
  }

  /** Begins the partition at `from`. This happens again when another program has moved the committed offset (R7). */
  restartAt(from: number): void {
    this.advanceWatermark(Math.max(from, this.watermark));
    if (from < this.watermark) {
      this.meta.fill(0);
      this.#addToCount(-this.entries);
      this.ledger = 0;
      this.watermark = from;
      this.top = from;
      this.lostEnd = 0;
    }
    this.from = from;
  }

  #grow(offset: number): void {
    const need = offset - this.watermark + 1;
    if (need <= this.capacity) return;
    let mask = this.#mask;
    while (mask + 1 < need) mask = 2 * mask + 1;
    const move = moveRing(this.watermark, this.top, this.#mask, mask);
    this.meta = move(this.meta);
    this.hashes = move(this.hashes, 2);
    this.#holder = move(this.#holder);
    this.#epoch = move(this.#epoch);
    this.#grantNumber = move(this.#grantNumber);
    this.#unknownRuns = move(this.#unknownRuns);
    this.#attempts = move(this.#attempts);
    this.#mask = mask;
  }

  /** Throws if an invariant is broken. It reads every slot, so only tests call it, through `GrantTable`. */
  checkInvariants(): void {
    assert(this.from <= this.watermark, "the watermark is not below the offset where the cell began to read");
    assert(this.watermark <= this.top, "the top is not below the watermark");
    assert(this.top - this.watermark <= this.capacity, "no two offsets share a slot of the ring");
    assert(this.top - this.watermark <= this.#slotsMax, "the entries of a partition lie within `slotsMax` offsets");
    const { meta, watermark, top } = this;
    const mask = this.#mask;
    let entries = 0;
    let executed = 0;
    let freeAndFinal = 0;
    // The tests run this after each step, so it reads the bytes directly and asserts outside the loop.
    for (let i = 0, first = watermark & mask, count = top - watermark; i < count; i++) {
      const byte = meta[(first + i) & mask]!;
      if ((byte & PRESENT) === 0) continue;
      entries++;
      if ((byte & PHASE_MASK) === GrantPhase.executed) executed++;
      if ((byte & FREE_FLAG) !== 0 && isFinalPhase(byte & PHASE_MASK)) freeAndFinal++;
    }
    assert(freeAndFinal === 0, "a finished task is not free for another grant");
    assert(this.entries === entries, "`entries` counts the entries between the watermark and the top");
    assert(this.ledger === executed, "`ledger` counts the executed entries");
    let usedSlots = 0;
    const words = new Int32Array(meta.buffer); // four slots at a time: most of the ring is empty
    for (let i = 0; i < words.length; i++)
      for (let word = words[i]!; word !== 0; word >>>= 8) if ((word & 0xff) !== 0) usedSlots++;
    assert(usedSlots === entries, "a slot without an entry is empty, so a later offset inherits nothing from it");
  }
}
