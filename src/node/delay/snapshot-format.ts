/**
 * The format of a snapshot of the index: what the owner of partition 0 of `<topic>.later` keeps in memory. The next
 * owner loads it and reads on, instead of reading every payload (J13). A snapshot is only a cache. If anything about it
 * is in doubt, the partition is read from its start.
 *
 * The index consists of columns of numbers: offsets, times and hashes. They are cut into compressed parts, and stored
 * in partition 0 itself, among its other records. The coordinator has a pointer to them. For example:
 *
 *     offset   700     701   702      703   704      705      706
 *     record   begin   task  part 0   task  part 1   part 2   end
 *     pointer  beginAt       from                             endAt
 *
 * The columns describe the partition below `from`. All of these records are tombstones with their content in headers,
 * like pulls. So other readers skip them, and compaction removes them in time.
 *
 * Invariant: Kafka removes tombstones in the order of their offsets. So while the record "begin" exists, a reader that
 * starts at `from` misses no deletion.
 *
 * `snapshot-writer.ts` writes snapshots, and `snapshot-loader.ts` reads them.
 */
import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { areCounts, isCount, isOneOf, isShaped, isText } from "../../util/shapes.ts";
import { findHeader, peekHeaderText } from "../../tasks/records/headers.ts";
import { WAITING_PARTITION } from "../../tasks/records/later.ts";
import type { OutgoingRecord, TaskRecord } from "../../backends/task-log/task-log.ts";

/**
 * Raise it when a table gets other columns, or a record would give another row. Other versions are ignored. A new table
 * at the end needs no new version, because older releases leave its columns alone.
 */
const SNAPSHOT_VERSION = 2;
/** The snapshot's id, and the name of the record: "begin", "end", or a part's column and its first byte in it. */
export const NAME_HEADER = "vouch-snapshot";
const BYTES_HEADER = "vouch-snapshot-bytes";
/** The default of 16 kB costs a copy of each part. */
const chunkSize = 272 * 1024;
const FASTEST = { chunkSize, params: { [constants.ZSTD_c_compressionLevel]: 1 } };

/** It is stored in the owner's progress, in the coordinator. */
export interface SnapshotPointer {
  readonly id: string;
  /** Chooses one of two sets of keys, so that compaction keeps a snapshot until the next one is complete. */
  readonly keySet: 0 | 1;
  /** See `computeLabel`. */
  readonly label: string;
  /** The offset of the oldest entry, or `from` if there is none. */
  readonly first: number;
  readonly beginAt: number;
  readonly from: number;
  readonly endAt: number;
  /** Of the columns, in bytes. */
  readonly lengths: readonly number[];
  readonly digest: string;
}

export const isSnapshotPointer = isShaped<SnapshotPointer>({
  id: isText,
  keySet: isOneOf(0, 1),
  label: isText,
  first: isCount,
  beginAt: isCount,
  from: isCount,
  endAt: isCount,
  lengths: areCounts,
  digest: isText,
});

/** `circumstances`: everything besides the records that the columns depend on. A reader must have the same. */
export function computeLabel(circumstances: readonly unknown[]): string {
  return `${SNAPSHOT_VERSION} ${Bun.hash.xxHash64(JSON.stringify(circumstances)).toString(16)}`;
}

export function computeDigest(columns: readonly (ArrayBuffer | Uint8Array)[], from: number): string {
  return columns.reduce((digest, column) => Bun.hash.xxHash64(column, digest), BigInt(from)).toString(16);
}

export interface SnapshotRecordContent {
  readonly name: string;
  readonly bytes?: Uint8Array;
}

export function buildPart(
  columns: readonly ArrayBuffer[],
  column: number,
  from: number,
  to: number,
): SnapshotRecordContent {
  const bytes = zstdCompressSync(new Uint8Array(columns[column]!, from, to - from), FASTEST);
  return { name: `${column} ${from}`, bytes };
}

/** `number` counts the records of one snapshot. */
export function buildSnapshotRecord(
  { group, id, keySet }: Pick<SnapshotPointer, "id" | "keySet"> & { readonly group: string },
  number: number,
  { name, bytes }: SnapshotRecordContent,
): OutgoingRecord {
  return {
    partition: WAITING_PARTITION,
    key: `${group} snapshot ${keySet} ${number}`,
    value: null,
    headers: { [NAME_HEADER]: `${id} ${name}`, ...(bytes && { [BYTES_HEADER]: bytes }) },
  };
}

/** Returns the record's name if it belongs to the snapshot with this id, and otherwise "". */
export function nameInSnapshot(record: TaskRecord, id: string): string {
  const text = peekHeaderText(record, NAME_HEADER);
  return text.startsWith(id) ? text.slice(id.length + 1) : "";
}

/** If the record is a part of the snapshot with this id, copies its bytes into their column. @throws if it is damaged */
export function unpackPart(record: TaskRecord, id: string, columns: readonly Uint8Array[]): void {
  const [, column, from] = /^(\d+) (\d+)$/.exec(nameInSnapshot(record, id)) ?? [];
  if (column === undefined) return;
  const target = (columns[Number(column)] ?? new Uint8Array(0)).subarray(Number(from));
  target.set(
    zstdDecompressSync(findHeader(record.headers, BYTES_HEADER)!, { chunkSize, maxOutputLength: target.length }),
  );
}
