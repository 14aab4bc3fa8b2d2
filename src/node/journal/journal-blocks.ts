/**
 * A coarse index of the journal in memory, so that an operator's search (`journal-search.ts`) reads only a small part.
 * It divides the journal into at most 256 blocks, and keeps the outcomes, the times and the task offsets that occur in
 * each. The journal cannot simply be bisected, because its rows are in no strict order: clocks differ, tasks end in any
 * order, and a topic that is created again begins at offset 0.
 *
 * A journal record has many rows, one for each task that ended. `ends` means their outcomes. In a record it has one per
 * row, and is empty if all tasks were executed. In a block or a filter it is a bit mask.
 */
import { JournalOutcome } from "../../core/protocol/outcomes.ts";
import type { NamedPosition } from "../../admin/api/task-end.ts";
import type { LogEnds } from "../../backends/task-log/task-log.ts";
import type { NamedRows } from "./format/journal-columns.ts";
import type { Contents, DecodedRecord } from "./format/journal-record.ts";
import {
  ANY_TIME,
  findEarliestEndMs,
  findMax,
  JournalTimes,
  type OffsetRange,
  type Period,
  type TimedRange,
} from "./journal-times.ts";

/** At this number of blocks, neighbouring blocks are merged in pairs. */
export const BLOCKS_MAX = 256;
const BLOCK_RECORDS_MIN = 64;

/** A block ends where the next one begins. */
interface Block {
  readonly from: number;
  ends: number; // the outcomes that the block's rows have, one bit per `JournalOutcome`
  firstMs: number;
  lastMs: number;
}

export interface RowFilter extends Period {
  readonly topic: string; // "" for all topics
  readonly ends: number; // the outcomes to search for, one bit per `JournalOutcome`
}

/**
 * Returns the bit of a `JournalOutcome`. Outcomes from 31 on, which only a later version can write, share the last bit.
 */
export function outcomeBit(end: number): number {
  return 1 << Math.min(end, 31);
}

/** No outcome has the number 0, so its bit is used for the pauses and resumes of topics. */
export const PAUSE_BIT = 1;

export class JournalBlocks {
  readonly times = new JournalTimes();
  /** Counts the calls of `beginAgainAt`. After each, other records can have the offsets that were read before. */
  rewinds = 0;
  /** The blocks cover the journal up to this offset. */
  #next = 0;
  #blocks: Block[] = [];
  #recordsPerBlock = BLOCK_RECORDS_MIN;
  /** By partition: the lowest and the highest task offset in the first block, then in the second block, and so on. */
  readonly #offsets = new Map<string, Float64Array>();
  #skipped: OffsetRange = { from: 0, to: 0 };

  /** The part before the first block. This node has not read it, so it can have any row. */
  get skipped(): OffsetRange {
    return this.#skipped;
  }

  /** Sets the offset where this node begins to read the journal. Call this before the first `add`. */
  beginAt(offset: number, { logStart, logEnd }: LogEnds): void {
    this.#next = offset;
    // Size the blocks for the journal's length now. Otherwise the large blocks that come from checkpoints would soon be
    // merged with each other.
    while (this.#recordsPerBlock * (BLOCKS_MAX / 2) < logEnd - offset) this.#recordsPerBlock *= 2;
    if (offset > logStart) this.#skipped = { from: logStart, to: offset };
  }

  /** Call this for every journal record, in order. */
  add(offset: number, record: DecodedRecord): void {
    const { atMs, rows, pause } = record;
    const firstMs = findEarliestEndMs(record);
    this.#next = offset + 1;
    this.times.recordFollowed(firstMs, atMs);
    const block = this.#openBlock(offset);
    if (pause !== undefined) extendBlock(block, PAUSE_BIT, pause.at, Math.max(pause.at, atMs));
    for (const some of rows) {
      const { ends } = some;
      const bits =
        ends.length === 0 ? outcomeBit(JournalOutcome.executed) : ends.reduce((all, end) => all | outcomeBit(end), 0);
      extendBlock(block, bits, firstMs, atMs);
      this.#addOffsets(some);
    }
  }

  /** Summarises the blocks that overlap this range, for a checkpoint. */
  summarizeRange(from: number, to: number): Contents {
    const found = [...this.#blocks.keys()].filter((i) => this.#blocks[i]!.from < to && this.#endOf(i) > from);
    const blocks = found.map((i) => this.#blocks[i]!);
    return {
      ends: blocks.reduce((bits, { ends }) => bits | ends, 0),
      firstMs: Math.min(...blocks.map(({ firstMs }) => firstMs)),
      lastMs: Math.max(...blocks.map(({ lastMs }) => lastMs)),
      offsets: [...this.#offsets].flatMap(([partition, all]) => {
        const lowest = Math.min(...found.map((i) => all[2 * i]!));
        const highest = Math.max(...found.map((i) => all[2 * i + 1]!));
        return lowest <= highest ? [[partition, lowest, highest] as const] : [];
      }),
    };
  }

  /**
   * Call this instead of `add` for records that this node skips because it has read their checkpoint. A checkpoint is
   * one journal record that summarises the range [from, to).
   */
  addPart(from: number, to: number, { ends, firstMs, lastMs, offsets }: Contents): void {
    extendBlock(this.#openBlock(from), ends, firstMs, lastMs);
    for (const [partition, lowest, highest] of offsets) this.#widen(partition, lowest, highest);
    this.#next = to;
  }

  /** Call this before the journal is read again from this offset on. The part before it then counts as skipped. */
  beginAgainAt(offset: number): void {
    this.rewinds++;
    this.#skipped = { from: 0, to: offset };
    this.times.forget();
    this.#next = offset;
    this.#blocks = [];
    this.#recordsPerBlock = BLOCK_RECORDS_MIN;
    this.#offsets.clear();
  }

  #openBlock(offset: number): Block {
    const last = this.#blocks.at(-1);
    if (last !== undefined && offset < last.from + this.#recordsPerBlock) return last;
    if (this.#blocks.length === BLOCKS_MAX) this.#merge();
    const opened = { from: offset, ends: 0, firstMs: Infinity, lastMs: -Infinity };
    this.#blocks.push(opened);
    return opened;
  }

  #merge(): void {
    const half = BLOCKS_MAX / 2;
    this.#recordsPerBlock *= 2;
    this.#blocks = Array.from({ length: half }, (_, i) => {
      const first = this.#blocks[2 * i]!;
      const second = this.#blocks[2 * i + 1]!;
      extendBlock(first, second.ends, second.firstMs, second.lastMs);
      return first;
    });
    for (const [key, old] of this.#offsets) {
      const merged = noOffsets();
      for (let i = 0; i < half; i++) {
        merged[2 * i] = Math.min(old[4 * i]!, old[4 * i + 2]!);
        merged[2 * i + 1] = Math.max(old[4 * i + 1]!, old[4 * i + 3]!);
      }
      this.#offsets.set(key, merged);
    }
  }

  /** The tasks' offsets are `base` plus each of `deltas`. Without deltas, they are `count` offsets in a row. */
  #addOffsets({ topic, partition, offsets: { base, count, deltas } }: NamedRows): void {
    this.#widen(`${topic}:${partition}`, base, base + (deltas.length === 0 ? count - 1 : findMax(deltas)));
  }

  #widen(partition: string, lowest: number, highest: number): void {
    const offsets = this.#offsets.getOrInsertComputed(partition, noOffsets);
    const at = 2 * (this.#blocks.length - 1);
    offsets[at] = Math.min(offsets[at]!, lowest);
    offsets[at + 1] = Math.max(offsets[at + 1]!, highest);
  }

  /** Returns the blocks that can have a row about the record at this position, the newest first. */
  blocksWith({ topic, partition, offset }: NamedPosition): readonly OffsetRange[] {
    const offsets = this.#offsets.get(`${topic}:${partition}`) ?? noOffsets();
    const blocks = this.#blocks.map(({ from }, i) => ({ from, to: this.#endOf(i) }));
    return blocks.filter((_, i) => offsets[2 * i]! <= offset && offset <= offsets[2 * i + 1]!).toReversed();
  }

  /** Returns the parts that can have such rows, the oldest first. The last is what this node has still to read. */
  partsWithin({ topic, sinceMs, untilMs, ends }: RowFilter, logEnd: number): readonly TimedRange[] {
    const ofTopic = [...this.#offsets].filter(([partition]) => partition.startsWith(`${topic}:`));
    const blocks = this.#blocks.flatMap((block, i) => {
      const { from, firstMs, lastMs } = block;
      if ((block.ends & ends) === 0 || lastMs < sinceMs || firstMs > untilMs) return [];
      const hasPause = (block.ends & ends & PAUSE_BIT) !== 0;
      const hasTopic = topic === "" || hasPause || ofTopic.some(([, offsets]) => offsets[2 * i]! < Infinity);
      return hasTopic ? [{ from, to: this.#endOf(i), firstMs, lastMs }] : [];
    });
    const parts = [{ ...this.#skipped, ...ANY_TIME }, ...blocks, { from: this.#next, to: logEnd, ...ANY_TIME }];
    return parts.filter(({ from, to }) => from < to);
  }

  #endOf(block: number): number {
    return this.#blocks[block + 1]?.from ?? this.#next;
  }
}

function extendBlock(block: Block, ends: number, firstMs: number, lastMs: number): void {
  block.ends |= ends;
  block.firstMs = Math.min(block.firstMs, firstMs);
  block.lastMs = Math.max(block.lastMs, lastMs);
}

function noOffsets(): Float64Array {
  return Float64Array.from({ length: 2 * BLOCKS_MAX }, (_, i) => (i % 2 === 0 ? Infinity : -Infinity));
}
