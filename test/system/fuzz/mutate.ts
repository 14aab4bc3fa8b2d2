/** Changes valid inputs at random: their bytes, or the values of their msgpack. */
import { decode, encode } from "@msgpack/msgpack";
import type { Random } from "../simulation/random.ts";

const INPUT_BYTES_MAX = 1_048_576;
/** Limits of integers, and msgpack's headers of long arrays, maps, texts and byte strings. */
const PIECES = ["00", "7f", "80", "ff", "7fffffff", "80000000", "ffffffff", "ffffffffffffffffff01", "91", "81a161"]
  .concat(["dcffff", "dd00ffffff", "deffff", "dbffffffff", "c6ffffffff", "d6ff00000000", "cb7ff8000000000000"])
  .map((hex) => Buffer.from(hex, "hex"));
const NUMBERS = [-1, 0, 1, 1.5, 255, 65_536, 2 ** 31, 2 ** 32, 2 ** 53 - 1, 1e300, Number.NaN];
const VALUES = [...NUMBERS, null, true, "", "__proto__", [], [[]], {}, new Uint8Array(0), new Uint8Array(8)];

export function mutateBytes(input: Uint8Array, random: Random, other: Uint8Array = input): Buffer {
  let bytes = Buffer.from(input);
  do bytes = changeOnce(bytes, random, other);
  while (random.chance(0.5));
  return bytes.subarray(0, INPUT_BYTES_MAX);
}

function changeOnce(bytes: Buffer, random: Random, other: Uint8Array): Buffer<ArrayBuffer> {
  const at = random.below(bytes.length + 1);
  const put = (piece: Uint8Array, instead: number) =>
    Buffer.concat([bytes.subarray(0, at), piece, bytes.subarray(at + instead)]);
  const piece = random.pick(PIECES);
  const from = random.below(other.length);
  const changes = [
    () => put(Uint8Array.of((bytes[at] ?? 0) ^ (1 << random.below(8))), 1),
    () => put(Uint8Array.of(random.below(256)), 1),
    () => put(piece, piece.length),
    () => put(piece, 1),
    () => put(Buffer.alloc(piece.length << random.below(13), piece), 0),
    () => put(other.subarray(from, from + random.between(1, 64)), random.below(64)),
    () => put(new Uint8Array(0), random.chance(0.2) ? bytes.length : random.between(1, 8)),
  ];
  return random.pick(changes)();
}

/** `valid` must be msgpack. The result is valid msgpack too, so it reaches the checks of the fields. */
export function mutateValues(valid: Uint8Array, random: Random): Uint8Array {
  let value = decode(valid);
  do value = changeValue(value, random);
  while (random.chance(0.3));
  return encode(value, { ignoreUndefined: true });
}

function changeValue(value: unknown, random: Random): unknown {
  if (value instanceof Uint8Array && value.length > 0 && random.chance(0.7)) return mutateBytes(value, random);
  if (typeof value === "number" && random.chance(0.7)) return random.pick([...NUMBERS, value - 1, value + 1]);
  const keys = typeof value === "object" && value !== null && !(value instanceof Uint8Array) ? Object.keys(value) : [];
  if (keys.length === 0 || random.chance(0.05)) return random.pick<unknown>(VALUES);
  const key = random.pick(keys);
  const inner = (value as Record<string, unknown>)[key];
  const changed = random.chance(0.1) ? [] : [changeValue(inner, random), ...(random.chance(0.1) ? [inner] : [])];
  return Array.isArray(value) ? value.toSpliced(Number(key), 1, ...changed) : { ...value!, [key]: changed[0] };
}
