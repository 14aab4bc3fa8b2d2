/**
 * The leader's cache of journal records. The dedup index has only hashes, so `row-reader.ts` needs the records
 * themselves to compare full task ids (J5). A record that is not here is fetched from Kafka.
 */
import { RowFinder } from "../../journal/row-finder.ts";
import { type JournalEntry, countTaskIds } from "../../protocol/rows.ts";
import { RecentMap } from "../../collections/recent-map.ts";

/** How many rows each of the two maps keeps. A row takes about 200 bytes. */
const ROWS_MAX = 65_536;
/** After `enlarge`, the map of older records keeps this many rows for `ENLARGED_MS`. */
const ENLARGED_ROWS_MAX = 5 * ROWS_MAX;
export const ENLARGED_MS = 60_000;
/** Each partition in a record counts as this many extra rows, because even short arrays take memory. */
const ROWS_PER_PARTITION = 4;

export class JournalRecordCache {
  readonly #newest = new RecentMap<number, RowFinder>(ROWS_MAX);
  /** Older records that were read again. They have their own map, because new records would soon push them out. */
  readonly #older = new RecentMap<number, RowFinder>(ROWS_MAX);
  #enlargedUntil = Infinity;

  at(offset: number): RowFinder | undefined {
    return this.#newest.get(offset) ?? this.#older.get(offset);
  }

  addNewest(entries: readonly JournalEntry[]): void {
    for (const entry of entries) add(this.#newest, entry);
  }

  addOlder(entries: readonly JournalEntry[]): void {
    for (const entry of entries) add(this.#older, entry);
  }

  /** Keeps more of the older records for a while. Called when many reads of the journal are under way at once. */
  enlarge(now: number): void {
    this.#enlargedUntil = now + ENLARGED_MS;
    this.#older.resize(ENLARGED_ROWS_MAX);
  }

  advance(now: number): void {
    if (now < this.#enlargedUntil) return;
    this.#enlargedUntil = Infinity;
    this.#older.resize(ROWS_MAX);
  }

  clear(): void {
    this.#newest.clear();
    this.#older.clear();
  }
}

function add(records: RecentMap<number, RowFinder>, entry: JournalEntry): void {
  const { offset, rows } = entry;
  const idCount = countTaskIds(rows);
  if (idCount === 0 || records.get(offset) !== undefined) return;
  records.set(offset, new RowFinder(entry), idCount + ROWS_PER_PARTITION * rows.length);
}
