/**
 * Finds the rows of the journal for a task hash: where each row is, and what it says. An equal hash proves nothing, so
 * the full task id in the journal must be compared.
 *
 * The index has segments, and forgets the oldest one as a whole. Each is a hash table with open addressing.
 */
import type { Word } from "./ends.ts";

/** How many full segments are kept. With the open one, the index has 100 to 125 % of the ids that it must remember. */
export const SEGMENTS_FULL = 4;
const LOAD_MAX = 0.8;
/**
 * Each segment keeps this many rows per hash and word: the first ones and the newest. So a task that comes again and
 * again does not fill the index. One row would not be enough, because other ids may have the same hash.
 */
const SAME_MAX = 4;
const ROOM_AT_FIRST = 8_192;
const GROWTH = 4;
const SLOT_WORDS = 3; // the two halves of the hash, and the place of the row with its word
/** A place is the offset of a journal record minus `first` of the segment. */
const PLACES_MAX = 2 ** 30;
/**
 * `first` is this much lower than the offset of the segment's first row. After the journal lost records, rows with lower
 * offsets come (J10). They still fit into the segment.
 */
const PLACES_BEFORE = 2 ** 20;

/** Memory of an index with all its segments, in bytes. */
export function idIndexBytes(remember: number): number {
  return ((SEGMENTS_FULL + 1) / SEGMENTS_FULL) * (remember / LOAD_MAX) * SLOT_WORDS * 4;
}

export interface IndexedRow {
  readonly offset: number; // of the journal record
  readonly word: Word;
}

class Segment {
  readonly first: number;
  count = 0;
  /** `touch` writes here, only so that the compiler does not remove its reads. */
  touched = 0;
  readonly #capacity: number;
  #room: number;
  #slots = 0;
  #words = new Uint32Array(0);

  /** `room`: for how many rows there is memory at first. */
  constructor(first: number, capacity: number, room: number) {
    this.first = first;
    this.#capacity = capacity;
    this.#room = Math.min(capacity, room);
    this.#allocate();
  }

  #allocate(): void {
    this.#slots = Math.ceil(this.#room / LOAD_MAX) + 1;
    this.#words = new Uint32Array(SLOT_WORDS * this.#slots);
  }

  #grow(): void {
    const old = this.#words;
    this.#room = Math.min(this.#capacity, GROWTH * this.#room);
    this.#allocate();
    for (let from = 0; from < old.length; from += SLOT_WORDS) {
      if (old[from + 2] === 0) continue;
      let at = this.#slotOf(old[from + 1]!, old[from]!);
      while (this.#words[at + 2] !== 0) at = this.#next(at);
      for (let i = 0; i < SLOT_WORDS; i++) this.#words[at + i] = old[from + i]!;
    }
  }

  /** Reads the slots of some hashes. The processor then fetches them from memory together, not one after another. */
  touch(hashes: Uint32Array, from: number, to: number): void {
    let sum = 0;
    for (let i = from; i < to; i++) sum ^= this.#words[this.#slotOf(hashes[2 * i]!, hashes[2 * i + 1]!) + 2]!;
    this.touched = sum;
  }

  add(hi: number, lo: number, place: number, word: Word): void {
    if (this.count >= this.#room) this.#grow();
    const words = this.#words;
    const value = place * 4 + word;
    let same = 0;
    let at = this.#slotOf(hi, lo);
    for (; words[at + 2] !== 0; at = this.#next(at)) {
      if (words[at] !== lo || words[at + 1] !== hi || words[at + 2]! % 4 !== word) continue;
      if (words[at + 2] !== value && ++same < SAME_MAX) continue;
      words[at + 2] = value;
      return;
    }
    words[at] = lo;
    words[at + 1] = hi;
    words[at + 2] = value;
    this.count++;
  }

  find(hi: number, lo: number, into: IndexedRow[]): void {
    const words = this.#words;
    for (let at = this.#slotOf(hi, lo); words[at + 2] !== 0; at = this.#next(at)) {
      if (words[at] !== lo || words[at + 1] !== hi) continue;
      const value = words[at + 2]!;
      into.push({ offset: this.first + Math.floor(value / 4), word: (value % 4) as Word });
    }
  }

  #slotOf(hi: number, lo: number): number {
    const mixed = (Math.imul(hi ^ (lo >>> 15), 0x9e3779b1) ^ lo) >>> 0;
    return SLOT_WORDS * Math.floor((mixed / 2 ** 32) * this.#slots);
  }

  #next(at: number): number {
    return at + SLOT_WORDS === this.#words.length ? 0 : at + SLOT_WORDS;
  }
}

export class IdIndex {
  /** How many segments were opened. A row is forgotten when SEGMENTS_FULL + 1 further segments have been opened. */
  opened = 0;
  readonly #capacity: number;
  #segments: Segment[] = [];

  constructor(remember: number) {
    this.#capacity = Math.ceil(remember / SEGMENTS_FULL);
  }

  get count(): number {
    return this.#segments.reduce((sum, { count }) => sum + count, 0);
  }

  /** Makes `add` faster for the hashes from index `from` up to, but not including, `to`. */
  prepare(hashes: Uint32Array, from: number, to: number): void {
    this.#segments.at(-1)?.touch(hashes, from, to);
  }

  /** `offset`: the journal record that has the row. Returns whether a new segment was opened. */
  add(hi: number, lo: number, offset: number, word: Word): boolean {
    let open = this.#segments.at(-1);
    const place = open === undefined ? -1 : offset - open.first;
    const isNew = open === undefined || open.count >= this.#capacity || place < 0 || place >= PLACES_MAX;
    if (isNew) {
      // The first segment starts small to save memory. Later ones start at full size, because growing takes time.
      const first = Math.max(0, offset - PLACES_BEFORE);
      open = new Segment(first, this.#capacity, this.opened === 0 ? ROOM_AT_FIRST : this.#capacity);
      this.opened++;
      this.#segments = [...this.#segments.slice(-SEGMENTS_FULL), open];
    }
    open!.add(hi, lo, offset - open!.first, word);
    return isNew;
  }

  /** Returns all rows with this hash, the newest segment first. */
  find(hi: number, lo: number): IndexedRow[] {
    const found: IndexedRow[] = [];
    for (let i = this.#segments.length - 1; i >= 0; i--) this.#segments[i]!.find(hi, lo, found);
    return found;
  }
}
