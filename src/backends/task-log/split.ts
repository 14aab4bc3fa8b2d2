/** Splits records and commits into parts that each fit into one request. */
import { toHeaderList, type OutgoingRecord } from "./task-log.ts";

/** Keeps the order. An item of more than `bytesMax` bytes gets a part of its own. */
export function split<T>(
  items: readonly T[],
  sizeOf: (item: T) => number,
  limits: { readonly countMax: number; readonly bytesMax: number },
): T[][] {
  const parts: T[][] = [];
  let part: T[] = [];
  let left = 0;
  for (const item of items) {
    const bytes = sizeOf(item);
    if (parts.length === 0 || bytes > left || part.length >= limits.countMax) {
      part = [];
      parts.push(part);
      left = limits.bytesMax;
    }
    part.push(item);
    left -= bytes;
  }
  return parts;
}

const RECORD_OVERHEAD_BYTES = 70;

/** An estimate of the record's size in a request, without compression. */
export function estimateRecordBytes({ key, value, headers }: OutgoingRecord): number {
  let bytes = RECORD_OVERHEAD_BYTES + lengthOf(key) + lengthOf(value);
  for (const [name, header] of toHeaderList(headers)) bytes += lengthOf(name) + lengthOf(header);
  return bytes;
}

function lengthOf(bytes: Uint8Array | string | null = null): number {
  return bytes === null ? 0 : Buffer.byteLength(bytes);
}
