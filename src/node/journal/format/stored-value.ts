/**
 * Safely decodes msgpack from the journal, to which any program may have written, and converts its numeric columns.
 * The library allocates whatever an array's header declares, so a few kilobytes of nested headers would take all
 * memory. Therefore the bytes are first scanned to verify that they contain all that their headers declare.
 */
import { Decoder } from "@msgpack/msgpack";
import { type Check, isCount } from "../../../util/shapes.ts";
import { FIRST_RUN_WORDS } from "../../../core/protocol/rows.ts";

/** Far deeper than any record, so that those of later releases pass too. */
const DEPTH_MAX = 32;
/** Far more than any record has. One byte can become an object, and a few kilobytes can unpack to millions of them. */
const VALUES_MAX = 2 ** 21;
/**
 * By msgpack type byte, from 0xc0 on: the size of a value without its variable-length contents, and the size of the
 * length field within that.
 */
const HEAD_BYTES = [1, 1, 1, 1, 2, 3, 5, 3, 4, 6, 5, 9, 2, 3, 5, 9, 2, 3, 5, 9, 3, 4, 6, 10, 18, 2, 3, 5, 3, 5, 3, 5];
const LENGTH_BYTES = [0, 0, 0, 0, 1, 2, 4, 1, 2, 4, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 2, 4, 2, 4, 2, 4];

const decoder = new Decoder();

/**
 * Returns undefined if the bytes are not one whole value, or too large a one. Its byte strings are views of `bytes`.
 */
export function decodeStored(bytes: Uint8Array): unknown {
  try {
    return hasWhatItDeclares(bytes) ? decoder.decode(bytes) : undefined;
  } catch {
    return undefined;
  }
}

/** Walks through the value without allocating it. True if it ends exactly with the bytes, and is within the limits. */
function hasWhatItDeclares(bytes: Uint8Array): boolean {
  // `toCome` counts the values that the innermost array or map still lacks, and `outer` those of the enclosing ones.
  const outer: number[] = [];
  let toCome = 1;
  let at = 0;
  for (let values = 0; values < VALUES_MAX && toCome > 0 && at < bytes.length && outer.length < DEPTH_MAX; values++) {
    const first = bytes[at]!;
    let length = first >= 0x80 && first < 0xc0 ? first & (first < 0xa0 ? 0x0f : 0x1f) : 0;
    const hasHead = first >= 0xc0 && first < 0xe0;
    for (let i = 1; hasHead && i <= LENGTH_BYTES[first - 0xc0]!; i++) length = 256 * length + (bytes[at + i] ?? 0);
    at += hasHead ? HEAD_BYTES[first - 0xc0]! : 1;
    toCome--;
    const isMap = first >> 4 === 0x8 || first === 0xde || first === 0xdf;
    if (isMap || first >> 4 === 0x9 || first === 0xdc || first === 0xdd) {
      outer.push(toCome);
      toCome = isMap ? 2 * length : length;
    } else at += length;
    while (toCome === 0 && outer.length > 0) toCome = outer.pop()!;
  }
  return toCome === 0 && at === bytes.length;
}

/** The last millisecond that a `Date` can hold. */
export const TIME_MAX = 8.64e15;

export const isTime: Check = (value) => isCount(value) && value <= TIME_MAX;

/** For this few words a loop is faster, because in Bun the first use of `buffer` in a small array is slow. */
const FEW_WORDS = 8;
const NO_BYTES = new Uint8Array(0);
const NO_WORDS = new Uint32Array(0);
const NO_FIRSTS = new Float64Array(0);

/** Returns the bytes of a column, which may be those of `values`. An empty column is left out. */
export function writeColumn(values: Uint8Array | Uint32Array | Float64Array | undefined): Uint8Array | undefined {
  if (values === undefined || values.length === 0) return undefined;
  if (values instanceof Uint8Array) return values;
  if (values instanceof Float64Array || values.length > FEW_WORDS)
    return new Uint8Array(values.buffer, values.byteOffset, values.byteLength);
  const bytes = new Uint8Array(values.byteLength);
  for (let at = 0; at < bytes.length; at++) bytes[at] = values[at >> 2]! >>> (8 * (at & 3));
  return bytes;
}

/** Returns an empty array if the column is absent, and null if it does not have `length` bytes. */
export function readByteColumn(column: unknown, length: number): Uint8Array | null {
  if (column === undefined) return NO_BYTES;
  return column instanceof Uint8Array && column.length === length ? column : null;
}

/** Like `readByteColumn`, for `length` little-endian words of 32 bits. */
export function readWordColumn(column: unknown, length: number): Uint32Array | null {
  if (column === undefined) return NO_WORDS;
  if (!(column instanceof Uint8Array) || column.length !== 4 * length) return null;
  if (length > FEW_WORDS) return new Uint32Array(aligned(column));
  const words = new Uint32Array(length);
  for (let i = 0; i < length; i++)
    for (let byte = 3; byte >= 0; byte--) words[i] = words[i]! * 256 + column[4 * i + byte]!;
  return words;
}

/** Reads the column `firsts`: for each duplicate or conflict, the record that first had its task id. */
export function readFirstsColumn(column: unknown): Float64Array | null {
  if (column === undefined) return NO_FIRSTS;
  if (!(column instanceof Uint8Array) || column.length % (8 * FIRST_RUN_WORDS) !== 0) return null;
  const firsts = new Float64Array(aligned(column));
  return firsts.every(isCount) ? firsts : null;
}

/**
 * Reads a column that has an entry for only some rows, such as `runs`. No decision depends on it, so a damaged one is
 * dropped, and its rows stay valid.
 */
export function readSparseColumn(column: unknown, entryWords: number): Uint32Array | undefined {
  if (!(column instanceof Uint8Array) || column.length % (4 * entryWords) !== 0) return undefined;
  return readWordColumn(column, column.length / 4)!;
}

/** Copies the bytes to the start of a new buffer, because a `Uint32Array` cannot begin at every offset of a buffer. */
function aligned(bytes: Uint8Array): ArrayBuffer {
  return new Uint8Array(bytes).buffer;
}
