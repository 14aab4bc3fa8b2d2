/**
 * Finds the entries of partition 0 of `<topic>.later` whose deletion compaction has hidden from a reader that was behind,
 * such as one that starts from a snapshot. Without this, their tasks would be counted for ever, from one snapshot to the
 * next.
 *
 * Example: the reader knows the entry at offset 40. The record at 800 has replaced it, and the tombstone at 900 has
 * deleted that one. Compaction has removed 40 and 800. So the reader meets a gap at 800, and then a tombstone that names
 * an offset which it does not know. That tombstone has the key of the entry, so offset 40 is read again.
 *
 * A reader that keeps up meets no gaps, and then this costs nothing.
 */
import type { PartitionReader } from "../../backends/task-log/partition-reader.ts";
import { ScatteredReader } from "../../backends/task-log/scattered-reader.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import { type EntryTable, hashEntryKey } from "../unresolved/entry-table.ts";

const KEYS_MAX = 50_000;
const OFFSETS_PER_CALL_MAX = 500;
/** Kafka keeps tombstones much longer. A reader that was away for less has not missed an expired one. */
const AWAY_MS_MAX = 600_000;

export class HiddenDeletions {
  readonly #reader: PartitionReader;
  readonly #table: Pick<EntryTable, "at" | "withKeys">;
  /** The hashes of the keys of those tombstones. */
  readonly #keys = new Set<number>();
  #nextOffset: number;
  /** Since the reader was last at the log's end. */
  #hasMetGap = false;
  /** By `performance.now`. Null before the first. */
  #lastReadAtMs: number | null = null;
  #wasAway = false;

  constructor(reader: PartitionReader, table: Pick<EntryTable, "at" | "withKeys">, from: number) {
    this.#reader = reader;
    this.#table = table;
    this.#nextOffset = from;
  }

  /** Call this with each record, before the table gets it. `deleted`: the offset that a tombstone names, or -1. */
  take(record: TaskRecord, deleted: number): void {
    this.#hasMetGap ||= record.offset > this.#nextOffset;
    this.#nextOffset = record.offset + 1;
    if (this.#hasMetGap && deleted >= 0 && this.#table.at(deleted) === null) this.#keys.add(hashEntryKey(record));
  }

  /**
   * Call this after each read. Returns the offsets of entries that no longer exist, or null if they cannot be found
   * without reading everything again.
   */
  async afterRead(position: number, isAtEnd: boolean): Promise<number[] | null> {
    const nowMs = performance.now();
    this.#hasMetGap ||= position > this.#nextOffset;
    this.#nextOffset = position;
    this.#wasAway ||= nowMs - (this.#lastReadAtMs ?? nowMs) > AWAY_MS_MAX;
    this.#lastReadAtMs = nowMs;
    if (this.#wasAway && this.#hasMetGap) return null;
    const deleted = this.#keys.size >= (isAtEnd ? 1 : KEYS_MAX) ? await this.#findDeleted() : [];
    if (isAtEnd) this.#hasMetGap = this.#wasAway = false;
    return deleted;
  }

  async #findDeleted(): Promise<number[] | null> {
    const unread = this.#table.withKeys(this.#keys);
    const reader = new ScatteredReader(this.#reader);
    const deleted: number[] = [];
    while (unread.length > 0) {
      const { records, missing } = await reader.read(unread.slice(0, OFFSETS_PER_CALL_MAX));
      if (records.length + missing.length === 0) return null; // the log was cut
      unread.splice(0, records.length + missing.length);
      deleted.push(...missing);
    }
    this.#keys.clear();
    return deleted;
  }
}
