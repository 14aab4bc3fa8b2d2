/**
 * Encodes a node's rows and decodes the journal's records for all its readers, and spares them the costly records. Most
 * are cheap, because they have one group of rows for each partition. But each decision has a group of its own. In a
 * flood of closes or reruns, the node that writes these groups would decode them when it follows the journal, and again
 * for the index of unresolved tasks and the searches by id.
 *
 * Invariant: the result depends on the bytes alone. So a record is kept by its bytes, and not by its offset, where a
 * journal that lost records can have another one (J10).
 */
import { RecentMap } from "../../core/collections/recent-map.ts";
import type { NamedRows } from "../../wire/journal-columns.ts";
import {
  type DecodedRecord,
  encodeJournal,
  type JournalHead,
  mayHaveDecisions,
  readJournalRecord,
} from "../../wire/journal-record.ts";

/** Of encoded records. */
const KEPT_BYTES = 4 * 1024 * 1024;

export class RecordCodec {
  /** By the hash of the bytes. */
  readonly #kept = new RecentMap<number, { readonly bytes: Uint8Array; readonly record: DecodedRecord }>(KEPT_BYTES);

  /** Returns one or more records. Neither they nor the columns of `rows` may change afterwards. */
  encode(head: JournalHead, rows: readonly NamedRows[]): Uint8Array[] {
    const hasDecisions = rows.some(({ decision }) => decision !== undefined);
    return encodeJournal(head, rows, hasDecisions ? (bytes, record) => this.#keep(bytes, record) : undefined);
  }

  /** Returns null if this is not a journal record. @throws NewerFormatError */
  decode(value: Uint8Array | null): DecodedRecord | null {
    if (value === null || !mayHaveDecisions(value)) return readJournalRecord(value);
    const kept = this.#kept.get(Bun.hash.xxHash32(value));
    if (kept !== undefined && Buffer.compare(kept.bytes, value) === 0) return kept.record;
    // A record has views of its bytes. With those of `value`, a kept one would hold its whole fetch response.
    const bytes = new Uint8Array(value);
    const record = readJournalRecord(bytes);
    this.#keep(bytes, record);
    return record;
  }

  #keep(bytes: Uint8Array, record: DecodedRecord | null): void {
    if (record !== null) this.#kept.set(Bun.hash.xxHash32(bytes), { bytes, record }, bytes.length);
  }
}
