/** A Produce request for one topic, versions 3 to 7 (Kafka's protocol guide, "Produce API" and "Record Batch"). */

import { gzipSync } from "node:zlib";
import type Broker from "kafkajs/src/broker";
import { crc32c } from "../../../../../native-ish/crc32c.ts";
import { estimateRecordBytes } from "../../split.ts";
import { toHeaderList, type OutgoingRecord } from "../../task-log.ts";
import {
  type DirectRequest,
  fieldBytes,
  readByPartition,
  RequestWriter,
  type Throttled,
  varintBytes,
  readInt64,
} from "../client/direct-request.ts";

const PRODUCE_KEY = 0;
const VERSION = { withLogStart: 5, clientThrottles: 6, highest: 7 };
const NO_TRANSACTION = -1;
const ALL_REPLICAS = -1;
/** How long a leader waits for its replicas. It must respond before the client's own time-out. */
const REPLICAS_MS = 8_000;
const MAGIC = 2;
const GZIP = 1;
const BATCH_BYTES = 96;
/** The highest 64-bit integer that a number can hold. */
const TIMESTAMP_MAX = 2 ** 63 - 1_024;

export interface ProducerId {
  readonly producerId: bigint;
  readonly producerEpoch: number;
}

export interface ProduceBatch {
  readonly partition: number;
  readonly firstSequence: number;
  readonly records: readonly OutgoingRecord[];
  /** For records without a timestamp. */
  readonly nowMs: number;
  readonly gzipped?: Buffer;
}

export interface ProduceResponse extends Throttled {
  readonly byPartition: ReadonlyMap<number, { readonly errorCode: number; readonly baseOffset: number }>;
}

export function produceRequest(
  { versions }: Pick<Broker, "versions">,
  topic: string,
  id: ProducerId,
  batches: readonly ProduceBatch[],
): DirectRequest<ProduceResponse> {
  const apiVersion = Math.min(VERSION.highest, versions?.[PRODUCE_KEY]?.maxVersion ?? Infinity);
  return {
    apiName: "Produce",
    apiKey: PRODUCE_KEY,
    apiVersion,
    expectedBytes: batches.reduce((sum, batch) => sum + BATCH_BYTES + expectedBytesOf(batch), topic.length),
    write(writer) {
      writer.int16(NO_TRANSACTION).int16(ALL_REPLICAS).int32(REPLICAS_MS);
      writer.int32(1).string(topic).int32(batches.length);
      for (const batch of batches) writeBatch(writer, batch, id);
    },
    read: (payload) => decodeResponse(payload, apiVersion),
  };
}

/** Synchronous, because handlers can keep the thread pool busy. Only a batch that was too large is compressed. */
export function compressed(batch: ProduceBatch): ProduceBatch {
  const writer = new RequestWriter(expectedBytesOf(batch));
  writeRecords(writer, batch, findTimestampRange(batch).baseMs);
  return { ...batch, gzipped: gzipSync(writer.written()) };
}

function expectedBytesOf({ records, gzipped }: ProduceBatch): number {
  return gzipped?.length ?? records.reduce((sum, record) => sum + estimateRecordBytes(record), 0);
}

function timeOf({ timestampMs }: OutgoingRecord, nowMs: number): number {
  return Math.min(TIMESTAMP_MAX, Math.trunc(timestampMs ?? nowMs));
}

function findTimestampRange({ records, nowMs }: ProduceBatch): { readonly baseMs: number; readonly maxMs: number } {
  const times = { baseMs: Infinity, maxMs: -Infinity };
  for (const record of records) {
    times.baseMs = Math.min(times.baseMs, timeOf(record, nowMs));
    times.maxMs = Math.max(times.maxMs, timeOf(record, nowMs));
  }
  return times;
}

function writeBatch(writer: RequestWriter, batch: ProduceBatch, { producerId, producerEpoch }: ProducerId): void {
  const { partition, firstSequence, records, gzipped } = batch;
  const { baseMs, maxMs } = findTimestampRange(batch);
  // The zeros are placeholders. The two lengths and the checksum are filled in at the end.
  const batchAt = writer.int32(partition).int32(0).at;
  const restAt = writer.int64(0).int32(0).at; // the broker sets the offset and the leader epoch
  const checkedAt = writer.int32(0).int8(MAGIC).int32(0).at;
  writer.int16(gzipped === undefined ? 0 : GZIP).int32(records.length - 1);
  writer.int64(baseMs).int64(maxMs).int64(producerId).int16(producerEpoch).int32(firstSequence).int32(records.length);
  if (gzipped === undefined) writeRecords(writer, batch, baseMs);
  else writer.raw(gzipped, gzipped.length);
  writer.endLength(batchAt);
  writer.endLength(restAt);
  writer.buffer.writeUInt32BE(crc32c(writer.written(checkedAt)), checkedAt - 4);
}

function writeRecords(writer: RequestWriter, { records, nowMs }: ProduceBatch, baseMs: number): void {
  records.forEach((record, index) => {
    const { key = null, value } = record;
    const headers = toHeaderList(record.headers);
    const afterMs = timeOf(record, nowMs) - baseMs;
    let bytes = 1 + varintBytes(afterMs) + varintBytes(index) + fieldBytes(key) + fieldBytes(value);
    bytes += varintBytes(headers.length);
    for (const [name, header] of headers) bytes += fieldBytes(name) + fieldBytes(header);
    writer.varint(bytes).int8(0).varint(afterMs).varint(index).field(key).field(value).varint(headers.length);
    for (const [name, header] of headers) writer.field(name).field(header);
  });
}

function decodeResponse(payload: Buffer, version: number): ProduceResponse {
  const byPartition = new Map<number, { errorCode: number; baseOffset: number }>();
  // A partition has 22 bytes in the response, or 30 with the start of its log.
  const throttleAt = readByPartition(payload, 0, version >= VERSION.withLogStart ? 30 : 22, (at) => {
    const result = { errorCode: payload.readInt16BE(at + 4), baseOffset: readInt64(payload, at + 6) };
    byPartition.set(payload.readInt32BE(at), result);
  });
  const clientSideThrottleTime = version >= VERSION.clientThrottles ? payload.readInt32BE(throttleAt) : 0;
  return { byPartition, clientSideThrottleTime };
}
