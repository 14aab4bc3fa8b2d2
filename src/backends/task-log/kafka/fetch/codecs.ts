/**
 * Decompresses record batches, for `record-batches.ts`. Damaged data can go unnoticed here, so the caller verifies the
 * batch's checksum first.
 */

import { gunzipSync, zstdDecompressSync } from "node:zlib";
import { decompressBlock } from "lz4js";
import { uncompress } from "snappyjs";
import { describeError } from "../../../../util/errors.ts";
import { asBuffer } from "../client/direct-request.ts";

/** Limits the memory that a decompression bomb can take. By Kafka's default a record has at most 1 MiB. */
export const DECOMPRESSED_BYTES_MAX = 128 * 1024 * 1024;

interface Codec {
  readonly name: string;
  readonly decompress: (bytes: Buffer, limit: number) => Buffer;
}

const CODECS: Readonly<Record<number, Codec>> = {
  1: { name: "gzip", decompress: (bytes, limit) => gunzipSync(bytes, { maxOutputLength: limit }) },
  2: { name: "snappy", decompress: snappy },
  3: { name: "lz4", decompress: lz4 },
  4: { name: "zstd", decompress: zstd },
};

export function decompress(bytes: Buffer, compression: number, limit: number = DECOMPRESSED_BYTES_MAX): Buffer {
  const codec = CODECS[compression];
  if (codec === undefined) {
    const known = Object.values(CODECS).map(({ name }) => name);
    throw new Error(`compression number ${compression} is not supported (${known.join(", ")} are)`);
  }
  try {
    return codec.decompress(bytes, limit);
  } catch (error) {
    throw new Error(`${codec.name} data cannot be decompressed: ${describeError(error)}`, { cause: error });
  }
}

/** What zlib returns with the option `info`. Its `bytesWritten` counts the compressed bytes that it has taken. */
interface Decompressed {
  readonly buffer: Buffer;
  readonly engine: { readonly bytesWritten: number };
}

/** A batch can have several frames. Some versions of Node.js stop after the first one, without an error. */
function zstd(bytes: Buffer, limit: number): Buffer {
  const parts: Buffer[] = [];
  let [rest, room] = [bytes, limit];
  do {
    const options = { maxOutputLength: Math.max(1, room), info: true };
    const { buffer, engine } = zstdDecompressSync(rest, options) as unknown as Decompressed;
    if ((room -= buffer.length) < 0) throw new Error(`expected at most ${limit} bytes, got more`);
    parts.push(buffer);
    rest = rest.subarray(engine.bytesWritten || rest.length);
  } while (rest.length > 0);
  return parts.length === 1 ? parts[0]! : Buffer.concat(parts);
}

const XERIAL_MAGIC = Buffer.from([0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0]);
const XERIAL_HEADER_BYTES = 16;

/** Reads both raw snappy and the framing of the Java client ("xerial"): a header, then blocks with their lengths. */
function snappy(bytes: Buffer, limit: number): Buffer {
  if (!bytes.subarray(0, XERIAL_MAGIC.length).equals(XERIAL_MAGIC)) return asBuffer(uncompress(bytes, limit));
  const blocks: Buffer[] = [];
  let left = limit;
  let at = XERIAL_HEADER_BYTES;
  while (at < bytes.length) {
    const length = bytes.readInt32BE(at);
    const end = at + 4 + length;
    if (length < 0 || end > bytes.length) throw new RangeError(`a block declares ${length} bytes`);
    const block = asBuffer(uncompress(bytes.subarray(at + 4, end), left));
    left -= block.length;
    blocks.push(block);
    at = end;
  }
  return Buffer.concat(blocks);
}

const LZ4_MAGIC = 0x184d2204;
const LZ4_VERSION = 0x40;
const LZ4_FLAG = { version: 0xc0, blockChecksum: 0x10, contentSize: 0x08, dictionary: 0x01 };
const LZ4_STORED = 0x80000000;
const LZ4_RATIO_MAX = 255;

interface Lz4Block {
  readonly begin: number;
  readonly end: number;
  readonly stored: boolean;
}

/** Parses the lz4 frame here and uses lz4js only for the blocks, because lz4js misplaces the block checksums. */
function lz4(bytes: Buffer, limit: number): Buffer {
  const { blocks, blockBytesMax } = lz4Blocks(bytes);
  const most = ({ begin, end, stored }: Lz4Block): number =>
    Math.min(blockBytesMax, (end - begin) * (stored ? 1 : LZ4_RATIO_MAX));
  const target = Buffer.allocUnsafe(
    Math.min(
      limit,
      blocks.reduce((sum, block) => sum + most(block), 0),
    ),
  );
  let at = 0;
  for (const block of blocks) {
    const source = bytes.subarray(block.begin, block.end);
    const end = block.stored ? at + source.length : decompressBlock(source, target, 0, source.length, at);
    if (end > target.length || end - at > blockBytesMax) throw new RangeError("a block is longer than it may be");
    if (block.stored) source.copy(target, at);
    at = end;
  }
  return target.subarray(0, at);
}

function lz4Blocks(bytes: Buffer): { readonly blocks: readonly Lz4Block[]; readonly blockBytesMax: number } {
  if (bytes.readUInt32LE(0) !== LZ4_MAGIC) throw new Error("no lz4 frame");
  const flags = bytes.readUInt8(4);
  const sizeCode = (bytes.readUInt8(5) >> 4) & 7;
  if ((flags & LZ4_FLAG.version) !== LZ4_VERSION || sizeCode < 4) throw new Error("an lz4 frame of another version");
  if ((flags & LZ4_FLAG.dictionary) !== 0) throw new Error("an lz4 frame with a dictionary");
  const checksumBytes = (flags & LZ4_FLAG.blockChecksum) === 0 ? 0 : 4;
  const blocks: Lz4Block[] = [];
  let at = 7 + ((flags & LZ4_FLAG.contentSize) === 0 ? 0 : 8);
  for (;;) {
    const declared = bytes.readUInt32LE(at);
    if (declared === 0) return { blocks, blockBytesMax: 2 ** (8 + 2 * sizeCode) };
    const stored = declared >= LZ4_STORED;
    const begin = at + 4;
    const end = begin + (stored ? declared - LZ4_STORED : declared);
    if (end > bytes.length) throw new RangeError(`a block declares ${end - begin} bytes`);
    blocks.push({ begin, end, stored });
    at = end + checksumBytes;
  }
}
