import { decode, encode, ExtData } from "@msgpack/msgpack";
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { decodeStored } from "../../../../src/node/journal/format/stored-value.ts";

test("every type of msgpack is decoded as the library does it, and no value that is cut short", async () => {
  const ofLength = (length: number): unknown[] => [
    "x".repeat(length),
    new Uint8Array(length),
    new ExtData(1, new Uint8Array(length)),
    Array.from({ length }, () => null),
    Object.fromEntries(Array.from({ length }, (_, i) => [`k${i}`, i])),
  ];
  const numbers = [8, 16, 32, 40].flatMap((bits) => [2 ** bits - 1, -(2 ** (bits - 1))]);
  const values = [0, 1, 2, 4, 8, 15, 16, 31, 32, 255, 256, 65_536].flatMap(ofLength);
  values.push(
    ...numbers,
    -1,
    0.5,
    true,
    false,
    new Date(1),
    ...(await fc.sample(fc.jsonValue({ maxDepth: 4 }), { seed: 1 })),
  );
  for (const bytes of [...values.map((value) => encode([value, 7])), encode(0.5, { forceFloat32: true })]) {
    expect(decodeStored(bytes)).toEqual(decode(bytes));
    expect(decodeStored(bytes.subarray(0, -1))).toBeUndefined();
  }
});

test("arrays that are declared and not there, and endless nesting, are refused", () => {
  expect(decodeStored(Buffer.alloc(300, Buffer.from("dcffff", "hex")))).toBeUndefined();
  expect(decodeStored(Buffer.concat([Buffer.alloc(10_000, 0x91), Buffer.of(0)]))).toBeUndefined();
});

test("millions of values of one byte each are refused: compressed they take a few kilobytes", () => {
  const emptyMaps = (count: number): Buffer => {
    const bytes = Buffer.alloc(5 + count, 0x80);
    bytes.writeUInt8(0xdd);
    bytes.writeUInt32BE(count, 1);
    return bytes;
  };
  expect(decodeStored(emptyMaps(100_000))).toHaveLength(100_000);
  expect(typeof decodeStored(emptyMaps(2 ** 21))).toBe("undefined");
});
