/**
 * `Offsets`, the compact form in which messages and journal rows list Kafka offsets. Consecutive offsets need no array:
 * 7, 8, 9 is `{ base: 7, count: 3, deltas: [] }`, and 7, 9 is `{ base: 7, count: 2, deltas: [0, 2] }`.
 */
import { NO_WORDS } from "./empty-columns.ts";

/** The list need not be ascending. Its order is kept. */
export function packAnyOrder(list: ArrayLike<number>): Offsets {
  let base = Infinity;
  let isRange = true;
  for (let i = 0; i < list.length; i++) {
    if (list[i]! < base) base = list[i]!;
    if (list[i] !== list[0]! + i) isRange = false;
  }
  if (isRange) return { base: list[0] ?? 0, count: list.length, deltas: NO_WORDS };
  const deltas = new Uint32Array(list.length);
  for (let i = 0; i < list.length; i++) deltas[i] = list[i]! - base;
  return { base, count: list.length, deltas };
}

export function offsetAt(offsets: Offsets, index: number): number {
  return offsets.deltas.length === 0 ? offsets.base + index : offsets.base + offsets.deltas[index]!;
}

/** Like `packAnyOrder`, for ranges. */
export function packRanges(ranges: readonly OffsetRange[]): Offsets {
  let base = ranges[0]?.offset ?? 0;
  let count = 0;
  let isOneRange = true;
  for (const range of ranges) {
    base = Math.min(base, range.offset);
    isOneRange &&= range.offset === ranges[0]!.offset + count;
    count += range.count;
  }
  if (isOneRange) return { base, count, deltas: NO_WORDS };
  const deltas = new Uint32Array(count);
  let at = 0;
  for (const range of ranges) for (let i = 0; i < range.count; i++) deltas[at++] = range.offset - base + i;
  return { base, count, deltas };
}

export function sliceOffsets({ base, deltas }: Offsets, begin: number, end: number): Offsets {
  const count = end - begin;
  return deltas.length === 0
    ? { base: base + begin, count, deltas }
    : { base, count, deltas: deltas.slice(begin, end) };
}

/** Collects offsets, of which most follow the one before. */
export class OffsetList {
  count = 0;
  readonly #ranges: { readonly offset: number; count: number }[] = [];
  #end = -1; // the offset that would extend the last range; -1 if the next one must begin a range

  add(offset: number): void {
    if (offset === this.#end) this.#ranges[this.#ranges.length - 1]!.count++;
    else this.#ranges.push({ offset, count: 1 });
    this.#end = offset + 1;
    this.count++;
  }

  sorted(): Offsets {
    this.#end = -1;
    return packRanges(this.#ranges.sort((a, b) => a.offset - b.offset));
  }
}

/** Fills a column that has one value for each offset of these ranges. */
export function fillByRange<Range extends OffsetRange, Column extends Uint8Array | Uint32Array>(
  column: Column,
  ranges: readonly Range[],
  valueOf: (range: Range) => number,
): Column {
  let at = 0;
  for (const range of ranges) {
    if (range.count === 1) column[at++] = valueOf(range);
    else column.fill(valueOf(range), at, (at += range.count));
  }
  return column;
}

/** `count` offsets, from `offset` on. */
export interface OffsetRange {
  readonly offset: number;
  readonly count: number;
}

/** The offset at index i is `base + deltas[i]`, or `base + i` if `deltas` is empty. */
export interface Offsets {
  readonly base: number;
  readonly count: number;
  readonly deltas: Uint32Array;
}
