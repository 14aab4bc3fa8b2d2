import { expect, test } from "bun:test";
import { encode } from "@msgpack/msgpack";
import * as fc from "fast-check";
import { BodyWriter } from "../../../../src/node/peers/wire/msgpack/body-writer.ts";

const edges = (...bits: number[]) => bits.flatMap((count) => [2 ** count - 1, 2 ** count, 2 ** count + 1]);

test("numbers have the bytes that the library gives them", async () => {
  const near = edges(0, 5, 7, 8, 15, 16, 31, 32, 53).flatMap((edge): [number][] => [[edge], [-edge]]);
  const isEqual = (value: number) => expect(new BodyWriter().number(value).body).toEqual(encode(value));
  await fc.assert(fc.property(fc.oneof(fc.maxSafeInteger(), fc.double({ noNaN: true })), isEqual), { examples: near });
});

test.each(edges(0, 4, 5, 8, 16))("texts, bytes and lists of length %d have the library's bytes", (length) => {
  const text = "x".repeat(length);
  const bytes = new Uint8Array(length).fill(7);
  const flags = Array(length).fill(true);
  const writer = new BodyWriter().arrayLength(3).text(Buffer.from(text)).binary(bytes).arrayLength(length);
  for (const flag of flags) writer.boolean(flag);
  expect(writer.body).toEqual(encode([text, bytes, flags]));
});
