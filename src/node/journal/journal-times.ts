/**
 * Finds a time in a part of the journal by bisection, for `journal-search.ts`. Times come from several clocks, so they
 * rise only roughly. The search allows for the largest step back in time that this node has seen in the journal.
 *
 * A journal record has the time of its writing, `atMs`. Each of its rows is about a task that ended `agoMs` before.
 */
import type { DecodedRecord } from "./format/journal-record.ts";

/** The records from offset `from` up to, but not including, `to`. */
export interface OffsetRange {
  readonly from: number;
  readonly to: number;
}

/** No row of the part lies outside of these times. They are infinite if nothing is known. */
export interface TimedRange extends OffsetRange {
  readonly firstMs: number;
  readonly lastMs: number;
}

export interface Period {
  readonly sinceMs: number;
  readonly untilMs: number;
}

/** What one read gives: the cell's records in a part. */
export interface Chunk extends OffsetRange {
  readonly records: readonly { readonly offset: number; readonly record: DecodedRecord }[];
}

/** The margin when the time of a journal record is compared with that of another clock. */
export const CLOCKS_DIFFER_MS = 600_000;

export const ANY_TIME = { firstMs: -Infinity, lastMs: Infinity } as const;

/** To read so few records costs no more than to bisect them. */
const FEW_RECORDS = 4;
const SAMPLES_MAX = 1_024;

export class JournalTimes {
  /** The largest step back in time that has been seen between two records. */
  #disorderMs = 0;
  /** The latest time in the records that this node has read in order. */
  #followedMs = -Infinity;
  /**
   * The samples of earlier bisections, by the offset at which they were read. Each page of a result needs the same
   * ones.
   */
  readonly #samples = new Map<number, TimedRange>();

  /** Call this for the records that this node follows, in order. */
  recordFollowed(firstMs: number, lastMs: number): void {
    this.#disorderMs = Math.max(this.#disorderMs, this.#followedMs - firstMs);
    this.#followedMs = Math.max(this.#followedMs, lastMs);
  }

  /** Call this when the journal has lost records, because other records can then get their offsets. */
  forget(): void {
    this.#samples.clear();
    this.#followedMs = -Infinity;
  }

  /** Returns the piece of `part` that can have rows of this period. */
  async narrow(part: TimedRange, period: Period, read: (from: number) => Promise<Chunk>): Promise<OffsetRange> {
    const { sinceMs, untilMs } = period;
    const disorderMs = this.#disorderMs;
    const sampleAt = async (offset: number): Promise<TimedRange> =>
      this.#samples.get(offset) ?? this.#cacheSample(await read(offset));
    let { from, to } = part;
    if (part.firstMs < sinceMs)
      from = (await bisect({ from, to }, sampleAt, ({ lastMs }) => lastMs + disorderMs < sinceMs)).from;
    if (part.lastMs > untilMs)
      to = (await bisect({ from, to }, sampleAt, ({ firstMs }) => firstMs - disorderMs <= untilMs)).to;
    // Large records are sampled one by one, and perhaps all from one node. Neighbours show the clocks of the others.
    for (let at = Math.max(part.from, from - FEW_RECORDS); at < from;) at = Math.max(at + 1, (await sampleAt(at)).to);
    for (let at = to; at < Math.min(part.to, to + FEW_RECORDS);) at = Math.max(at + 1, (await sampleAt(at)).to);
    // If the samples have shown a larger step back in time than was allowed for, search again.
    return this.#disorderMs > disorderMs ? this.narrow(part, period, read) : { from, to };
  }

  #cacheSample({ from, to, records }: Chunk): TimedRange {
    if (records.length === 0) return { from, to, ...ANY_TIME };
    let firstMs = Infinity;
    let lastMs = -Infinity;
    for (const { record } of records) {
      const earliestMs = findEarliestEndMs(record);
      this.#disorderMs = Math.max(this.#disorderMs, lastMs - earliestMs);
      firstMs = Math.min(firstMs, earliestMs);
      lastMs = Math.max(lastMs, record.atMs);
    }
    for (const other of this.#samples.values()) {
      if (other.to <= from) this.#disorderMs = Math.max(this.#disorderMs, other.lastMs - firstMs);
      else if (to <= other.from) this.#disorderMs = Math.max(this.#disorderMs, lastMs - other.firstMs);
    }
    if (this.#samples.size >= SAMPLES_MAX) this.#samples.delete(this.#samples.keys().next().value!);
    const sample = { from, to, firstMs, lastMs };
    this.#samples.set(from, sample);
    return sample;
  }
}

/** Returns a range of a few records around the offset where `isBefore` changes from true to false. */
async function bisect<Sample extends OffsetRange>(
  part: OffsetRange,
  sampleAt: (offset: number) => Promise<Sample>,
  isBefore: (sample: Sample) => boolean,
): Promise<OffsetRange> {
  let { from, to } = part;
  for (let few = FEW_RECORDS; to - from > few;) {
    const middle = roundestBetween(from, to);
    const sample = await sampleAt(middle);
    if (isBefore(sample)) from = Math.min(to, Math.max(sample.to, middle + 1));
    else to = middle;
    few = Math.max(FEW_RECORDS, sample.to - middle);
  }
  return { from, to };
}

/**
 * Returns the offset between `from` and `to` that is divisible by the highest power of two. Unlike the middle, it stays
 * the same while a part grows or shrinks at its ends, so that cached samples can be used again.
 */
function roundestBetween(from: number, to: number): number {
  for (let step = 2 ** Math.ceil(Math.log2(to)); ; step /= 2) {
    const offset = Math.floor((to - 1) / step) * step;
    if (offset > from) return offset;
  }
}

/** When the first task of this record ended. */
export function findEarliestEndMs({ atMs, rows }: DecodedRecord): number {
  return rows.reduce((earliestMs, { agoMs }) => Math.min(earliestMs, atMs - findMax(agoMs)), atMs);
}

/** Returns 0 for an empty array. */
export function findMax(numbers: Uint32Array): number {
  let found = 0;
  for (let i = 0; i < numbers.length; i++) if (numbers[i]! > found) found = numbers[i]!;
  return found;
}
