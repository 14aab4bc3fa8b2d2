/**
 * Writes the msgpack values of a frame's body, in their shortest forms, into a buffer that is reused. The library's
 * encoder would need each message converted to a tree of arrays first.
 */
import {
  ARRAY_16,
  BINARY_8,
  FALSE,
  FIXED_ARRAY,
  FIXED_TEXT,
  FLOAT_64,
  INT_8,
  TEXT_8,
  TRUE,
  UINT_8,
} from "./body-reader.ts";

const WORD = 2 ** 32;
const HEAD_BYTES_MAX = 9;

export class BodyWriter {
  #bytes = new Uint8Array(4_096);
  #view = new DataView(this.#bytes.buffer);
  #at = 0;

  /** Returns a view that the next body overwrites. */
  get body(): Uint8Array {
    return this.#bytes.subarray(0, this.#at);
  }

  clear(): this {
    this.#at = 0;
    return this;
  }

  arrayLength(length: number): this {
    if (length < 16) return this.#head(FIXED_ARRAY + length, 0, 0);
    return length <= 0xffff ? this.#head(ARRAY_16, length, 2) : this.#head(ARRAY_16 + 1, length, 4);
  }

  number(value: number): this {
    if (!Number.isSafeInteger(value)) {
      this.#head(FLOAT_64, 0, 8).#view.setFloat64(this.#at - 8, value);
      return this;
    }
    if (value >= -32 && value < 0x80) return this.#head(value, 0, 0);
    return value > 0 ? this.#sized(UINT_8, value, value) : this.#sized(INT_8, value, -2 * value - 1);
  }

  boolean(value: boolean): this {
    return this.#head(value ? TRUE : FALSE, 0, 0);
  }

  /** `encoded`: UTF-8. */
  text(encoded: Uint8Array): this {
    const { length } = encoded;
    return (length < 32 ? this.#head(FIXED_TEXT + length, 0, 0) : this.#sized(TEXT_8, length, length)).#copy(
      encoded,
      length,
    );
  }

  binary(bytes: Uint8Array, length: number = bytes.length): this {
    return this.#sized(BINARY_8, length, length).#copy(bytes, length);
  }

  /** msgpack's types for 1, 2, 4 and 8 bytes are consecutive from `type` on. Writes the first that fits `magnitude`. */
  #sized(type: number, value: number, magnitude: number): this {
    const step = magnitude <= 0xff ? 0 : magnitude <= 0xffff ? 1 : magnitude < WORD ? 2 : 3;
    return this.#head(type + step, value, 1 << step);
  }

  /** Writes the type byte, then `value` in `size` big-endian bytes. */
  #head(type: number, value: number, size: number): this {
    if (this.#at + HEAD_BYTES_MAX > this.#bytes.length) this.#grow(HEAD_BYTES_MAX);
    const bytes = this.#bytes;
    bytes[this.#at] = type;
    for (let i = size, rest = value; i > 0; i--, rest = Math.floor(rest / 256)) bytes[this.#at + i] = rest;
    this.#at += 1 + size;
    return this;
  }

  #copy(from: Uint8Array, length: number): this {
    if (this.#at + length > this.#bytes.length) this.#grow(length);
    if (length > 0) this.#bytes.set(length === from.length ? from : from.subarray(0, length), this.#at);
    this.#at += length;
    return this;
  }

  #grow(more: number): void {
    const bytes = new Uint8Array(2 * (this.#at + more));
    bytes.set(this.body);
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer);
  }
}
