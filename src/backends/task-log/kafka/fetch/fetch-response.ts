/** Decodes a Fetch response, version 10 (Kafka's protocol guide, "Fetch API"). Truncated input throws RangeError. */
import { readInt64 } from "../client/direct-request.ts";

export interface AbortedTransaction {
  readonly producerId: bigint;
  readonly firstOffset: number;
}

export interface FetchedPartition {
  readonly topic: string;
  readonly partition: number;
  readonly errorCode: number;
  readonly highWatermark: number;
  /** While a transaction is open, records from this offset on cannot be read. */
  readonly lastStable: number;
  readonly logStart: number;
  /** In the order of their abort markers, which is not the order of their first offsets. */
  readonly aborted: readonly AbortedTransaction[];
  /** Encoded record batches. The last one may be cut off. */
  readonly records: Buffer;
}

export interface FetchResponse {
  readonly clientSideThrottleTime: number;
  readonly errorCode: number;
  /** 0 if the broker keeps no fetch session. */
  readonly sessionId: number;
  readonly partitions: readonly FetchedPartition[];
}

const NO_RECORDS = Buffer.alloc(0);

export function decodeFetchResponse(buffer: Buffer): FetchResponse {
  const partitions: FetchedPartition[] = [];
  let at = 14; // after the throttle time, the error code, the session id and the number of topics
  for (let topics = buffer.readInt32BE(10); topics > 0; topics--) {
    const nameBytes = buffer.readInt16BE(at);
    if (nameBytes < 0) throw new RangeError(`expected the length of a topic's name, got ${nameBytes}`);
    const topic = buffer.toString(undefined, at + 2, at + 2 + nameBytes);
    at += 2 + nameBytes + 4;
    for (let left = buffer.readInt32BE(at - 4); left > 0; left--) at = decodePartition(buffer, at, topic, partitions);
  }
  return {
    clientSideThrottleTime: buffer.readInt32BE(0),
    errorCode: buffer.readInt16BE(4),
    sessionId: buffer.readInt32BE(6),
    partitions,
  };
}

/** Appends the partition that begins at index `from` to `into`, and returns the index after it. */
function decodePartition(buffer: Buffer, from: number, topic: string, into: FetchedPartition[]): number {
  const aborted: AbortedTransaction[] = [];
  let at = from + 34; // after the fixed fields, which are read below, and the number of aborted transactions
  for (let left = buffer.readInt32BE(at - 4); left > 0; left--, at += 16)
    aborted.push({ producerId: buffer.readBigInt64BE(at), firstOffset: readInt64(buffer, at + 8) });
  at += 4; // the length of the records
  const end = at + Math.max(0, buffer.readInt32BE(at - 4));
  if (end > buffer.length) throw new RangeError("the response ends inside its records");
  into.push({
    topic,
    partition: buffer.readInt32BE(from),
    errorCode: buffer.readInt16BE(from + 4),
    highWatermark: readInt64(buffer, from + 6),
    lastStable: readInt64(buffer, from + 14),
    logStart: readInt64(buffer, from + 22),
    aborted,
    records: end === at ? NO_RECORDS : buffer.subarray(at, end),
  });
  return end;
}
