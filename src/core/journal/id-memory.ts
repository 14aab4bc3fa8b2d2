/**
 * What this node remembers of task ids: a Bloom filter that says whether an id was seen, and an index of the journal's
 * rows. Every node builds both from the grants and the journal.
 *
 * GUARANTEE: every id in the index is in the filter. So an id that the filter does not know has no row in the index.
 */
import { BloomFilter } from "../../../native-ish/bloom.ts";
import { filterParameters } from "../replication/filter-size.ts";
import { RecentMap } from "../recent-map.ts";
import type { FilterSettings } from "../settings.ts";
import { wordAt, type Word } from "./ends.ts";
import { IdIndex, type IndexedRow } from "./id-index.ts";
import type { JournalEntry, JournalRows, ListedIds, RowsEnd } from "./rows.ts";

/** The node remembers when each of the newest journal records was written, up to this many records. */
export const TIMES_MAX = 32_768;
/** The index reads the slots of this many rows ahead. */
const PREPARED_ROWS = 64;

export class IdMemory {
  /** The index has every row of the journal below this offset. */
  readTo = 0;
  /** When the newest records of the journal were written, by offset. */
  readonly #times = new RecentMap<number, number>(TIMES_MAX);
  /** Records that the journal lost and has again. Each key is the record's old offset and its time. */
  readonly #formerPlaces = new RecentMap<string, true>(TIMES_MAX);
  readonly #index: IdIndex;
  readonly #filter: BloomFilter;

  constructor(settings: FilterSettings) {
    this.#index = new IdIndex(settings.remember);
    const { blocks, k, seed } = filterParameters(settings);
    this.#filter = new BloomFilter({
      blocks,
      k,
      seed,
      generationsMax: settings.generations,
      capacity: settings.capacityPerGeneration,
      openGenerationId: 1,
    });
  }

  get count(): number {
    return this.#index.count;
  }

  /** How many segments of the index were opened; see `IdIndex`. */
  get segments(): number {
    return this.#index.opened;
  }

  /** The filter's fill, and its expected share of wrong hits. */
  get outlook(): { readonly fill: number; readonly falsePositiveRate: number } {
    return this.#filter.outlook();
  }

  has(hi: number, lo: number): boolean {
    return this.#filter.has(hi, lo);
  }

  /** Adds an id to the filter. Returns whether the filter knew it. */
  meet(hi: number, lo: number): boolean {
    return this.#filter.testAndAdd(hi, lo);
  }

  meetMany(pairs: Uint32Array): void {
    this.#filter.addMany(pairs);
  }

  /** Like `meet`, for many ids. Writes a byte per id: 0 if the id is certainly new. */
  meetNew(pairs: Uint32Array, seenOut: Uint8Array): void {
    this.#filter.testAndAddMany(pairs, seenOut);
  }

  /** Like `meetNew`, but compares with the newest ids only. Returns how many ids are new. */
  hear(pairs: Uint32Array, seenOut: Uint8Array): number {
    return this.#filter.testAndAddOpenMany(pairs, seenOut);
  }

  find(hi: number, lo: number): IndexedRow[] {
    return this.#index.find(hi, lo);
  }

  /** Takes the next records of the journal. `next`: the node has read the journal up to this offset. */
  read(entries: readonly JournalEntry[], next: number, skipped = false): void {
    if (next < this.readTo) this.#loses(next);
    if (skipped) this.#times.clear();
    for (const { offset, atMs, rows, formerOffset } of entries) {
      for (const some of rows) if (some.hashes.length > 0) this.#add(offset, some);
      this.#times.set(offset, atMs);
      if (formerOffset !== undefined) this.#formerPlaces.set(`${formerOffset} ${atMs}`, true);
    }
    this.readTo = next;
  }

  #loses(from: number): void {
    const known = this.#times.entries();
    this.#times.clear();
    for (const [offset, atMs] of known) if (offset < from) this.#times.set(offset, atMs);
  }

  /** Like `read`, but takes a list of the task ids instead of the records. */
  readList({ from, hashes, rows }: ListedIds, next: number): void {
    this.#times.clear();
    this.#filter.addMany(hashes);
    for (let i = 0; i < rows.length; i++)
      this.#addRow(hashes, i, from + Math.floor(rows[i]! / 4), (rows[i]! % 4) as Word);
    this.readTo = next;
  }

  /** Compares the time too: after the journal lost records, other records can have their offsets (J10). */
  hasRead(rows: RowsEnd): boolean {
    const isOld = rows.end <= Math.min(this.readTo, this.#times.oldestKey ?? Infinity);
    return isOld || this.remembers(rows);
  }

  /** Unlike `hasRead`, this returns false for a record that is so old that its time was forgotten. */
  remembers({ end, atMs }: RowsEnd): boolean {
    return this.#times.get(end - 1) === atMs || this.#formerPlaces.get(`${end - 1} ${atMs}`) === true;
  }

  #add(offset: number, { hashes, ends }: JournalRows): void {
    this.#filter.addMany(hashes);
    for (let i = 0; 2 * i < hashes.length; i++) this.#addRow(hashes, i, offset, wordAt(ends, i));
  }

  #addRow(hashes: Uint32Array, i: number, offset: number, word: Word): void {
    if (i % PREPARED_ROWS === 0) this.#index.prepare(hashes, i, Math.min(i + PREPARED_ROWS, hashes.length / 2));
    if (hashes[2 * i] === 0 && hashes[2 * i + 1] === 0) return; // the node that wrote the row had forgotten the id
    if (!this.#index.add(hashes[2 * i]!, hashes[2 * i + 1]!, offset, word)) return;
    // The filter forgets its oldest generation when the index forgets its oldest segment.
    this.#filter.rotate(this.#filter.openGenerationId + 1);
    this.#filter.addMany(hashes);
  }
}
