/** Decodes a Fetch answer, version 11 (Kafka's protocol guide, "Fetch API"). Truncated input throws RangeError. */

import Decoder from "kafkajs/src/protocol/decoder";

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
  readonly partitions: readonly FetchedPartition[];
}

const MAX_HIGH_WORD = 0x1fffff;

export function readInt64(buffer: Buffer, at: number): number {
  const high = buffer.readInt32BE(at);
  if (high > MAX_HIGH_WORD || high < -MAX_HIGH_WORD) throw new RangeError(`a 64-bit value at ${at} is out of range`);
  return high * 0x1_0000_0000 + buffer.readUInt32BE(at + 4);
}

export function decodeFetchResponse(buffer: Buffer): FetchResponse {
  const decoder = new Decoder(buffer);
  const int64 = (): number => {
    decoder.forward(8);
    return readInt64(buffer, decoder.offset - 8);
  };
  const bigInt64 = (): bigint => {
    decoder.forward(8);
    return buffer.readBigInt64BE(decoder.offset - 8);
  };
  const recordBytes = (): Buffer => {
    const length = Math.max(0, decoder.readInt32());
    if (decoder.offset + length > buffer.length) throw new RangeError("the answer ends inside its records");
    return decoder.readBytes(length);
  };
  // kafkajs would go backwards at a negative length, and read the same bytes without end.
  const name = (): string => {
    const length = buffer.readInt16BE(decoder.offset);
    if (length < 0) throw new RangeError(`expected the length of a topic's name, got ${length}`);
    return decoder.readString();
  };
  // kafkajs would allocate the declared length.
  const list = <T>(readItem: () => T): T[] => {
    const items: T[] = [];
    for (let left = decoder.readInt32(); left > 0; left--) items.push(readItem());
    return items;
  };
  const clientSideThrottleTime = decoder.readInt32();
  const errorCode = decoder.readInt16();
  decoder.forward(4);
  const topics = list(() => {
    const topic = name();
    return list((): FetchedPartition => {
      const partition = decoder.readInt32();
      const partitionError = decoder.readInt16();
      const [highWatermark, lastStable, logStart] = [int64(), int64(), int64()];
      const aborted = list(() => ({ producerId: bigInt64(), firstOffset: int64() }));
      decoder.forward(4);
      const records = recordBytes();
      return { topic, partition, errorCode: partitionError, highWatermark, lastStable, logStart, aborted, records };
    });
  });
  return { clientSideThrottleTime, errorCode, partitions: topics.flat() };
}
