/**
 * Splits the byte stream of a peer connection into frames. A frame is a big-endian u32 length, then a body of that many
 * bytes. A body is a msgpack array that begins with the number of its kind. The kind is read first, so a frame that is
 * too large for its kind is refused before its body is buffered.
 *
 * Guarantee: memory grows with the bytes that arrived, never with a declared length.
 */
import assert from "node:assert/strict";
import { protocolError } from "./protocol-error.ts";

export const LENGTH_BYTES = 4;
/** The length, the header of the array (1 or 3 bytes), and the kind. */
const HEAD_BYTES_MAX = LENGTH_BYTES + 4;
const FIRST_BUFFER_BYTES = 16 * 1024;

/** Returns the most bytes that a body of this kind may have; 0 if the kind is not accepted. */
export type KindLimit = (kind: number) => number;

/** The body may share the memory of the pushed chunk. Return false to end the parser. */
export type OnFrame = (kind: number, body: Uint8Array) => boolean;

export function writeLength(target: Uint8Array, at: number, bodyBytes: number): void {
  target[at] = bodyBytes >>> 24;
  target[at + 1] = bodyBytes >>> 16;
  target[at + 2] = bodyBytes >>> 8;
  target[at + 3] = bodyBytes;
}

interface Head {
  readonly kind: number;
  readonly bodyBytes: number;
}

export class FrameParser {
  readonly #limitOf: KindLimit;
  readonly #bytesMax: number;
  readonly #head = new Uint8Array(HEAD_BYTES_MAX);
  #headBytes = 0;
  /** The frame whose head is parsed and whose body is still incomplete. */
  #partial: Head | null = null;
  #body = new Uint8Array(0);
  #bodyBytes = 0;
  /** True after an error, or after `onFrame` has returned false. All further bytes are ignored. */
  #isEnded = false;

  constructor(limitOf: KindLimit, bytesMax: number) {
    this.#limitOf = limitOf;
    this.#bytesMax = bytesMax;
  }

  get midFrame(): boolean {
    return this.#headBytes > 0 || this.#partial !== null;
  }

  get heldBytes(): number {
    return this.#body.length;
  }

  /** @throws VouchError "protocol" if a length or a kind is not accepted. */
  push(chunk: Uint8Array, onFrame: OnFrame): void {
    let at = 0;
    while (at < chunk.length && !this.#isEnded) {
      at = this.#partial === null ? this.#begin(chunk, at, onFrame) : this.#fill(chunk, at, onFrame);
    }
  }

  /** Reads the head of a frame, and its body if that is in the same chunk. Returns the next index in `chunk`. */
  #begin(chunk: Uint8Array, at: number, onFrame: OnFrame): number {
    const before = this.#headBytes;
    const taken = Math.min(HEAD_BYTES_MAX - before, chunk.length - at);
    for (let index = 0; index < taken; index++) this.#head[before + index] = chunk[at + index]!;
    this.#headBytes += taken;
    const head = this.#parseHead();
    if (head === null) return at + taken;
    const bodyStart = at + LENGTH_BYTES - before;
    if (bodyStart >= at && chunk.length - bodyStart >= head.bodyBytes) {
      this.#headBytes = 0;
      this.#emit(head.kind, new Uint8Array(chunk.buffer, chunk.byteOffset + bodyStart, head.bodyBytes), onFrame);
      return bodyStart + head.bodyBytes;
    }
    // The head may already have the first bytes of the body. If the body is tiny, the head also has bytes of the next
    // frame.
    const early = Math.min(this.#headBytes - LENGTH_BYTES, head.bodyBytes);
    this.#body = new Uint8Array(Math.min(head.bodyBytes, FIRST_BUFFER_BYTES));
    this.#body.set(this.#head.subarray(LENGTH_BYTES, LENGTH_BYTES + early));
    this.#bodyBytes = early;
    this.#partial = head;
    this.#headBytes = 0;
    if (early === head.bodyBytes) this.#complete(onFrame);
    return at + LENGTH_BYTES + early - before;
  }

  #fill(chunk: Uint8Array, at: number, onFrame: OnFrame): number {
    const open = this.#partial;
    assert(open !== null);
    const taken = Math.min(open.bodyBytes - this.#bodyBytes, chunk.length - at);
    const needed = this.#bodyBytes + taken;
    if (needed > this.#body.length) {
      const grown = new Uint8Array(Math.min(open.bodyBytes, Math.max(needed, this.#body.length * 2)));
      grown.set(this.#body.subarray(0, this.#bodyBytes));
      this.#body = grown;
    }
    this.#body.set(chunk.subarray(at, at + taken), this.#bodyBytes);
    this.#bodyBytes = needed;
    if (needed === open.bodyBytes) this.#complete(onFrame);
    return at + taken;
  }

  #complete(onFrame: OnFrame): void {
    const open = this.#partial;
    assert(open !== null && this.#bodyBytes === open.bodyBytes);
    const body = this.#body;
    // The decoder may keep the body, so the next frame gets a new buffer.
    this.#body = new Uint8Array(0);
    this.#bodyBytes = 0;
    this.#partial = null;
    this.#emit(open.kind, body, onFrame);
  }

  #emit(kind: number, body: Uint8Array, onFrame: OnFrame): void {
    let goOn = false;
    try {
      goOn = onFrame(kind, body);
    } finally {
      this.#isEnded = !goOn;
    }
  }

  /** Returns null if more bytes are needed. */
  #parseHead(): Head | null {
    try {
      return this.#readHead(this.#head, this.#headBytes);
    } catch (error) {
      this.#isEnded = true;
      throw error;
    }
  }

  #readHead(head: Uint8Array, known: number): Head | null {
    if (known < LENGTH_BYTES) return null;
    const bodyBytes = ((head[0]! << 24) | (head[1]! << 16) | (head[2]! << 8) | head[3]!) >>> 0;
    if (bodyBytes < 2 || bodyBytes > this.#bytesMax) {
      throw protocolError(`a frame of ${bodyBytes} bytes, accepted are 2 to ${this.#bytesMax}`);
    }
    if (known < LENGTH_BYTES + 1) return null;
    const first = head[LENGTH_BYTES]!;
    // In msgpack, 0x91 to 0x9f begin an array of 1 to 15 elements, and 0xdc one with a 16-bit length.
    const kindAt = LENGTH_BYTES + (first === 0xdc ? 3 : 1);
    if (first !== 0xdc && !(first >= 0x91 && first <= 0x9f)) throw protocolError("the frame is not an array");
    if (kindAt - LENGTH_BYTES >= bodyBytes) throw protocolError("the frame is too short for its kind");
    if (known <= kindAt) return null;
    const kind = head[kindAt]!;
    const limit = kind <= 0x7f ? this.#limitOf(kind) : 0;
    if (limit === 0) throw protocolError(`a frame of kind ${kind}, which is not accepted here`);
    if (bodyBytes > limit) throw protocolError(`a frame of kind ${kind} with ${bodyBytes} bytes, more than ${limit}`);
    return { kind, bodyBytes };
  }
}
