/**
 * Reads and writes snapshots; `journal-window.ts` decides when. A snapshot has those rows of the journal's old records
 * that the dedup window still remembers, so that the retention can delete the records (J12). It is written into the
 * journal itself, as several parts and a last record that lists them. Each old record keeps its offset and its time, so
 * the core cannot tell whether it comes from a snapshot.
 *
 * A row records how one task ended. The dedup window is each topic's newest task ids, which the core keeps in memory to
 * recognise duplicates. A mirrored journal is one that was copied to another Kafka cluster.
 */
import { topicIndexOf } from "../../core/protocol/identity.ts";
import { JournalOutcome } from "../../core/protocol/outcomes.ts";
import type { Remembered } from "../../core/journal/id-memory.ts";
import { HANG_KEPT_MS, isAboutHang } from "../../core/journal/hanging-handlers.ts";
import { type JournalEntry, type JournalRows, selectRows } from "../../core/protocol/rows.ts";
import { PartitionReader } from "../../backends/task-log/partition-reader.ts";
import type { DirectTopic } from "../../backends/task-log/task-log.ts";
import { type DecodedRecord, encodeOldRecord, readJournalRecord } from "./format/journal-record.ts";
import {
  type OldRecord,
  packRecords,
  type SnapshotEnd,
  type SnapshotPart,
  unpackRecords,
} from "./format/journal-snapshot.ts";
import type { RowTranslator } from "./journal-rows.ts";
import type { RecordCodec } from "./record-codec.ts";

/** Before compression. */
const PART_BYTES = 500_000;
/** A record of a busy node. With smaller reads, a scan beside its tasks would fall behind the journal. */
const RECORD_BYTES = 64 * 1024;

export interface RecordWithOffset {
  readonly offset: number;
  readonly record: DecodedRecord;
}

/** Reads the records of one cell and dedup epoch. */
export class CellRecordReader {
  readonly #reader: PartitionReader;
  readonly #isOurs: (record: DecodedRecord) => boolean;
  readonly #codec: RecordCodec;

  constructor(topic: DirectTopic, isOurs: (record: DecodedRecord) => boolean, codec: RecordCodec) {
    this.#codec = codec;
    this.#reader = new PartitionReader({ name: "the journal", topic }, 0, {
      mayEndEarly: true,
      recordBytes: RECORD_BYTES,
    });
    this.#isOurs = isOurs;
  }

  /** Returns null if this cell has no record at this offset. */
  async at(offset: number): Promise<DecodedRecord | null> {
    for await (const { record } of this.between(offset, offset + 1)) return record;
    return null;
  }

  /** Leaves out what the retention has deleted. @throws VouchError if the broker leaves out records that exist */
  async *between(from: number, to: number): AsyncIterable<RecordWithOffset> {
    for await (const { records } of this.#reader.readRange(Math.max(0, from), to))
      for (const each of records) {
        const record = this.#codec.decode(each.value);
        if (record !== null && this.#isOurs(record)) yield { offset: each.offset, record };
      }
  }
}

export class Snapshot {
  /** The offset of its last record. */
  readonly at: number;
  /** The snapshot replaces all records before this offset. */
  readonly to: number;
  /** In a mirrored journal, all offsets are lower by this number than the snapshot says. Otherwise it is 0. */
  readonly shift: number;
  /** False if a part turned out to be deleted or damaged. */
  isWhole = true;
  readonly #end: SnapshotEnd;
  readonly #records: CellRecordReader;
  /** The part that was read last. */
  #last: { readonly number: number; readonly records: readonly OldRecord[] } | null = null;

  constructor(records: CellRecordReader, at: number, end: SnapshotEnd, shift = 0) {
    this.at = at;
    this.to = end.to - shift;
    this.shift = shift;
    this.#end = end;
    this.#records = records;
  }

  /** The offset of its first part. */
  get begin(): number {
    return this.#end.parts[0]![1] - this.shift;
  }

  /** Returns null unless a snapshot ends at this offset, and its first part is where it says. */
  static async at(records: CellRecordReader, offset: number): Promise<Snapshot | null> {
    const end = (await records.at(offset))?.snapshot;
    if (end === undefined || !("parts" in end)) return null;
    const snapshot = new Snapshot(records, offset, end);
    await snapshot.#part(0);
    return snapshot.isWhole ? snapshot : null;
  }

  /** Reads the whole journal before `logEnd`, and returns its newest snapshot. */
  static async search(records: CellRecordReader, logEnd: number): Promise<Snapshot | null> {
    const firstParts = new Map<string, { readonly number: number; readonly offset: number }>();
    let newest: Snapshot | null = null;
    for await (const { offset, record } of records.between(0, logEnd)) {
      const { snapshot } = record;
      if (snapshot === undefined) continue;
      const first = firstParts.get(snapshot.id);
      if (!("parts" in snapshot)) firstParts.set(snapshot.id, first ?? { number: snapshot.number, offset });
      else if (first !== undefined) {
        const shift = (snapshot.parts[first.number]?.[1] ?? first.offset) - first.offset;
        const found: Snapshot = new Snapshot(records, offset, snapshot, shift);
        if (newest === null || found.to >= newest.to) newest = found;
      }
    }
    return newest;
  }

  /** Its records of the offsets [from, to) in the order of the journal, one part at a time. */
  async *parts(from: number = -Infinity, to: number = Infinity): AsyncIterable<readonly RecordWithOffset[]> {
    const isWanted = ([written]: OldRecord): boolean => written - this.shift >= from && written - this.shift < to;
    for (let number = Math.max(0, this.#partWith(from)); number <= this.#partWith(to - 1); number++)
      yield (await this.#part(number)).filter(isWanted).flatMap((old) => this.#decodeOldRecord(old));
  }

  /** About how large its records from this offset on are. */
  bytesFrom(offset: number): number {
    return PART_BYTES * (this.#end.parts.length - Math.max(0, this.#partWith(offset)));
  }

  /** Returns the number of the only part that can have this record; -1 if it lies before all. */
  #partWith(offset: number): number {
    return this.#end.parts.findLastIndex(([first]) => first <= offset + this.shift);
  }

  /** Returns null if the snapshot has no rows of this record. */
  async recordAt(offset: number): Promise<DecodedRecord | null> {
    const written = offset + this.shift;
    const number = this.#partWith(offset);
    const old = number < 0 ? undefined : (await this.#part(number)).find(([at]) => at === written);
    return old === undefined ? null : readJournalRecord(old[1]);
  }

  #decodeOldRecord([offset, value]: OldRecord): RecordWithOffset[] {
    const record = readJournalRecord(value);
    return record === null ? [] : [{ offset: offset - this.shift, record }];
  }

  async #part(number: number): Promise<readonly OldRecord[]> {
    if (this.#last?.number === number) return this.#last.records;
    const { id, parts } = this.#end;
    const part = (await this.#records.at(parts[number]![1] - this.shift))?.snapshot;
    const isExpectedPart = part?.id === id && "records" in part && part.number === number;
    const records = isExpectedPart ? unpackRecords(part.records) : null;
    if (records === null) this.isWhole = false;
    else this.#last = { number, records };
    return records ?? [];
  }
}

export interface SnapshotJob {
  readonly id: string;
  readonly to: number;
  readonly hashing: string;
  /** All records before `to` that can have remembered rows, in order. */
  readonly source: AsyncIterable<RecordWithOffset>;
  /** The core's index of the task ids in the dedup window. */
  readonly ids: Remembered;
  readonly rows: RowTranslator;
  /** Returns the offset of the new record. */
  readonly append: (snapshot: SnapshotPart | SnapshotEnd) => Promise<number>;
}

/** Returns the offset of the snapshot's last record. */
export async function writeSnapshot({ id, to, hashing, source, ids, rows, append }: SnapshotJob): Promise<number> {
  // By topic: the journal offset at which its dedup window begins.
  const windowsFrom = new Map(ids.windows.map(({ topic, offset }) => [topic, offset]));
  // For each part: the former offset of its first old record, and the offset of the part itself.
  const parts: [first: number, at: number][] = [];
  let records: OldRecord[] = [];
  let bytes = 0;
  const flush = async (): Promise<void> => {
    parts.push([records[0]?.[0] ?? to, await append({ id, number: parts.length, records: packRecords(records) })]);
    records = [];
    bytes = 0;
  };
  for await (const { offset, record } of source) {
    const entry = rows.toEntry(offset, record);
    const kept = entry.rows.flatMap((some) => {
      const isInWindow = offset >= (windowsFrom.get(topicIndexOf(some.partitionId)) ?? Infinity);
      const indexes = findRowsToKeep(entry, some, isInWindow ? ids : null);
      return indexes.length === 0 ? [] : [rows.toNamedRows(selectRows(some, indexes))];
    });
    if (kept.length === 0) continue;
    const value = encodeOldRecord({ ...record, hashing }, kept);
    if (bytes > 0 && bytes + value.length > PART_BYTES) await flush();
    records.push([offset, value]);
    bytes += value.length;
  }
  await flush();
  return append({ id, to, parts });
}

/**
 * Returns the indexes of the rows that the snapshot must keep. Rows about hanging handlers are kept even if the dedup
 * window lacks them: a hang that goes on must stay known, and one that has ended must not lose the row that says so.
 */
function findRowsToKeep({ offset, atMs }: JournalEntry, rows: JournalRows, ids: Remembered | null): number[] {
  const { partitionId, hashes, ends } = rows;
  const isRecent = Date.now() < atMs + HANG_KEPT_MS;
  const indexes: number[] = [];
  for (let i = 0; 2 * i < hashes.length; i++) {
    const found = ids?.find(hashes[2 * i]!, hashes[2 * i + 1]!, topicIndexOf(partitionId)) ?? [];
    const isHangRow = isAboutHang(ends[i]) && (isRecent || (ends[i] === JournalOutcome.hangEnded && found.length > 0));
    if (isHangRow || found.some((row) => row.offset === offset)) indexes.push(i);
  }
  return indexes;
}
