/** The open copies of one topic, by their offset and by the hash of their task id. A copy takes 27 bytes and spare room. */
const SIZE_MIN = 64;
const SPARE_ROOM = 1.18;

export const KINDS = ["later", "dead", "parked"] as const;
export type CopyKind = (typeof KINDS)[number];

/** Flag: the copy says itself that its task may have run. */
export const UNCLEAR = 4;
/** Flag: rows of the journal change nothing for this copy any more. */
export const SETTLED = 8;
const KIND_MASK = 3;
const REMOVED = KIND_MASK;
/** Per copy: the two halves of the task's hash, the hash of the record's key, and the next copy in its chain plus 1. */
const WORDS = 4;

export interface NewCopy {
  readonly offset: number;
  readonly kind: CopyKind;
  readonly flags: number;
  readonly hi: number;
  readonly lo: number;
  readonly keyHash: number;
}

const NONE: readonly number[] = [];

export class CopyTable {
  /** In the order of the offsets. */
  #offsets = new Float64Array(SIZE_MIN);
  #flags = new Uint8Array(SIZE_MIN);
  #words = new Uint32Array(WORDS * SIZE_MIN);
  /** Hashes with the same remainder form a chain. This has the first copy of each chain plus 1. */
  #chains = new Uint32Array(SIZE_MIN / 2);
  #length = 0;
  #removed = 0;
  /** All copies before this index are removed. */
  #first = 0;
  readonly #counts = [0, 0, 0];

  get bytes(): number {
    return this.#offsets.byteLength + this.#flags.byteLength + this.#words.byteLength + this.#chains.byteLength;
  }

  get size(): number {
    return this.#length - this.#removed;
  }

  /** Infinity if there is no copy. */
  get firstOffset(): number {
    while (this.#first < this.#length && this.#flags[this.#first] === REMOVED) this.#first++;
    return this.#first < this.#length ? this.#offsets[this.#first]! : Infinity;
  }

  count(kind: CopyKind): number {
    return this.#counts[KINDS.indexOf(kind)]!;
  }

  /** Offsets must come in order. As in the compacted topic, a copy replaces one with its key. Returns that one's offset, or -1. */
  add({ offset, kind, flags, hi, lo, keyHash }: NewCopy): number {
    const same = this.#indexesOf(hi, lo).find((at) => this.#words[WORDS * at + 2] === keyHash);
    const replaced = same === undefined ? -1 : this.#offsets[same]!;
    if (replaced >= 0) this.remove(replaced);
    if (this.#length === this.#offsets.length) this.#resize();
    const at = this.#length++;
    this.#offsets[at] = offset;
    this.#flags[at] = KINDS.indexOf(kind) | flags;
    this.#words[WORDS * at] = hi;
    this.#words[WORDS * at + 1] = lo;
    this.#words[WORDS * at + 2] = keyHash;
    this.#link(at);
    this.#counts[KINDS.indexOf(kind)]!++;
    return replaced;
  }

  remove(offset: number): void {
    const at = this.#indexOf(offset);
    if (at < 0) return;
    this.#counts[this.#flags[at]! & KIND_MASK]!--;
    this.#flags[at] = REMOVED;
    if (++this.#removed > Math.max(SIZE_MIN, this.size)) this.#resize();
  }

  /** Returns null if this offset has no open copy. */
  at(offset: number): { readonly kind: CopyKind; readonly flags: number } | null {
    const at = this.#indexOf(offset);
    return at < 0 ? null : { kind: KINDS[this.#flags[at]! & KIND_MASK]!, flags: this.#flags[at]! & ~KIND_MASK };
  }

  flag(offset: number, flags: number): void {
    const at = this.#indexOf(offset);
    if (at >= 0) this.#flags[at]! |= flags;
  }

  /** Returns the offsets of the copies with this hash. Allocates nothing if there is none. */
  find(hi: number, lo: number): readonly number[] {
    const indexes = this.#indexesOf(hi, lo);
    return indexes === NONE ? NONE : indexes.map((at) => this.#offsets[at]!).reverse();
  }

  /** Returns the offsets of up to `limit` copies, from offset `from` on. */
  list(kind: CopyKind, from: number, limit: number): number[] {
    const [found, wanted] = [[] as number[], KINDS.indexOf(kind)];
    for (let at = this.#placeOf(from); at < this.#length && found.length < limit; at++)
      if ((this.#flags[at]! & KIND_MASK) === wanted) found.push(this.#offsets[at]!);
    return found;
  }

  #indexesOf(hi: number, lo: number): readonly number[] {
    const words = this.#words;
    let found = NONE;
    for (let at = this.#chains[lo % this.#chains.length]! - 1; at >= 0; at = words[WORDS * at + 3]! - 1)
      if (words[WORDS * at + 1] === lo && words[WORDS * at] === hi && this.#flags[at] !== REMOVED)
        found = [...found, at];
    return found;
  }

  #link(at: number): void {
    const chain = this.#words[WORDS * at + 1]! % this.#chains.length;
    this.#words[WORDS * at + 3] = this.#chains[chain]!;
    this.#chains[chain] = at + 1;
  }

  #indexOf(offset: number): number {
    const at = this.#placeOf(offset);
    return at < this.#length && this.#offsets[at] === offset && this.#flags[at] !== REMOVED ? at : -1;
  }

  #placeOf(offset: number): number {
    let [low, high] = [0, this.#length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#offsets[middle]! < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #resize(): void {
    const [offsets, flags, words, length] = [this.#offsets, this.#flags, this.#words, this.#length];
    const size = SIZE_MIN + Math.ceil(this.size * SPARE_ROOM);
    this.#offsets = new Float64Array(size);
    this.#flags = new Uint8Array(size);
    this.#words = new Uint32Array(WORDS * size);
    this.#chains = new Uint32Array(Math.ceil(size / 2));
    this.#length = this.#removed = this.#first = 0;
    for (let from = 0; from < length; from++) {
      if (flags[from] === REMOVED) continue;
      const at = this.#length++;
      this.#offsets[at] = offsets[from]!;
      this.#flags[at] = flags[from]!;
      for (let word = 0; word < WORDS; word++) this.#words[WORDS * at + word] = words[WORDS * from + word]!;
      this.#link(at);
    }
  }
}
