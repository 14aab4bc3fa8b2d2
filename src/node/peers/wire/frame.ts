/**
 * Splits the byte stream of a peer connection into frames. A frame is a big-endian u32 length, then a body of that many
 * bytes. A body is a msgpack array that begins with the number of its kind. The kind is read first, so a frame that is
 * too large for its kind is refused before its body is buffered.
 *
 * Guarantee: memory grows with the bytes that arrived, never with a declared length.
 */
import { protocolError } from "./protocol-error.ts";

export const LENGTH_BYTES = 4;
const FIRST_BUFFER_BYTES = 16 * 1024;
const NO_BYTES = new Uint8Array(0);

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

/** Splits a stream in which each body follows its length: the frames of a link, or its sealed segments. */
export abstract class LengthPrefixedParser {
  /** The length of the present body, of which `#lengthBytes` bytes have come. */
  #length = 0;
  #lengthBytes = 0;
  /** The beginning of a body that comes in several chunks, in the first `#filled` bytes. */
  #held = NO_BYTES;
  #filled = 0;
  /** True after an error, or after the callback has returned false. All further bytes are ignored. */
  #isEnded = false;

  get midFrame(): boolean {
    return this.#lengthBytes > 0;
  }

  get heldBytes(): number {
    return this.#held.length;
  }

  /** Returns how many bytes follow this length. @throws VouchError "protocol" if it is not accepted */
  protected abstract bodyBytesFor(length: number): number;

  /** Calls `onBody` whenever more of a body has come, with all of it so far. It is whole if it has `bodyBytes`. */
  protected split(chunk: Uint8Array, onBody: (body: Uint8Array, bodyBytes: number) => boolean): void {
    try {
      for (let at = 0; at < chunk.length && !this.#isEnded;) {
        for (; this.#lengthBytes < LENGTH_BYTES; this.#lengthBytes++) {
          if (at === chunk.length) return;
          this.#length = 256 * this.#length + chunk[at++]!;
        }
        const bodyBytes = this.bodyBytesFor(this.#length);
        const taken = Math.min(bodyBytes - this.#filled, chunk.length - at);
        const part = new Uint8Array(chunk.buffer, chunk.byteOffset + at, taken);
        at += taken;
        const body = taken === bodyBytes ? part : this.#hold(part, bodyBytes);
        if (body.length === bodyBytes) {
          this.#length = this.#lengthBytes = this.#filled = 0;
          this.#held = NO_BYTES; // the callback may keep the body
        }
        this.#isEnded = !onBody(body, bodyBytes);
      }
    } catch (error) {
      this.#isEnded = true;
      throw error;
    }
  }

  /** Returns what has come of the body. */
  #hold(part: Uint8Array, bodyBytes: number): Uint8Array {
    const filled = this.#filled + part.length;
    if (filled > this.#held.length) {
      const grown = new Uint8Array(Math.min(bodyBytes, Math.max(FIRST_BUFFER_BYTES, 2 * filled)));
      grown.set(this.#held);
      this.#held = grown;
    }
    this.#held.set(part, this.#filled);
    this.#filled = filled;
    return this.#held.subarray(0, filled);
  }
}

export class FrameParser extends LengthPrefixedParser {
  readonly #limitOf: KindLimit;
  readonly #bytesMax: number;

  constructor(limitOf: KindLimit, bytesMax: number) {
    super();
    this.#limitOf = limitOf;
    this.#bytesMax = bytesMax;
  }

  /** @throws VouchError "protocol" if a length or a kind is not accepted. */
  push(chunk: Uint8Array, onFrame: OnFrame): void {
    this.split(chunk, (body, bodyBytes) => {
      const kind = this.#readKind(body, bodyBytes);
      return body.length < bodyBytes || onFrame(kind!, body);
    });
  }

  protected bodyBytesFor(length: number): number {
    if (length >= 2 && length <= this.#bytesMax) return length;
    throw protocolError(`a frame of ${length} bytes, accepted are 2 to ${this.#bytesMax}`);
  }

  /** Returns undefined if more bytes are needed. */
  #readKind(body: Uint8Array, bodyBytes: number): number | undefined {
    const first = body[0];
    if (first === undefined) return undefined;
    // In msgpack, 0x91 to 0x9f begin an array of 1 to 15 elements, and 0xdc one with a 16-bit length.
    if (first !== 0xdc && !(first >= 0x91 && first <= 0x9f)) throw protocolError("the frame is not an array");
    const kindAt = first === 0xdc ? 3 : 1;
    if (kindAt >= bodyBytes) throw protocolError("the frame is too short for its kind");
    const kind = body[kindAt];
    if (kind === undefined) return undefined;
    const limit = kind <= 0x7f ? this.#limitOf(kind) : 0;
    if (limit === 0) throw protocolError(`a frame of kind ${kind}, which is not accepted here`);
    if (bodyBytes > limit) throw protocolError(`a frame of kind ${kind} with ${bodyBytes} bytes, more than ${limit}`);
    return kind;
  }
}
