/** `Bun.hash` for Node.js. These values are stored and sent to other nodes, so they must equal Bun's. */
import { crc32 } from "node:zlib";
import xxhash, { type XXHashAPI } from "xxhash-wasm";

type Input = string | ArrayBufferView | ArrayBuffer;

interface Hasher {
  init(): Hasher;
  update(bytes: Uint8Array): Hasher;
  digest(): string;
}

let xx: XXHashAPI;
let xx3: Hasher;

/** The hashes work once this has resolved. */
export async function loadHashes(): Promise<void> {
  // Only this file of the package, which has a WebAssembly module for each of many other hashes.
  const { createXXHash3 } = require("hash-wasm/dist/xxhash3.umd.min.js") as { createXXHash3: () => Promise<Hasher> };
  [xx, xx3] = await Promise.all([xxhash(), createXXHash3()]);
}

function toBytes(input: Exclude<Input, string>): Uint8Array {
  if (input instanceof Uint8Array) return input;
  return ArrayBuffer.isView(input)
    ? new Uint8Array(input.buffer, input.byteOffset, input.byteLength)
    : new Uint8Array(input);
}

function xxHash64(input: Input, seed = 0n): bigint {
  return typeof input === "string" ? xx.h64(input, seed) : xx.h64Raw(toBytes(input), seed);
}

export const hash = {
  crc32,
  xxHash32: (input: Input, seed = 0): number =>
    typeof input === "string" ? xx.h32(input, seed) : xx.h32Raw(toBytes(input), seed),
  xxHash64,
  xxHash3: (text: string): bigint => BigInt(`0x${xx3.init().update(Buffer.from(text)).digest()}`),
  /** The exception: no value of wyhash leaves its process, so any good hash of 64 bits will do. */
  wyhash: xxHash64,
};
