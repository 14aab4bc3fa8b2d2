/** A compact table of numbers by record offset, for the indexes of delayed, unresolved and failed tasks. */
import { type Column, lowerBound, resized, viewLike } from "../../util/typed-arrays.ts";

const ROWS_MIN = 64;
const SPARE_ROOM = 1.18;

/**
 * Returns memory for a saved column, with room behind it. A table that loads it can grow without a copy. The room is
 * rounded up to whole rows of the widest column, so a narrower one has at least as many rows.
 */
export function allocateColumn(bytes: number): Uint8Array<ArrayBuffer> {
  const rowBytes = Float64Array.BYTES_PER_ELEMENT;
  return new Uint8Array(new ArrayBuffer(rowBytes * (ROWS_MIN + Math.ceil((bytes * SPARE_ROOM) / rowBytes))), 0, bytes);
}

/**
 * Numbers about records of one partition, in the order of their offsets. It can have millions of rows, so each column
 * is a typed array. `add` and `remove` can renumber the rows and replace the arrays: keep neither across such a call.
 */
export class OffsetTable<Name extends string> {
  readonly columns: Record<Name, Column>;
  readonly #onRenumbered: ((capacity: number) => void) | undefined;
  /** A removed row has its offset plus 0.5. So the column stays sorted, and the flag takes no memory. */
  #offsets = new Float64Array(ROWS_MIN);
  #length = 0;
  #removed = 0;
  /** All rows before this one are removed. */
  #first = 0;

  constructor(
    types: Readonly<Record<Name, new (length: number) => Column>>,
    onRenumbered?: (capacity: number) => void,
  ) {
    this.columns = {} as Record<Name, Column>;
    for (const name in types) this.columns[name] = new types[name](ROWS_MIN);
    this.#onRenumbered = onRenumbered;
  }

  get size(): number {
    return this.#length - this.#removed;
  }

  /** The number of rows, including the removed ones. */
  get length(): number {
    return this.#length;
  }

  get bytes(): number {
    return Object.values<Column>(this.columns).reduce((sum, each) => sum + each.byteLength, this.#offsets.byteLength);
  }

  /** Offsets must rise. Returns the row, of which the caller must fill every column. */
  add(offset: number): number {
    if (this.#length === this.#offsets.length) this.#compact();
    this.#offsets[this.#length] = offset;
    return this.#length++;
  }

  remove(row: number): void {
    this.#offsets[row]! += 0.5;
    while (this.#first < this.#length && !this.has(this.#first)) this.#first++;
    if (++this.#removed > Math.max(ROWS_MIN, this.size)) this.#compact();
  }

  includes(offset: number): boolean {
    return this.rowOf(offset) >= 0;
  }

  /** Removes the row of this offset, if there is one. */
  delete(offset: number): void {
    const row = this.rowOf(offset);
    if (row >= 0) this.remove(row);
  }

  clear(): void {
    this.#length = this.#removed = this.#first = 0;
    this.#compact();
  }

  has(row: number): boolean {
    return Number.isInteger(this.#offsets[row]);
  }

  offsetAt(row: number): number {
    return this.#offsets[row]!;
  }

  /** -1 if the table lacks this offset. */
  rowOf(offset: number): number {
    const row = lowerBound(this.#offsets, this.#length, offset);
    return row < this.#length && this.#offsets[row] === offset && this.has(row) ? row : -1;
  }

  /** The first row from this offset on, or -1. */
  from(offset: number): number {
    return this.after(lowerBound(this.#offsets, this.#length, offset) - 1);
  }

  /** The next row, or -1. */
  after(row: number): number {
    for (let next = Math.max(row + 1, this.#first); next < this.#length; next++) if (this.has(next)) return next;
    return -1;
  }

  /**
   * Returns copies of the offsets and of these columns, without the removed rows. Each offset is given as its distance
   * from the one before, because that compresses and decompresses several times faster.
   */
  save(names: readonly Name[] = Object.keys(this.columns) as Name[]): ArrayBuffer[] {
    const runs = this.#findRuns();
    const saved = [this.#offsets, ...names.map((name) => this.columns[name])].map(
      (column) => resized(joinRuns(column.slice(0, this.#length), runs), this.size).buffer,
    );
    const distances = new Float64Array(saved[0]!);
    for (let row = distances.length - 1; row > 0; row--) distances[row]! -= distances[row - 1]!;
    return saved;
  }

  /**
   * Fills an empty table. It takes what `save` has returned from the front of `saved`, and keeps that memory, which
   * must come from `allocateColumn`.
   */
  load(saved: Uint8Array<ArrayBuffer>[], names: readonly Name[] = Object.keys(this.columns) as Name[]): void {
    const distances = saved.shift()!;
    const offsets = (this.#offsets = new Float64Array(distances.buffer));
    const length = (this.#length = distances.length / offsets.BYTES_PER_ELEMENT);
    for (let row = 1; row < length; row++) offsets[row]! += offsets[row - 1]!;
    const capacity = offsets.length;
    for (const name in this.columns)
      this.columns[name] = resized(this.columns[name], names.includes(name) ? 0 : capacity);
    for (const name of names) this.columns[name] = viewLike(this.columns[name], saved.shift()!.buffer);
    this.#onRenumbered?.(capacity);
  }

  /** Returns the first row and the end of each run of rows that are not removed, in turn. */
  #findRuns(): number[] {
    if (this.#removed === 0) return [0, this.#length];
    const bounds: number[] = [];
    for (let row = this.#first; row < this.#length; row++)
      if (this.has(row) === (bounds.length % 2 === 0)) bounds.push(row);
    if (bounds.length % 2 === 1) bounds.push(this.#length);
    return bounds;
  }

  #compact(): void {
    const capacity = ROWS_MIN + Math.ceil(this.size * SPARE_ROOM);
    const runs = this.#findRuns();
    const compacted = <T extends Column>(column: T): T => resized(joinRuns(column, runs), capacity);
    for (const name in this.columns) this.columns[name] = compacted(this.columns[name]);
    this.#offsets = compacted(this.#offsets);
    this.#length = this.size;
    this.#removed = 0;
    this.#first = 0;
    this.#onRenumbered?.(capacity);
  }
}

/** Moves these runs of rows to the start of the column, and returns it. */
function joinRuns<T extends Column>(column: T, runs: readonly number[]): T {
  for (let i = 0, to = 0; i < runs.length; to += runs[i + 1]! - runs[i]!, i += 2)
    column.copyWithin(to, runs[i]!, runs[i + 1]!);
  return column;
}
