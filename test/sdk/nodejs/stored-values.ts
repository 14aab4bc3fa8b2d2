/** Prints what a runtime computes for the values that nodes store, or send to each other. */
import { zstdCompressSync } from "node:zlib";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { decompress } from "../../../src/backends/task-log/kafka/fetch/codecs.ts";
import { loadHashes } from "../../../src/sdk/nodejs/stand-ins/hashes.ts";

await loadHashes();

/** xxHash3 has other code for up to 3, 8, 16, 128 and 240 bytes. A lone surrogate counts as U+FFFD. */
const TEXTS = ["", "abc", "invoice", "invoice-17", "größe 💸 \ud800", "k".repeat(200), "payload ".repeat(20_000)];
const words = new Uint32Array([1, 2, 3, 0xffff_ffff]);
const BINARY = [Buffer.from("-invoice-").subarray(1, -1), words, words.subarray(1, 3), words.buffer];
const frames = Buffer.concat(["first ", "second"].map((text) => zstdCompressSync(text)));

const values = {
  crc32: TEXTS.map((text) => Bun.hash.crc32(text)),
  xxHash32: [...TEXTS, ...BINARY].map((input) => Bun.hash.xxHash32(input)),
  xxHash64: [...TEXTS, ...BINARY].map((input) => Bun.hash.xxHash64(input).toString(16)),
  xxHash3: TEXTS.map((text) => Bun.hash.xxHash3(text).toString(16)),
  seeded: [Bun.hash.xxHash32("abc", 4_000_000_000), Bun.hash.xxHash64("abc", 2n ** 63n + 5n).toString(16)],
  taskIds: await hashTaskIds(),
  zstd: decompress(frames, 4).toString(),
};
console.log(JSON.stringify(values));

async function hashTaskIds(): Promise<number[]> {
  const hash = await loadKeyHash(7);
  const halves = new Uint32Array(2 * TEXTS.length);
  for (const [index, text] of TEXTS.entries()) hash.hashInto(text, halves, index);
  return [...halves];
}
