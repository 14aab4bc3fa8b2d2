/**
 * Reads the msgpack values of a frame's body, one after the other. The caller chooses the type of the next value, so a
 * body is checked and decoded in one pass. The library's decoder would allocate whatever an array's header declares.
 *
 * Guarantee: each method returns its type or throws VouchError "protocol", and allocates no more than it consumes.
 */
import { protocolError } from "../protocol-error.ts";

// The type bytes of msgpack. The wider forms of a type have the next numbers: `UINT_8 + 1` is a 16-bit integer.
export const FIXED_ARRAY = 0x90;
export const FIXED_TEXT = 0xa0;
export const FALSE = 0xc2;
export const TRUE = 0xc3;
export const BINARY_8 = 0xc4;
const FLOAT_32 = 0xca;
export const FLOAT_64 = 0xcb;
export const UINT_8 = 0xcc;
export const INT_8 = 0xd0;
export const TEXT_8 = 0xd9;
export const ARRAY_16 = 0xdc;
const NEGATIVE = 0xe0;
/** Up to this length, a loop copies faster than a view is made. */
const FEW_BYTES = 64;

const float = new DataView(new ArrayBuffer(8));

export class BodyReader {
  readonly #body: Uint8Array;
  #at = 0;

  constructor(body: Uint8Array) {
    this.#body = body;
  }

  /** A body is one array. Reads the head of that array, and returns its length. */
  begin(): number {
    return this.arrayLength("the frame is not an array");
  }

  end(): void {
    if (this.#at < this.#body.length) throw protocolError("bytes after the frame's value");
  }

  arrayLength(name: string): number {
    const type = this.#byte();
    if (type >= FIXED_ARRAY && type < FIXED_TEXT) return type - FIXED_ARRAY;
    if (type !== ARRAY_16 && type !== ARRAY_16 + 1) throw wrongType(name, "a list", type);
    return this.#unsigned(2 << (type - ARRAY_16));
  }

  /** Integers beyond 2^53 are rounded. */
  number(name: string): number {
    const type = this.#byte();
    if (type < 0x80) return type;
    if (type >= UINT_8 && type < INT_8) return this.#unsigned(1 << (type - UINT_8));
    if (type >= NEGATIVE) return type - 256;
    // A signed integer: its first byte, with the sign extended, is the start value to which the others are appended.
    if (type >= INT_8 && type < INT_8 + 4) return this.#unsigned((1 << (type - INT_8)) - 1, (this.#byte() << 24) >> 24);
    if (type !== FLOAT_32 && type !== FLOAT_64) throw wrongType(name, "a number", type);
    float.setUint32(0, this.#unsigned(4));
    if (type === FLOAT_64) float.setUint32(4, this.#unsigned(4));
    const value = type === FLOAT_32 ? float.getFloat32(0) : float.getFloat64(0);
    // The float -0 passes every check for an integer, and the writer sends it on as 0.
    return value === 0 ? 0 : value;
  }

  boolean(name: string): boolean {
    const type = this.#byte();
    if (type !== FALSE && type !== TRUE) throw wrongType(name, "a boolean", type);
    return type === TRUE;
  }

  /** Skips the next value and returns true if it is `false`. Otherwise consumes nothing. */
  skipIfFalse(): boolean {
    if (this.#body[this.#at] !== FALSE) return false;
    this.#at++;
    return true;
  }

  /** Reads the head of binary data or of a text, and returns its length. The caller must consume these bytes next. */
  byteLength(name: string): number {
    const type = this.#byte();
    let length = type - FIXED_TEXT;
    if (type >= BINARY_8 && type < BINARY_8 + 3) length = this.#unsigned(1 << (type - BINARY_8));
    else if (type >= TEXT_8 && type < TEXT_8 + 3) length = this.#unsigned(1 << (type - TEXT_8));
    else if (length < 0 || length >= 32) throw wrongType(name, "binary or text", type);
    if (length > this.#body.length - this.#at)
      throw protocolError(`${name}: the frame ends inside its ${length} bytes`);
    return length;
  }

  /** Returns `target`. */
  copy(length: number, target: Uint8Array = new Uint8Array(length)): Uint8Array {
    const at = this.#at;
    if (length > FEW_BYTES) target.set(this.#body.subarray(at, at + length));
    else for (let i = 0; i < length; i++) target[i] = this.#body[at + i]!;
    this.#at += length;
    return target;
  }

  /** Skips the next bytes and returns true if they equal `bytes`. Otherwise consumes nothing. */
  skipIfEqual(bytes: Uint8Array): boolean {
    for (let i = 0; i < bytes.length; i++) if (this.#body[this.#at + i] !== bytes[i]) return false;
    this.#at += bytes.length;
    return true;
  }

  #byte(): number {
    if (this.#at >= this.#body.length) throw protocolError("the frame ends inside a value");
    return this.#body[this.#at++]!;
  }

  /** Appends big-endian bytes to `value`. */
  #unsigned(bytes: number, value: number = 0): number {
    for (let i = 0; i < bytes; i++) value = value * 256 + this.#byte();
    return value;
  }
}

function wrongType(name: string, expected: string, type: number): Error {
  return protocolError(`${name}: expected ${expected}, got a value of type 0x${type.toString(16)}`);
}
