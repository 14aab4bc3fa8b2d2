/**
 * The field `snapshot` of a journal record. Before retention deletes rows that the cell still needs for deduplication,
 * the leader writes them again as a snapshot: some parts, then an end.
 */
import { gunzipSync, gzipSync } from "node:zlib";
import { encode } from "@msgpack/msgpack";
import { decodeStored } from "./stored-value.ts";

/** Limits the decompressed size of a part. Real parts are far smaller. */
const PART_BYTES_MAX = 16_000_000;

/** Some old records of the journal, with the rows that the cell still remembers. */
export interface SnapshotPart {
  readonly id: string; // the same in all records of one snapshot
  readonly number: number;
  readonly records: Uint8Array; // gzip of a msgpack list of `OldRecord`
}

/** The last record of a snapshot. Without it, the parts mean nothing. */
export interface SnapshotEnd {
  readonly id: string;
  /** The snapshot replaces all records before this offset. */
  readonly to: number;
  /** For each part: the offset of the first record in it, and the offset of the part itself. Never empty. */
  readonly parts: readonly (readonly [first: number, at: number])[];
}

/** The offset can be negative: the record was deleted before the journal was copied to another cluster. */
export type OldRecord = readonly [offset: number, value: Uint8Array];

export function packRecords(records: readonly OldRecord[]): Uint8Array {
  return gzipSync(encode(records), { level: 1 });
}

/** Returns null if the bytes are damaged. */
export function unpackRecords(packed: Uint8Array): readonly OldRecord[] | null {
  const isRecord = (each: unknown): each is OldRecord =>
    Array.isArray(each) && Number.isSafeInteger(each[0]) && each[1] instanceof Uint8Array;
  try {
    const records = decodeStored(gunzipSync(packed, { maxOutputLength: PART_BYTES_MAX }));
    return Array.isArray(records) && records.every(isRecord) ? records : null;
  } catch {
    return null;
  }
}

export function parseSnapshot(value: unknown): SnapshotPart | SnapshotEnd | null {
  if (typeof value !== "object" || value === null) return null;
  const { id, number, records, to, parts } = value as Readonly<Record<string, unknown>>;
  if (typeof id !== "string") return null;
  if (typeof number === "number" && records instanceof Uint8Array) return { id, number, records };
  const isPart = (each: unknown): each is readonly [number, number] =>
    Array.isArray(each) && each.length === 2 && each.every(Number.isSafeInteger);
  if (!Number.isSafeInteger(to) || !Array.isArray(parts) || parts.length === 0 || !parts.every(isPart)) return null;
  return { id, to: to as number, parts };
}
