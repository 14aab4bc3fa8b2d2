/**
 * The field types from which `schema.ts` builds the peer messages. Each translates one kind of value to msgpack and
 * back.
 *
 * Guarantee: `unpack` returns a value in range, or throws VouchError "protocol".
 *
 * This is a hot path, so the loops use indexes, and the text of an error is built only when it is thrown.
 */
import assert from "node:assert/strict";
import type { BodyReader } from "./msgpack/body-reader.ts";
import type { BodyWriter } from "./msgpack/body-writer.ts";
import { ARRAY_LENGTH_MAX, OFFSET_MAX, STRING_BYTES_MAX } from "./limits.ts";
import { protocolError } from "./protocol-error.ts";

export interface Field<T> {
  pack(writer: BodyWriter, value: T): unknown;
  unpack(reader: BodyReader, name: string): T;
  readonly isAddition?: true;
}

export type Fields<T> = { readonly [K in keyof T]-?: Field<T[K]> };

/** Returns null if the value is consistent. Otherwise returns what is wrong. */
export type Check<T> = (value: T) => string | null;

// Typed arrays are sent in the machine's own byte order, so all nodes must have the same one.
assert(new Uint8Array(Uint32Array.of(1).buffer)[0] === 1, "this platform is not little-endian");

export function integer(minimum: number, maximum: number): Field<number> {
  const isValid = (value: number): boolean => Number.isSafeInteger(value) && value >= minimum && value <= maximum;
  return numberThat(isValid, `an integer from ${minimum} to ${maximum}`);
}

/** `expected` describes a valid number for the error message. */
export function numberThat(isValid: (value: number) => boolean, expected: string): Field<number> {
  return {
    pack: (writer, value) => writer.number(value),
    unpack(reader, name) {
      const raw = reader.number(name);
      if (isValid(raw)) return raw;
      throw refused(name, expected, raw);
    },
  };
}

export const flag: Field<boolean> = {
  pack: (writer, value) => writer.boolean(value),
  unpack: (reader, name) => reader.boolean(name),
};

const NO_BYTES = new Uint8Array(0);
const textEncoder = new TextEncoder();
const textDecoder = new TextDecoder("utf-8", { ignoreBOM: true });
const exactDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * A string. `lengthMax` counts UTF-16 units, not bytes. Such a field usually repeats its value, so the last encoding
 * and the last decoding are cached.
 */
export function text(lengthMax: number, pattern?: RegExp): Field<string> {
  let last: { readonly encoded: Uint8Array; readonly value: string } | null = null;
  let sent = { value: "", encoded: NO_BYTES };
  return {
    pack(writer, value) {
      if (value !== sent.value) sent = { value, encoded: textEncoder.encode(value) };
      writer.text(sent.encoded);
    },
    unpack(reader, name) {
      const length = itemCount(reader, name, STRING_BYTES_MAX, 1);
      if (last?.encoded.length === length && reader.skipIfEqual(last.encoded)) return last.value;
      const encoded = reader.copy(length);
      const value = textDecoder.decode(encoded);
      if (value.length > lengthMax || pattern?.test(value) === false)
        throw refused(
          name,
          pattern === undefined ? `text of at most ${lengthMax}` : `text like ${pattern.source}`,
          value,
        );
      last = { encoded, value };
      return value;
    },
  };
}

/**
 * For text that is compared, such as task ids. It is sent as bytes, because msgpack would remove the byte order mark of
 * a long text.
 */
export function exactText(bytesMax: number): Field<string> {
  const field = bytes(bytesMax);
  return {
    pack(writer, value) {
      assert(value.isWellFormed(), "a text with a lone surrogate cannot be encoded as UTF-8");
      writer.binary(textEncoder.encode(value));
    },
    unpack(reader, name) {
      const encoded = field.unpack(reader, name);
      try {
        return exactDecoder.decode(encoded);
      } catch {
        throw protocolError(`${name}: expected UTF-8`);
      }
    },
  };
}

/** One of some strings, sent as its number. */
export function oneOf<T extends string>(numbers: Readonly<Record<T, number>>): Field<T> {
  const byNumber = new Map<unknown, T>();
  for (const name of Object.keys(numbers) as T[]) byNumber.set(numbers[name], name);
  assert(byNumber.size === Object.keys(numbers).length, "two names share a number");
  return {
    pack: (writer, value) => writer.number(numbers[value]),
    unpack(reader, name) {
      const raw = reader.number(name);
      const known = byNumber.get(raw);
      if (known !== undefined) return known;
      throw refused(name, `one of ${[...byNumber.keys()].join(", ")}`, raw);
    },
  };
}

export function list<T>(item: Field<T>, lengthMax = ARRAY_LENGTH_MAX): Field<readonly T[]> {
  return {
    pack(writer, values) {
      if (values.length > lengthMax) assert.fail(`a list of ${values.length}, more than ${lengthMax}`);
      writer.arrayLength(values.length);
      for (let index = 0; index < values.length; index++) item.pack(writer, values[index]!);
    },
    unpack(reader, name) {
      const length = reader.arrayLength(name);
      if (length > lengthMax) throw protocolError(`${name}: a list of ${length}, more than ${lengthMax}`);
      const values: T[] = [];
      while (values.length < length) values.push(item.unpack(reader, name));
      return values;
    },
  };
}

/** The fields of an object as the elements of an array, from `start` on. */
export class Layout<T extends object> {
  readonly #names: readonly (keyof T & string)[];
  readonly #fields: readonly Field<unknown>[];
  readonly #start: number;
  /** How many fields are required. The others are optional additions. */
  readonly #requiredCount: number;

  constructor(fields: Fields<T>, start: number) {
    this.#names = Object.keys(fields) as (keyof T & string)[];
    this.#fields = Object.values(fields);
    this.#start = start;
    this.#requiredCount = this.#fields.filter(({ isAddition }) => isAddition !== true).length;
  }

  /** The length of the whole array, including the elements before `start`, and without absent additions at its end. */
  lengthOf(value: T): number {
    let count = this.#names.length;
    while (count > this.#requiredCount && value[this.#names[count - 1]!] === undefined) count--;
    return this.#start + count;
  }

  /** The caller must already have written the head of the array and the elements before `start`. */
  pack(writer: BodyWriter, value: T): void {
    const count = this.lengthOf(value) - this.#start;
    for (let index = 0; index < count; index++) this.#fields[index]!.pack(writer, value[this.#names[index]!]);
  }

  /** Adds the fields to `value`. The array has `length` elements. The caller has already read those before `start`. */
  unpack(reader: BodyReader, length: number, at: string, value: Record<string, unknown> = {}): T {
    const count = length - this.#start;
    if (count < this.#requiredCount || count > this.#names.length) {
      throw protocolError(`${at}: ${length} elements, expected ${this.#start + this.#names.length}`);
    }
    for (let index = 0; index < count; index++) {
      const name = this.#names[index]!;
      const found = this.#fields[index]!.unpack(reader, name);
      if (found !== undefined) value[name] = found;
    }
    return value as T;
  }
}

/** Both ends run `check`. If it fails, the sender stops with an assertion, and the receiver refuses the message. */
export function record<T extends object>(fields: Fields<T>, check?: Check<T>): Field<T> {
  const layout = new Layout(fields, 0);
  return {
    pack(writer, value) {
      const wrong = check?.(value) ?? null;
      if (wrong !== null) assert.fail(`an inconsistent message: ${wrong}`);
      layout.pack(writer.arrayLength(layout.lengthOf(value)), value);
    },
    unpack(reader, at) {
      const value = layout.unpack(reader, reader.arrayLength(at), at);
      const wrong = check?.(value) ?? null;
      if (wrong !== null) throw protocolError(`${at}: ${wrong}`);
      return value;
    },
  };
}

/**
 * An optional field that a later protocol revision has added at the end of a record. Absent values at the end are left
 * out, so that a node without that revision can read the record. An absent value before a present one is sent as `false`.
 */
export function addition<T>(field: Field<T>): Field<T | undefined> {
  return {
    isAddition: true,
    pack: (writer, value) => (value === undefined ? writer.boolean(false) : field.pack(writer, value)),
    unpack: (reader, at) => (reader.skipIfFalse() ? undefined : field.unpack(reader, at)),
  };
}

/** A byte array. `each` validates each byte, and `expected` describes a valid one for the error message. */
export function bytes(lengthMax: number, each?: (byte: number) => boolean, expected = "bytes"): Field<Uint8Array> {
  return {
    pack: (writer, value) => writer.binary(value),
    unpack(reader, name) {
      const length = itemCount(reader, name, lengthMax, 1);
      if (length === 0) return NO_BYTES;
      const value = reader.copy(length);
      if (each !== undefined) {
        // Most bytes equal the one before, which need not be checked again.
        for (let at = 0, last = -1; at < value.length; last = value[at++]!)
          if (value[at] !== last && !each(value[at]!)) throw refused(name, expected, value[at]);
      }
      return value;
    },
  };
}

/**
 * Small columns are copied through this buffer. A view would cost more, because the JavaScript engine allocates the
 * ArrayBuffer of a small typed array only when `buffer` is first read.
 */
const scratch = new Uint8Array(4_096);

function column<T extends Uint16Array | Uint32Array | Float64Array>(
  Type: new (buffer: ArrayBuffer) => T,
  lengthMax: number,
): Field<T> {
  const items = new Type(scratch.buffer);
  const empty = items.slice(0, 0) as T;
  const bytesEach = items.BYTES_PER_ELEMENT;
  return {
    pack(writer, value) {
      if (value.length > items.length)
        return writer.binary(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
      if (value.length > 0) items.set(value);
      return writer.binary(scratch, value.length * bytesEach);
    },
    unpack(reader, name) {
      const length = itemCount(reader, name, lengthMax, bytesEach);
      if (length === 0) return empty;
      // msgpack puts binary data at any offset, but a typed array needs an aligned one.
      if (length > items.length) return new Type(reader.copy(length * bytesEach).buffer as ArrayBuffer);
      reader.copy(length * bytesEach, scratch);
      return items.slice(0, length) as T;
    },
  };
}

export function words16(lengthMax: number): Field<Uint16Array> {
  return column<Uint16Array>(Uint16Array, lengthMax);
}

export function words32(lengthMax: number): Field<Uint32Array> {
  return column<Uint32Array>(Uint32Array, lengthMax);
}

/** A column of non-negative safe integers, such as offsets, as 64-bit floats. */
export function integers64(lengthMax: number): Field<Float64Array> {
  const doubles = column<Float64Array>(Float64Array, lengthMax);
  return {
    ...doubles,
    unpack(reader, name) {
      const value = doubles.unpack(reader, name);
      for (let at = 0; at < value.length; at++) {
        const each = value[at]!;
        if (!Number.isSafeInteger(each) || each < 0 || each > OFFSET_MAX) {
          throw refused(name, `integers from 0 to ${OFFSET_MAX}`, each);
        }
      }
      return value;
    },
  };
}

function itemCount(reader: BodyReader, name: string, lengthMax: number, bytesEach: number): number {
  const length = reader.byteLength(name);
  if (length % bytesEach !== 0 || length / bytesEach > lengthMax) {
    throw protocolError(`${name}: ${length} bytes, expected at most ${lengthMax} items of ${bytesEach}`);
  }
  return length / bytesEach;
}

function refused(name: string, expected: string, got: unknown): Error {
  const shown = typeof got === "string" ? JSON.stringify(got.slice(0, 40)) : typeof got === "number" ? got : typeof got;
  return protocolError(`${name}: expected ${expected}, got ${shown}`);
}
