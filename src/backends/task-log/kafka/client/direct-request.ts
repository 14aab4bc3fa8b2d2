/**
 * Encoding and sending for the three frequent requests: Fetch, Produce and OffsetCommit. kafkajs's encoders are slow,
 * so each of these requests is written directly into one buffer, with the types of Kafka's protocol guide.
 */

import type Broker from "kafkajs/src/broker";

const WORD = 2 ** 32;
const VARINT_BYTES_MAX = 10;
/** Up to here, a zigzag number fits the 32 bits that JavaScript shifts. */
const SMALL = 2 ** 30;

/** A frequent request, which bypasses the encoders and decoders of kafkajs. */
export interface DirectRequest<T extends Throttled> {
  readonly apiName: string;
  readonly apiKey: number;
  readonly apiVersion: number;
  readonly waitsForRecords?: boolean;
  /** Takes effect only if it is longer than the client's request time-out. */
  readonly timeoutMs?: number;
  /** The initial size of the buffer for the body. The buffer grows if needed. */
  readonly expectedBytes: number;
  write(writer: RequestWriter): void;
  read(payload: Buffer): T;
}

export interface Throttled {
  /** The broker takes no request on this connection for so many milliseconds. */
  readonly clientSideThrottleTime: number;
}

/** `patchClient` adds this method to each kafkajs connection. It connects and logs in first, if necessary. */
export interface DirectConnection {
  exchange: <T extends Throttled>(request: DirectRequest<T>) => Promise<T>;
}

export function exchange<T extends Throttled>(broker: Broker, request: DirectRequest<T>): Promise<T> {
  // A broker responds to the requests of a connection in order. So long polls use kafkajs's second connection.
  const connection = broker.connectionPool.pool[request.waitsForRecords === true ? 1 : 0];
  return (connection as unknown as DirectConnection).exchange(request);
}

type Field = Uint8Array | string | null;

export class RequestWriter {
  buffer: Buffer;
  at = 0;

  constructor(expectedBytes: number) {
    this.buffer = Buffer.allocUnsafe(expectedBytes);
  }

  written(from: number = 0): Buffer {
    return this.buffer.subarray(from, this.at);
  }

  int8(value: number): this {
    this.#reserve(1)[this.at++] = value;
    return this;
  }

  int16(value: number): this {
    this.at = this.#reserve(2).writeInt16BE(value, this.at);
    return this;
  }

  int32(value: number): this {
    this.at = this.#reserve(4).writeInt32BE(value, this.at);
    return this;
  }

  int64(value: number | bigint): this {
    if (typeof value === "number") return this.int32(Math.floor(value / WORD)).int32(value | 0);
    this.at = this.#reserve(8).writeBigInt64BE(value, this.at);
    return this;
  }

  string(text: string): this {
    const length = Buffer.byteLength(text);
    return this.int16(length).raw(text, length);
  }

  /** Writes a zigzag-encoded number of up to 64 bits. */
  varint(value: number): this {
    const buffer = this.#reserve(VARINT_BYTES_MAX);
    let rest = (value << 1) ^ (value >> 31);
    if (Math.abs(value) >= SMALL) {
      let large = largeZigzag(value);
      for (; large >= SMALL; large >>= 7n) buffer[this.at++] = Number(large & 0x7fn) | 0x80;
      rest = Number(large);
    }
    for (; rest > 0x7f; rest >>>= 7) buffer[this.at++] = rest | 0x80;
    buffer[this.at++] = rest;
    return this;
  }

  /** Writes a record's key or value, or a header's name or value: a varint length (-1 for null), then the bytes. */
  field(field: Field): this {
    if (field === null) return this.varint(-1);
    const length = Buffer.byteLength(field);
    return this.varint(length).raw(field, length);
  }

  raw(bytes: Uint8Array | string, length: number): this {
    if (typeof bytes === "string") this.#reserve(length).write(bytes, this.at);
    else this.#reserve(length).set(bytes, this.at);
    this.at += length;
    return this;
  }

  /** Sets the four bytes before `from` to the length of all that follows them. */
  endLength(from: number): void {
    this.buffer.writeInt32BE(this.at - from, from - 4);
  }

  #reserve(bytes: number): Buffer {
    if (this.at + bytes > this.buffer.length) this.buffer = Buffer.concat([this.written()], 2 * this.at + bytes);
    return this.buffer;
  }
}

export function varintBytes(value: number): number {
  const isSmall = Math.abs(value) < SMALL;
  const bits = isSmall ? 33 - Math.clz32(value ^ (value >> 31)) : largeZigzag(value).toString(2).length;
  return Math.ceil(bits / 7);
}

export function fieldBytes(field: Field): number {
  const length = field === null ? 0 : Buffer.byteLength(field);
  return varintBytes(length) + length;
}

function largeZigzag(value: number): bigint {
  const wrapped = BigInt.asIntN(64, BigInt(value));
  return (wrapped << 1n) ^ (wrapped >> 63n);
}

/**
 * Walks through a response's list of topics, in which each partition takes `entryBytes`, and calls `read` with the
 * index of each partition's entry. Returns the index after the list.
 */
export function readByPartition(payload: Buffer, from: number, entryBytes: number, read: (at: number) => void): number {
  let at = from + 4;
  for (let topics = payload.readInt32BE(from); topics > 0; topics--) {
    at += 2 + payload.readUInt16BE(at) + 4;
    for (let left = payload.readInt32BE(at - 4); left > 0; left--, at += entryBytes) read(at);
  }
  return at;
}

export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

const MAX_HIGH_WORD = 0x1fffff;

export function readInt64(buffer: Buffer, at: number): number {
  const high = buffer.readInt32BE(at);
  if (high > MAX_HIGH_WORD || high < -MAX_HIGH_WORD) throw new RangeError(`a 64-bit value at ${at} is out of range`);
  return high * 0x1_0000_0000 + buffer.readUInt32BE(at + 4);
}

/** The isolation level that also shows the records of open transactions. */
export const READ_UNCOMMITTED = 0;
