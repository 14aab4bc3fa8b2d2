/**
 * Decodes Kafka's record batches (Kafka's documentation, "Record Batch"), for `partition-fetcher.ts` and
 * `direct-topic.ts`. Control batches, aborted transactions and offsets that compaction removed give no records, but
 * the position moves past them.
 *
 * kafkajs's own decoder is slow, and stops forever at a batch that compaction emptied.
 */

import { describeError } from "../../../../util/errors.ts";
import type { TaskRecord } from "../../task-log.ts";
import { readInt64 } from "../client/direct-request.ts";
import { decompress, DECOMPRESSED_BYTES_MAX } from "./codecs.ts";
import { crc32c } from "../../../../../native-ish/crc32c.ts";
import type { AbortedTransaction } from "./fetch-response.ts";
import { BatchBody, FetchedRecord } from "./fetched-record.ts";
import { RecordReader } from "./record-reader.ts";

/** The records of consecutive batches with the same leader epoch. */
export interface RecordRun {
  readonly leaderEpoch: number;
  nextPosition: number;
  readonly records: TaskRecord[];
  /** An estimate of the memory that the records take. */
  bytes: number;
  /** The size of these batches in the response, before decompression. */
  fetchedBytes: number;
  readonly bodies: BatchBody[];
}

export class UnreadableBatch extends Error {
  /** The records before the damaged batch. */
  readonly readable: readonly RecordRun[];
  /** Where reading stopped. The offset in the batch itself may be damaged. */
  readonly offset: number;

  constructor(readable: readonly RecordRun[], offset: number, cause: unknown) {
    super(`the record batch at offset ${offset} cannot be read: ${describeError(cause)}`, { cause });
    this.readable = readable;
    this.offset = offset;
  }
}

const HEADER_BYTES = 61;
const CHECKSUM_AT = 17;
const CHECKED_FROM = 21;
const LENGTH_FIELD_ENDS_AT = 12;
const MAGIC = 2;
const COMPRESSION_MASK = 0x07;
const LOG_APPEND_TIME_FLAG = 0x08;
const TRANSACTIONAL_FLAG = 0x10;
const CONTROL_FLAG = 0x20;
const ABORT_MARKER = 0;

/** An estimate of the memory of one decoded record, without its bytes. */
const RECORD_BYTES = 160;
/** librdkafka allows a million. A few compressed bytes can hold many more, and each takes `RECORD_BYTES`. */
const RECORDS_MAX = 2 ** 20;
/** An estimate of the memory of one decoded header, which can take as little as two bytes in its batch. */
const RECORD_HEADER_BYTES = 80;

/**
 * Decodes the records from `position` on. It stops, even within a batch, once the records take `room` bytes of memory or
 * number `recordsMax`, and after the batch with which they reach `DECOMPRESSED_BYTES_MAX`. The next fetch brings the
 * rest again.
 * @throws UnreadableBatch
 */
export function decodeRecordBatches(
  records: Buffer,
  position: number,
  aborted: readonly AbortedTransaction[],
  room: number = Infinity,
  recordsMax: number = Infinity,
): readonly RecordRun[] {
  const decoder = new BatchDecoder(position, aborted, { bytes: Math.max(1, room), records: Math.max(1, recordsMax) });
  let at = 0;
  while (at + HEADER_BYTES <= records.length && !decoder.isFull) {
    const end = at + LENGTH_FIELD_ENDS_AT + records.readInt32BE(at + 8);
    if (end > records.length) break;
    try {
      decoder.take(records, at, end);
    } catch (error) {
      throw new UnreadableBatch(decoder.runs, decoder.nextPosition, error);
    }
    at = end;
  }
  return decoder.runs;
}

/** How much may still be decoded. */
interface Room {
  bytes: number;
  records: number;
}

/** The state of one call of `decodeRecordBatches`. */
class BatchDecoder {
  readonly runs: RecordRun[] = [];
  #bytes = 0;
  readonly #room: Room;
  readonly #position: number;
  readonly #aborted: readonly AbortedTransaction[];
  /** The producers that are within an aborted transaction at the current offset. Their batches are skipped. */
  readonly #abortedProducers = new Set<bigint>();
  #nextAborted = 0;

  constructor(position: number, aborted: readonly AbortedTransaction[], room: Room) {
    this.#position = position;
    this.#room = room;
    this.#aborted = aborted.toSorted((a, b) => a.firstOffset - b.firstOffset);
  }

  get isFull(): boolean {
    return this.#room.bytes <= 0 || this.#room.records <= 0 || this.#bytes >= DECOMPRESSED_BYTES_MAX;
  }

  get nextPosition(): number {
    return this.runs.at(-1)?.nextPosition ?? this.#position;
  }

  take(records: Buffer, at: number, end: number): void {
    if (end - at < HEADER_BYTES) throw new RangeError(`it declares ${end - at} bytes`);
    const magic = records.readInt8(at + 16);
    if (magic !== MAGIC) throw new Error(`record format ${magic} is not supported (only ${MAGIC})`);
    if (records.readUInt32BE(at + CHECKSUM_AT) !== crc32c(records.subarray(at + CHECKED_FROM, end))) {
      throw new Error("its checksum does not fit its bytes, which are damaged");
    }
    const baseOffset = readInt64(records, at);
    const leaderEpoch = records.readInt32BE(at + 12);
    const attributes = records.readInt16BE(at + 21);
    const lastOffset = baseOffset + records.readInt32BE(at + 23);
    assertInOrder(records, end, lastOffset);
    const producerId = this.#aborted.length === 0 ? 0n : records.readBigInt64BE(at + 43);
    const isEmpty = records.readInt32BE(at + 57) === 0; // compaction keeps the header of a producer's last batch

    this.#abortUpTo(lastOffset);
    const taken: TaskRecord[] = [];
    let body: BatchBody | null = null;
    if ((attributes & CONTROL_FLAG) !== 0) {
      if (!isEmpty && isAbortMarker(records, at, end)) this.#abortedProducers.delete(producerId);
    } else if (!isEmpty && ((attributes & TRANSACTIONAL_FLAG) === 0 || !this.#abortedProducers.has(producerId))) {
      body = decodeBatch(records.subarray(at, end), this.#position, this.#room, taken);
    }
    assertRising(taken, this.nextPosition, lastOffset);
    const run = this.#getOrStartRun(leaderEpoch);
    for (const record of taken) run.records.push(record);
    if (body !== null && taken.length > 0) {
      run.bodies.push(body);
      const bytes = body.bytes.length + taken.length * RECORD_BYTES;
      run.bytes += bytes;
      this.#room.bytes -= bytes;
      this.#room.records -= taken.length;
      this.#bytes += bytes + body.headerCount * RECORD_HEADER_BYTES;
    }
    run.fetchedBytes += end - at;
    run.nextPosition = Math.max(run.nextPosition, (body?.isCut ? taken.at(-1)!.offset : lastOffset) + 1);
  }

  #abortUpTo(lastOffset: number): void {
    for (; this.#nextAborted < this.#aborted.length; this.#nextAborted++) {
      const next = this.#aborted[this.#nextAborted];
      if (next === undefined || next.firstOffset > lastOffset) return;
      this.#abortedProducers.add(next.producerId);
    }
  }

  #getOrStartRun(leaderEpoch: number): RecordRun {
    const last = this.runs.at(-1);
    if (last?.leaderEpoch === leaderEpoch) return last;
    const run = { leaderEpoch, nextPosition: this.nextPosition, records: [], bytes: 0, fetchedBytes: 0, bodies: [] };
    this.runs.push(run);
    return run;
  }
}

function decodeBatch(batch: Buffer, position: number, room: Room, into: TaskRecord[]): BatchBody {
  const baseOffset = readInt64(batch, 0);
  const attributes = batch.readInt16BE(21);
  const count = batch.readInt32BE(57);
  if (count > RECORDS_MAX) throw new RangeError(`it has ${count} records, more than ${RECORDS_MAX}`);
  const firstTimestamp = readTimestamp(batch, 27);
  const lastTimestamp = readTimestamp(batch, 35);
  const appendTime = (attributes & LOG_APPEND_TIME_FLAG) !== 0;
  const compression = attributes & COMPRESSION_MASK;
  const packed = batch.subarray(HEADER_BYTES);
  const bytes = compression === 0 ? packed : decompress(packed, compression);
  const body = new BatchBody(bytes, compression === 0);
  const reader = new RecordReader(bytes, 0, bytes.length);

  let begin = 0; // of the first record that is taken
  for (let i = 0; i < count; i++) {
    if (reader.at - begin + into.length * RECORD_BYTES >= room.bytes || into.length >= room.records) {
      body.isCut = true;
      break;
    }
    const recordEnd = reader.varint() + reader.at;
    reader.at += 1; // the record's attributes
    const timestampDelta = reader.varint();
    const offset = baseOffset + reader.varint();
    if (offset < position && into.length === 0 && recordEnd > reader.at && recordEnd <= bytes.length) {
      begin = reader.at = recordEnd;
      continue;
    }
    const keyAt = reader.at - begin;
    reader.skipBytes();
    const valueStart = reader.skipBytes() - begin;
    const valueEnd = reader.at - begin;
    const names = reader.headerNames();
    if (reader.at !== recordEnd) throw new RangeError(`record ${offset} does not have the length that it declares`);
    const timestampMs = appendTime ? lastTimestamp : firstTimestamp + timestampDelta;
    into.push(new FetchedRecord(offset, names, timestampMs, body, keyAt, valueStart, valueEnd));
  }
  body.headerCount = reader.headerCount;
  body.keepOnly(begin, reader.at);
  return body;
}

/** Must not throw, unlike `readInt64`: a producer may write any number as the timestamp. */
function readTimestamp(buffer: Buffer, at: number): number {
  return buffer.readInt32BE(at) * 2 ** 32 + buffer.readUInt32BE(at + 4);
}

/**
 * The checksum does not cover a batch's offset, and a damaged offset could skip records. So compare the offset with the
 * next batch's offset.
 */
function assertInOrder(records: Buffer, end: number, lastOffset: number): void {
  if (!Number.isSafeInteger(lastOffset + 1)) throw new Error("its offset is damaged");
  if (end + 8 > records.length) return;
  const next = readInt64(records, end);
  if (next > lastOffset) return;
  throw new Error(`it ends at offset ${lastOffset}, and the batch behind it begins at ${next}: one of them is damaged`);
}

function assertRising(records: readonly TaskRecord[], first: number, last: number): void {
  let next = first;
  for (const { offset } of records) {
    if (offset < next || offset > last) throw new RangeError(`it has offset ${offset}, expected ${next} to ${last}`);
    next = offset + 1;
  }
}

/** The key of a control record holds a version and a type. Type 0 aborts the transaction. */
function isAbortMarker(buffer: Buffer, at: number, end: number): boolean {
  const reader = new RecordReader(buffer, at + HEADER_BYTES, end);
  // Skip the record's length, attributes, timestamp delta and offset delta.
  reader.varint();
  reader.at += 1;
  reader.varint();
  reader.varint();
  const key = reader.bytes();
  return key !== null && key.length >= 4 && ((key[2] ?? 0) << 8) + (key[3] ?? 0) === ABORT_MARKER;
}
