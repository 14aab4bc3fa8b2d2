/**
 * What this node remembers of task ids, so that it can recognise a duplicate long after the first record was committed.
 * Every node keeps this memory, because any node may become the leader. It has three parts:
 *
 * - The index (`IdIndex`) maps the hash of a task id to its rows in the journal, the Kafka topic that records how each
 *   task ended. It is built only by reading the journal, and has Bloom filters of its ids.
 * - A Bloom filter of the newest grants covers the tasks that have no row yet.
 * - `hangs` lists the tasks whose handlers ignore their abort and still run.
 *
 * Example: "pay-7" is granted at offset 10. No filter knows it, so it is certainly new, and it enters the filter of
 * grants. It is executed, its row is written at journal offset 500, and `read` puts that into the index. When "pay-7"
 * comes again at offset 9,000, a filter knows it. The leader then calls `find`, and compares the full id at offset 500.
 *
 * Invariant: each segment of the index has a filter with all its ids. So an id that `testAndAddClaimed` calls new has
 * no row in the index, and no handler that hangs. A hit in a filter proves nothing: it only costs a look-up.
 *
 * `core/node.ts` passes in the journal's records, and `Replica` the replicated grants. On the leader,
 * `verdicts/claims.ts` asks the filters and `dedup/dedup-lookup.ts` the index. Hashes come as two 32-bit halves, `hi`
 * and `lo`, or as `pairs` of them.
 */
import { BloomFilter } from "../../../native-ish/bloom.ts";
import { topicIndexOf } from "../protocol/identity.ts";
import { filterParameters } from "../protocol/filter-size.ts";
import { RecentMap } from "../collections/recent-map.ts";
import type { FilterSettings } from "../protocol/settings.ts";
import { type RowKind, rowKindAt } from "../protocol/row-kinds.ts";
import { IdIndex, type IndexedRow, type WindowSize } from "./id-index.ts";
import { HangingHandlers } from "./hanging-handlers.ts";
import { LastSuccesses } from "./last-successes.ts";
import { RecentLateCancels } from "./late-cancels.ts";
import type { JournalEntry, JournalRows, ListedIds, RowsEnd } from "../protocol/rows.ts";
import { timeBetween } from "./topic-window.ts";

/** The node remembers when each of the newest journal records was written, up to this many records. */
export const TIMES_MAX = 32_768;
/** The filter of grants has two generations. Each has this part of `capacityPerGeneration`, and is filled to 80 %. */
const GRANTS_PART = 1 / 4;

export class IdMemory {
  /** The index has every row of the journal below this offset. */
  readTo = 0;
  /** The node still reads what the journal had at its start. If it leads meanwhile, tasks with an id wait (J4). */
  isReplaying = false;
  /** When the newest records of the journal were written, by offset. */
  readonly #times = new RecentMap<number, number>(TIMES_MAX);
  /** Records that the journal lost and has again. Each key is the record's old offset and its time. */
  readonly #formerOffsets = new RecentMap<string, true>(TIMES_MAX);
  readonly #index: IdIndex;
  readonly hangs = new HangingHandlers();
  readonly lateCancels = new RecentLateCancels();
  readonly lastSuccesses = new LastSuccesses();
  /** The task ids of the newest grants, of all topics. Until an id has a row, the grant table knows it too (J4). */
  readonly #grants: BloomFilter;

  constructor(settings: FilterSettings) {
    const parameters = filterParameters(settings);
    this.#index = new IdIndex(settings.remember, parameters);
    this.#grants = new BloomFilter({
      ...parameters,
      blocks: Math.ceil(GRANTS_PART * parameters.blocks),
      generationsMax: 2,
      capacity: Math.ceil(0.8 * GRANTS_PART * settings.capacityPerGeneration),
      openGenerationId: 1,
    });
  }

  get count(): number {
    return this.#index.count;
  }

  /**
   * Counts the task ids whose newest row is at offset `from` or later, and before `to`. It can search a whole segment.
   */
  countBetween(from: number, to: number): number {
    return this.#index.countBetween(from, to);
  }

  /** One entry for each topic that has task ids. */
  get windows(): readonly WindowSize[] {
    return this.#index.sizes;
  }

  /** A node that reads the journal from this offset on gets the same dedup windows, and knows the same hangs. */
  get neededFrom(): number {
    return this.windows.reduce((from, { offset }) => Math.min(from, offset), Math.min(this.readTo, this.hangs.from));
  }

  /** The fill of the filter of grants, and the expected share of wrong hits in all filters that a task meets. */
  get outlook(): { readonly fill: number; readonly falsePositiveRate: number } {
    const { fill, falsePositiveRate } = this.#grants.outlook();
    return { fill, falsePositiveRate: falsePositiveRate + this.#index.falsePositiveRate };
  }

  has(hi: number, lo: number): boolean {
    const pair = Uint32Array.of(hi, lo);
    const seen = new Uint8Array(1);
    this.#grants.hasMany(pair, seen);
    this.#markKnown(pair, seen);
    return seen[0] !== 0;
  }

  /** Adds an id to the filter of grants. Returns whether this filter knew it. */
  testAndAddGrant(hi: number, lo: number): boolean {
    return this.#grantsWithRoom().testAndAdd(hi, lo);
  }

  addGrants(pairs: Uint32Array): void {
    this.#grantsWithRoom().addMany(pairs);
  }

  /**
   * Adds ids of one topic to the filter of grants, and asks all filters. Writes a byte per id: 0 if it is certainly
   * new.
   */
  testAndAddClaimed(pairs: Uint32Array, seenOut: Uint8Array, topic: number): void {
    this.#grantsWithRoom().testAndAddMany(pairs, seenOut);
    this.#markKnown(pairs, seenOut, topic);
  }

  /**
   * The cheaper form for a node that applies the leader's grants: asks only about the newest grants. Returns how many
   * are new.
   */
  testAndAddReplicated(pairs: Uint32Array, seenOut: Uint8Array): number {
    return this.#grantsWithRoom().testAndAddOpenMany(pairs, seenOut);
  }

  #grantsWithRoom(): BloomFilter {
    if (this.#grants.isFull) this.#grants.rotate(this.#grants.openGenerationId + 1);
    return this.#grants;
  }

  #markKnown(pairs: Uint32Array, seenOut: Uint8Array, topic?: number): void {
    this.#index.markSeen(pairs, seenOut, topic);
    this.hangs.markSeen(pairs, seenOut);
  }

  /** Without `topic`, it searches all topics. */
  find(hi: number, lo: number, topic?: number): IndexedRow[] {
    return this.#index.find(hi, lo, topic);
  }

  /** The hangs stay, because their rows may be read twice. */
  beginReplay(): void {
    this.isReplaying = true;
    this.readTo = 0;
    this.#index.clear();
    this.#times.clear();
  }

  endReplay(): void {
    this.isReplaying = false;
  }

  /**
   * Takes the next records of the journal. `next`: the node has read the journal up to this offset. `skipped`: the
   * retention deleted some records before this node read them.
   */
  read(entries: readonly JournalEntry[], next: number, skipped = false): void {
    if (next < this.readTo) this.#truncateAt(next);
    if (skipped) this.#times.clear();
    for (const entry of entries) {
      const { offset, atMs, rows, formerOffset } = entry;
      for (const some of joinSingleRows(rows)) if (some.hashes.length > 0) this.#add(entry, some);
      this.hangs.read(entry);
      this.lateCancels.read(entry);
      this.lastSuccesses.read(entry);
      this.#times.set(offset, atMs);
      if (formerOffset !== undefined) this.#formerOffsets.set(`${formerOffset} ${atMs}`, true);
    }
    this.readTo = next;
  }

  /** Kafka has truncated the journal at `from`. */
  #truncateAt(from: number): void {
    this.#index.lostFrom(from);
    const known = this.#times.entries();
    this.#times.clear();
    for (const [offset, atMs] of known) if (offset < from) this.#times.set(offset, atMs);
  }

  /**
   * Like `read`, but takes a list of the task ids instead of the records. Each number in `rows` is
   * 4 * (the journal offset - `from.offset`) + the row's `DedupClass`.
   */
  readList({ from, to, topics, hangs }: ListedIds, next: number): void {
    this.#times.clear();
    for (const { topic, hashes, rows, kinds } of topics) {
      const offsetAt = (i: number): number => from.offset + Math.floor(rows[i]! / 4);
      const timeAt = (i: number): number => timeBetween(from, to, offsetAt(i));
      this.#index.add(topic, { hashes, offsetAt, kindAt: (i) => (kinds?.[i] ?? rows[i]! % 4) as RowKind, timeAt });
    }
    for (const entry of hangs) this.hangs.read(entry);
    this.readTo = next;
  }

  /**
   * Whether the index has the journal record that a commit refers to, which is the one at `rows.end - 1`. It compares
   * the time too, because after a truncation other records can have the same offsets (J10).
   */
  hasRead(rows: RowsEnd): boolean {
    const isOld = rows.end <= Math.min(this.readTo, this.#times.oldestKey ?? Infinity);
    return isOld || this.remembers(rows);
  }

  /** Unlike `hasRead`, this returns false for a record that is so old that its time was forgotten. */
  remembers({ end, atMs }: RowsEnd): boolean {
    return this.#times.get(end - 1) === atMs || this.#formerOffsets.get(`${end - 1} ${atMs}`) === true;
  }

  /** `ends` has the outcome of each row. It is empty if all tasks were executed. */
  #add({ offset, atMs }: JournalEntry, { partitionId, hashes, ends }: IndexedColumns): void {
    const rows = {
      hashes,
      areAlike: ends.length === 0,
      offsetAt: () => offset,
      kindAt: (i: number) => rowKindAt(ends, i),
      timeAt: () => atMs,
    };
    this.#index.add(topicIndexOf(partitionId), rows);
  }
}

type IndexedColumns = Pick<JournalRows, "partitionId" | "hashes" | "ends">;

/** A flood of closes or reruns has many groups of one row, which the index takes slowly. So neighbours are joined. */
function joinSingleRows(groups: readonly JournalRows[]): IndexedColumns[] {
  const joined: IndexedColumns[] = [];
  for (let from = 0, to = 0; from < groups.length; from = to) {
    const { partitionId } = groups[from]!;
    while (groups[to]?.partitionId === partitionId && isSingleRow(groups[to]!)) to++;
    if (to === from) {
      joined.push(groups[to++]!);
      continue;
    }
    const hashes = new Uint32Array(2 * (to - from));
    const ends = new Uint8Array(to - from);
    for (let i = 0; i < ends.length; i++) {
      const group = groups[from + i]!;
      hashes[2 * i] = group.hashes[0]!;
      hashes[2 * i + 1] = group.hashes[1]!;
      ends[i] = group.ends[0]!;
    }
    joined.push({ partitionId, hashes, ends });
  }
  return joined;
}

function isSingleRow({ hashes, ends }: JournalRows): boolean {
  return hashes.length === 2 && ends.length === 1;
}

export type Remembered = Pick<IdMemory, "countBetween" | "find" | "neededFrom" | "readTo" | "windows">;
