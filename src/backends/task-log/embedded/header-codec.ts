/**
 * Stores record headers as one blob. Each name (UTF-8) and each value is stored as its length (u32, big-endian) and its
 * bytes. A null value has the length `NULL_LENGTH` and no bytes.
 */

import { VouchError } from "../../../util/errors.ts";
import { NO_HEADERS, type OutgoingHeader, type RecordHeader } from "../task-log.ts";

const lengthBytes = 4;
const NULL_LENGTH = 0xffffffff;
const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const NO_BYTES = new Uint8Array(0);

export function encodeHeaders(headers: readonly OutgoingHeader[]): Uint8Array | null {
  const parts = headers.flatMap(([name, value]) => [encoder.encode(name), value === null ? null : toBytes(value)]);
  if (parts.length === 0) return null;
  const encoded = new Uint8Array(parts.reduce((total, part) => total + lengthBytes + (part?.length ?? 0), 0));
  const view = new DataView(encoded.buffer);
  let at = 0;
  for (const part of parts) {
    view.setUint32(at, part?.length ?? NULL_LENGTH);
    at += lengthBytes;
    if (part === null) continue;
    encoded.set(part, at);
    at += part.length;
  }
  return encoded;
}

export function decodeHeaderList(encoded: Uint8Array | null): readonly RecordHeader[] {
  if (encoded === null) return [];
  const headers: RecordHeader[] = [];
  const view = new DataView(encoded.buffer, encoded.byteOffset, encoded.byteLength);
  let at = 0;
  const next = (): Uint8Array | null => {
    const from = at + lengthBytes;
    const length = from <= encoded.length ? view.getUint32(at) : Number.POSITIVE_INFINITY;
    at = length === NULL_LENGTH ? from : from + length;
    if (at > encoded.length) throw new VouchError("task-log", "the headers of a stored record are damaged");
    return length === NULL_LENGTH ? null : encoded.subarray(from, at);
  };
  while (at < encoded.length) headers.push([decoder.decode(next() ?? NO_BYTES), next()]);
  return headers;
}

export function decodeHeaders(encoded: Uint8Array | null): Record<string, Uint8Array> {
  if (encoded === null) return NO_HEADERS;
  // No prototype, so that a header can have any name, such as "constructor".
  const headers: Record<string, Uint8Array> = Object.create(null);
  for (const [name, value] of decodeHeaderList(encoded)) headers[name] = value ?? NO_BYTES;
  return headers;
}

export function toBytes(value: Uint8Array | string): Uint8Array {
  return typeof value === "string" ? encoder.encode(value) : value;
}
