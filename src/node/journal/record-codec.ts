/**
 * Encodes a node's rows, and decodes the journal's records for all its readers. It keeps those that are costly to decode.
 * Most are cheap, because they have one group of rows for each partition. But each decision has a group of its own. In
 * a flood of closes or reruns, the node that writes these groups would decode them when it follows the journal, and
 * again for the index of unresolved tasks and the searches by id.
 *
 * Invariant: a kept record is used only for equal bytes. Its offset would not do, because a journal that lost records
 * has others at their offsets (J10).
 */
import { RecentMap } from "../../core/collections/recent-map.ts";
import type { NamedRows } from "./format/journal-columns.ts";
import { type DecodedRecord, encodeJournal, type JournalHead, readJournalRecord } from "./format/journal-record.ts";

/** Of encoded records. Decoded, they take about five times as much. */
const KEPT_BYTES = 4 * 1024 * 1024;
const DECISIONS_MIN = 8;

export class RecordCodec {
  /** By the hash of the bytes. */
  readonly #kept = new RecentMap<number, { readonly bytes: Uint8Array; readonly record: DecodedRecord }>(KEPT_BYTES);

  /** Returns one or more records. They can be kept, so neither they nor any part of the arguments may change. */
  encode(head: JournalHead, rows: readonly NamedRows[]): Uint8Array[] {
    return encodeJournal(head, rows, isCostly(rows) ? (bytes, record) => this.#keep(bytes, record) : undefined);
  }

  /** Returns null if this is not a journal record. @throws NewerFormatError */
  decode(value: Uint8Array | null): DecodedRecord | null {
    if (value === null) return null;
    const kept = this.#kept.get(Bun.hash.xxHash32(value));
    if (kept !== undefined && Buffer.compare(kept.bytes, value) === 0) return kept.record;
    // The record and the cache share one copy. With `value` itself, they would hold its whole fetch response.
    const bytes = new Uint8Array(value);
    const record = readJournalRecord(bytes);
    this.#keep(bytes, record);
    return record;
  }

  #keep(bytes: Uint8Array, record: DecodedRecord | null): void {
    if (record !== null && isCostly(record.rows))
      this.#kept.set(Bun.hash.xxHash32(bytes), { bytes, record }, bytes.length);
  }
}

function isCostly(rows: readonly NamedRows[]): boolean {
  return rows.filter(({ decision }) => decision !== undefined).length >= DECISIONS_MIN;
}
