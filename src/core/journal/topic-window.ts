/**
 * The dedup window of one topic: the newest task ids, each with its rows in the journal. `IdIndex` has one per topic.
 *
 * The window is a list of segments (hash tables), the oldest first. New rows go into the last one, the open segment,
 * and old ids are forgotten a segment at a time. When a task id gets a new row, its older rows move to the open
 * segment. So each id is in one segment, counts once, and is remembered from its newest row on.
 *
 * An id is stored as its 64-bit hash, in the halves `hi` and `lo`. Each segment has a Bloom filter of its hashes.
 */
import type { EstimatedParameters } from "../../../native-ish/bloom.ts";
import type { RowKind } from "../protocol/row-kinds.ts";
import {
  IdSegment,
  type IndexedRow,
  type JournalPoint,
  type NewRow,
  RELATIVE_OFFSET_MAX,
  PREFETCHED_ROWS,
} from "./id-segment.ts";

/** Each segment costs one look into a filter per task. Above this number, the two smallest neighbours are merged. */
const SEGMENTS_MAX = 8;
/** A new segment also takes rows that are this much older: rows that move, and rows after a loss of records (J10). */
const OFFSETS_BEFORE = 2 ** 28;
/** A new segment has room for as many rows per id as the topic has now, but for no more than this. */
const ROWS_PER_ID_MAX = 3;

/** Rows of one topic, in the order of the journal. */
export interface NewRows {
  readonly hashes: Uint32Array; // 2 per row
  readonly areAlike?: boolean; // all have one offset and one kind
  offsetAt(i: number): number;
  kindAt(i: number): RowKind;
  timeAt(i: number): number;
}

/** Scratch space for `add`: 1 for each new row whose task id an older segment may have. */
let known = new Uint8Array(1_024);

export class TopicWindow {
  readonly #filter: EstimatedParameters;
  #segments: IdSegment[] = [];

  constructor(filter: EstimatedParameters) {
    this.#filter = filter;
  }

  get count(): number {
    return this.#segments.reduce((sum, { ids }) => sum + ids, 0);
  }

  /** Counts the task ids whose newest row is at a journal offset in [from, to). */
  countBetween(from: number, to: number): number {
    return this.#segments.reduce((sum, segment) => sum + segment.countBetween(from, to), 0);
  }

  /** The window has every task id that has a row in this record or a later one. */
  get from(): JournalPoint {
    return this.#segments[0]!.from;
  }

  get falsePositiveRate(): number {
    return this.#segments.reduce((sum, { filter }) => sum + filter.outlook().falsePositiveRate, 0);
  }

  /** Sets `seenOut[i]` to 1 if a filter knows hash `i`. Leaves the other bytes as they are. */
  markSeen(hashes: Uint32Array, seenOut: Uint8Array, segments = this.#segments.length): void {
    for (let at = 0; at < segments; at++) this.#segments[at]!.filter.markSeen(hashes, seenOut);
  }

  /** The newest segment first. */
  find(hi: number, lo: number, into: IndexedRow[]): void {
    for (let i = this.#segments.length - 1; i >= 0; i--) this.#segments[i]!.find(hi | 0, lo | 0, into);
  }

  /** Adds rows from index `begin` on, as long as the open segment takes them. Returns the index of the next row. */
  add(rows: NewRows, begin: number): number {
    const open = this.#segments.at(-1);
    if (open === undefined || open.isFull || !open.fits(rows.offsetAt(begin))) return begin;
    const { hashes } = rows;
    const end = Math.min(hashes.length / 2, begin + Math.max(PREFETCHED_ROWS, open.capacity - open.ids));
    const some = 2 * (end - begin) === hashes.length ? hashes : hashes.subarray(2 * begin, 2 * end);
    if (known.length < end - begin) known = new Uint8Array(2 * (end - begin));
    this.markSeen(some, known.fill(0, 0, end - begin), this.#segments.length - 1);
    let i = begin;
    for (let prepared = begin; i < end && !open.isFull && open.fits(rows.offsetAt(i));) {
      if (i === prepared) open.prefetch(hashes, i, (prepared = Math.min(i + PREFETCHED_ROWS, end)));
      const row = { offset: rows.offsetAt(i), kind: rows.kindAt(i) };
      // `addNew` is the fast path for a run of ids that no older segment has. A row that it does not take goes alone.
      let to = i;
      if (rows.areAlike === true) while (to < prepared && known[to - begin] === 0) to++;
      const next = to === i ? i : open.addNew(hashes, i, to, row);
      if (next === i) this.#addOne(hashes[2 * i]! | 0, hashes[2 * i + 1]! | 0, row, known[i - begin] !== 0);
      i = Math.max(next, i + 1);
    }
    open.filter.addMany(i === end ? some : hashes.subarray(2 * begin, 2 * i));
    open.endAt({ offset: rows.offsetAt(i - 1), atMs: rows.timeAt(i - 1) });
    return i;
  }

  #addOne(hi: number, lo: number, { offset, kind }: NewRow, isKnown: boolean): void {
    if (hi === 0 && lo === 0) return; // the node that wrote the row had forgotten the id
    const open = this.#segments.at(-1)!;
    if (isKnown) this.#moveTo(open, hi, lo);
    open.add(hi, lo, offset, kind);
  }

  #moveTo(open: IdSegment, hi: number, lo: number): void {
    for (const older of this.#segments)
      if (older !== open && open.fits(older.lowest) && open.fits(older.highest)) older.move(hi, lo, open);
  }

  /** Call this when the journal lost its records from this offset on. Other records will get their offsets (J10). */
  lostFrom(offset: number): void {
    for (const segment of this.#segments)
      if (segment.from.offset > offset) segment.beginAt({ ...segment.from, offset });
  }

  /** Opens a segment for `ids` task ids. Also removes empty segments, and keeps their number within the limit. */
  open(ids: number, from: JournalPoint): void {
    const rowsPerId = this.#segments.reduce((sum, { rows }) => sum + rows, 0) / this.count || 1;
    const rows = Math.ceil(ids * Math.min(ROWS_PER_ID_MAX, 1 + 1.25 * (rowsPerId - 1)));
    this.#segments.push(new IdSegment({ ids, rows, first: from.offset - OFFSETS_BEFORE, filter: this.#filter }, from));
    for (let i = this.#segments.length - 2; i >= 0; i--) {
      if (this.#segments[i]!.ids > 0) continue;
      const [empty] = this.#segments.splice(i, 1);
      this.#segments[i]!.beginAt(empty!.from);
    }
    if (this.#segments.length > SEGMENTS_MAX) this.#mergeSmallest();
  }

  #mergeSmallest(): void {
    const pairs = this.#segments.slice(0, -2).map((older, i) => [older, this.#segments[i + 1]!] as const);
    const [pair] = pairs
      .filter(([a, b]) => Math.max(a.highest, b.highest) - Math.min(a.lowest, b.lowest) < RELATIVE_OFFSET_MAX)
      .sort(([a, b], [c, d]) => a.ids + b.ids - c.ids - d.ids);
    if (pair === undefined) return;
    const [a, b] = pair;
    const size = { ids: a.ids + b.ids, rows: a.rows + b.rows, first: Math.min(a.lowest, b.lowest) };
    const merged = new IdSegment({ ...size, filter: this.#filter }, a.from);
    merged.endAt(b.to);
    for (const segment of pair) segment.copyTo(merged);
    this.#segments.splice(this.#segments.indexOf(a), 2, merged);
  }

  /**
   * Forgets old segments, but keeps at least the newest `share` task ids. `segmentIds`: how large a segment should be.
   * Much larger ones come from a time when the share was larger. They shrink.
   */
  trimTo(share: number, segmentIds: number): void {
    let spare = this.count - share;
    while (this.#segments.length > 1 && this.#segments[0]!.ids <= spare) {
      spare -= this.#segments[0]!.ids;
      this.#segments.shift()!.free();
    }
    this.#segments = this.#segments.map((segment, i) => {
      const needed = segment.ids - (i === 0 ? Math.max(0, spare) : 0);
      return needed > 0 && segment.capacity > 2 * Math.max(segmentIds, needed)
        ? this.#shrunk(segment, needed)
        : segment;
    });
  }

  /** Returns a smaller copy of the segment, with its newest `needed` task ids. */
  #shrunk(segment: IdSegment, needed: number): IdSegment {
    const isWhole = needed === segment.ids;
    const { from, ids, rows } = isWhole ? { from: -Infinity, ids: needed, rows: segment.rows } : segment.newest(needed);
    const begin = isWhole ? segment.from : { offset: from, atMs: timeBetween(segment.from, segment.to, from) };
    const smaller = new IdSegment({ ids, rows, first: segment.lowest, filter: this.#filter }, begin);
    smaller.endAt(segment.to);
    segment.copyTo(smaller, from);
    return smaller;
  }
}

/** Estimates when the record at `offset` was written. */
export function timeBetween(from: JournalPoint, to: JournalPoint, offset: number): number {
  if (offset >= to.offset) return to.atMs;
  if (offset <= from.offset) return from.atMs;
  return from.atMs + ((to.atMs - from.atMs) * (offset - from.offset)) / (to.offset - from.offset);
}
