/**
 * Decodes the journal's records for all readers of a node, and spares them from decoding the same one again. Most
 * records are cheap, because they have one group of rows for each partition. But each decision has a group of its own.
 * After a flood of closes or reruns, the index of unresolved tasks and the searches by id would decode thousands of
 * groups that the node has decoded seconds before.
 *
 * Invariant: the result depends on the bytes alone. A journal that lost records has others at their offsets (J10), so
 * a kept record is used only if its bytes are equal.
 */
import { RecentMap } from "../../core/collections/recent-map.ts";
import type { TaskRecord } from "../../task-log/task-log.ts";
import { type DecodedRecord, readJournalRecord } from "../../wire/journal-record.ts";

/** Of encoded records. Decoded, they take about five times as much. */
const KEPT_BYTES = 4 * 1024 * 1024;
const DECISIONS_MIN = 8;

export class RecordDecoder {
  readonly #kept = new RecentMap<number, { readonly bytes: Uint8Array; readonly record: DecodedRecord }>(KEPT_BYTES);

  /** Returns null if this is not a journal record. @throws NewerFormatError */
  decode({ offset, value }: Pick<TaskRecord, "offset" | "value">): DecodedRecord | null {
    if (value === null) return null;
    const kept = this.#kept.get(offset);
    if (kept !== undefined && Buffer.compare(kept.bytes, value) === 0) return kept.record;
    // A record has views of its bytes. With those of `value`, a kept one would hold its whole fetch response.
    const bytes = new Uint8Array(value);
    const record = readJournalRecord(bytes);
    if (record !== null && record.rows.filter(({ decision }) => decision !== undefined).length >= DECISIONS_MIN)
      this.#kept.set(offset, { bytes, record }, bytes.length);
    return record;
  }
}
