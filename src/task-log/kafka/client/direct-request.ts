/** What Fetch, Produce and OffsetCommit share. Each is written into one buffer, in the types of Kafka's protocol guide. */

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
  /** Counts only if it is longer than the client's time-out. */
  readonly timeoutMs?: number;
  /** If the body is larger, its buffer grows. */
  readonly expectedBytes: number;
  write(writer: RequestWriter): void;
  read(payload: Buffer): T;
}

export interface Throttled {
  /** The broker takes no request on this connection for so many milliseconds. */
  readonly clientSideThrottleTime: number;
}

/** `repairClient` gives each connection this method. It connects and logs in if need be. */
export interface DirectConnection {
  exchange: <T extends Throttled>(request: DirectRequest<T>) => Promise<T>;
}

export function exchange<T extends Throttled>(broker: Broker, request: DirectRequest<T>): Promise<T> {
  // A broker answers the requests of a connection in order. So those that wait for records have their own.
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

  /** A key, a value, or a part of a header. */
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

/** Walks through an answer's list of topics, in which each partition takes `entryBytes`. Returns where the list ends. */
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
