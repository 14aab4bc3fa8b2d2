/**
 * The record that `filter`, `taskId` and `decode` get. "Own" means that its bytes are copies: user code may change
 * them, but the next attempt must see the original. The package exports the type as `TaskRecord`.
 */
import { NO_HEADERS, type TaskRecord } from "../../backends/task-log/task-log.ts";

export interface OwnRecord {
  readonly offset: number;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers: Readonly<Record<string, Buffer>>; // only the last value of a repeated header
  readonly timestampMs: number;
}

export function ownRecord(record: TaskRecord, headers = ownHeaders(record)): OwnRecord {
  const { offset, key, value, timestampMs } = record;
  return { offset, key: ownBytes(key), value: ownBytes(value), headers, timestampMs };
}

/** In Node.js, `Buffer.from` would put short copies into one pool. A decoder that reads `.buffer` would get other data. */
export function ownBytes(bytes: Uint8Array | null): Buffer | null {
  if (bytes === null) return null;
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}

export function ownHeaders(record: TaskRecord): OwnRecord["headers"] {
  if (record.copyHeaders !== undefined) return record.copyHeaders();
  const given = record.headers;
  if (given === NO_HEADERS) return NO_HEADERS;
  const own = { ...given }; // a spread also copies a header with the name `__proto__`
  for (const name of Object.keys(own)) own[name] = Buffer.from(own[name]!);
  return own as Record<string, Buffer>;
}
