/**
 * The in-memory dedup index. For the hash of a task id, it finds the journal rows about that task: the offset of each
 * row's journal record, and its `DedupClass`. An equal hash proves nothing, so the caller must compare the full task id
 * in the journal. `IdMemory` owns the index and fills it.
 *
 * Each topic has its own dedup window (its newest task ids), and all share the budget `remember`. When it is used up,
 * the topics with the most ids forget their oldest. So a burst in one topic cannot push out the ids of a quiet one
 * (J12).
 */
import type { EstimatedParameters } from "../../../native-ish/bloom.ts";
import { type IndexedRow, ROW_BYTES } from "./id-segment.ts";
import { type NewRows, TopicWindow } from "./topic-window.ts";

export type { IndexedRow } from "./id-segment.ts";

/**
 * A topic's share fills this many segments. With the open one, it has 100 to 125 % of the ids that it must remember.
 */
export const SEGMENTS_FULL = 4;
/** A topic begins with a small segment, to save memory. */
const IDS_AT_FIRST = 8_192;
const GROWTH = 3;

/** Memory of a full index, in bytes, if each task id has one row. */
export function idIndexBytes(remember: number): number {
  return ((SEGMENTS_FULL + 1) / SEGMENTS_FULL) * remember * ROW_BYTES;
}

export interface WindowSize {
  readonly topic: number;
  readonly ids: number;
  /** How many task ids a topic may keep now. If it has so many, each new id pushes an old one out. */
  readonly share: number;
  /** The oldest journal record that the window covers, and when it was written. */
  readonly offset: number;
  readonly atMs: number;
}

export class IdIndex {
  readonly #remember: number;
  readonly #filter: EstimatedParameters;
  readonly #windows = new Map<number, TopicWindow>();

  constructor(remember: number, filter: EstimatedParameters) {
    this.#remember = remember;
    this.#filter = filter;
  }

  clear(): void {
    this.#windows.clear();
  }

  get count(): number {
    return this.#windows.values().reduce((sum, { count }) => sum + count, 0);
  }

  /** Counts the task ids whose newest row is at a journal offset in [from, to). */
  countBetween(from: number, to: number): number {
    return this.#windows.values().reduce((sum, window) => sum + window.countBetween(from, to), 0);
  }

  get sizes(): readonly WindowSize[] {
    const share = this.#share();
    return [...this.#windows].map(([topic, { count, from }]) => ({ topic, ids: count, share, ...from }));
  }

  /** The highest rate among the topics. */
  get falsePositiveRate(): number {
    return this.#windows.values().reduce((most, { falsePositiveRate }) => Math.max(most, falsePositiveRate), 0);
  }

  /** Whenever the topic's open segment is full, all topics are trimmed to their share, and a new segment is opened. */
  add(topic: number, rows: NewRows): void {
    let window = this.#windows.get(topic);
    if (window === undefined) this.#windows.set(topic, (window = new TopicWindow(this.#filter)));
    for (let i = window.add(rows, 0); 2 * i < rows.hashes.length; i = window.add(rows, i)) {
      const share = this.#share();
      const segmentIds = Math.ceil(share / SEGMENTS_FULL);
      for (const each of this.#windows.values()) each.trimTo(share, segmentIds);
      window.open(Math.min(segmentIds, this.#nextSegmentSize(window)), {
        offset: rows.offsetAt(i),
        atMs: rows.timeAt(i),
      });
    }
  }

  /**
   * The size of a topic's next segment. It grows with the topic, but within bounds: an open segment is mostly empty
   * memory.
   */
  #nextSegmentSize({ count }: TopicWindow): number {
    const even = this.#remember / SEGMENTS_FULL / this.#windows.size;
    return Math.ceil(Math.max(IDS_AT_FIRST, count / SEGMENTS_FULL, Math.min(GROWTH * count, even)));
  }

  /** How many ids a topic may keep. Topics with few ids keep them all. The others get equal shares of the rest. */
  #share(): number {
    const counts = [...this.#windows.values()].map(({ count }) => count).sort((a, b) => a - b);
    let left = this.#remember;
    for (const [i, count] of counts.entries()) {
      const share = Math.ceil(left / (counts.length - i));
      if (count >= share || i === counts.length - 1) return Math.max(1, share);
      left -= count;
    }
    return left;
  }

  /**
   * Call this when the journal has lost its records from `offset` on. It removes no rows. It only moves the start of
   * each later segment back to `offset`, because new records will get those offsets (J10).
   */
  lostFrom(offset: number): void {
    for (const window of this.#windows.values()) window.lostFrom(offset);
  }

  /** Sets `seenOut[i]` to 1 if the filters know hash `i`. Without `topic`, it asks those of all topics. */
  markSeen(hashes: Uint32Array, seenOut: Uint8Array, topic?: number): void {
    if (topic !== undefined) this.#windows.get(topic)?.markSeen(hashes, seenOut);
    else for (const window of this.#windows.values()) window.markSeen(hashes, seenOut);
  }

  /** Returns all rows with this hash. Without `topic`, it searches all topics. */
  find(hi: number, lo: number, topic?: number): IndexedRow[] {
    const found: IndexedRow[] = [];
    if (topic !== undefined) this.#windows.get(topic)?.find(hi, lo, found);
    else for (const window of this.#windows.values()) window.find(hi, lo, found);
    return found;
  }
}
