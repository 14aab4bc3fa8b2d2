/** The core estimates the length of each message. The codec must never write a longer message. */
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { estimateBytesMax, splitIntoFrames } from "../../../../src/core/protocol/message-size.ts";
import type { PeerMessage } from "../../../../src/core/protocol/messages.ts";
import { MessageEncoder } from "../../../../src/node/peers/wire/codec.ts";
import { anyMessage, samples } from "./samples.ts";

const BOOT = "0123456789abcdef0123456789abcdef";
const HEAD_BYTES = 40; // array header, message kind and receiver
const encoder = new MessageEncoder();

test("no message is longer on the wire than the core expects", async () => {
  await fc.assert(
    fc.property(anyMessage(), (message) => {
      expect(encoder.encode(BOOT, message).length).toBeLessThanOrEqual(HEAD_BYTES + estimateBytesMax(message));
    }),
    { numRuns: 1_000 },
  );
});

test("a list that is too long for one frame is sent in several, complete and in order", async () => {
  const lists = [
    samples.verdicts.map((message) => ({ message, field: "batches" })),
    samples.watermarks.map((message) => ({ message, field: "rows" })),
    samples.answer.map((message) => ({ message, field: "items" })),
    samples.nudge.map((message) => ({ message, field: "partitionIds" })),
  ];
  await fc.assert(
    fc.property(fc.oneof(...lists), fc.integer({ min: 1_500, max: 4_000 }), ({ message, field }, bytesMax) => {
      const listOf = (from: PeerMessage) => Object.entries(from).find(([name]) => name === field)![1] as unknown[];
      const parts = splitIntoFrames(message, bytesMax);
      for (const part of parts) expect(encoder.encode(BOOT, part).length).toBeLessThanOrEqual(bytesMax);
      expect(parts.flatMap(listOf)).toEqual(listOf(message));
    }),
    { numRuns: 300 },
  );
});

test("a nudge for 200,000 partitions is sent in several frames", () => {
  const partitionIds = Array.from({ length: 200_000 }, (_, i) => 65_536 * (i >> 10) + (i & 1_023));
  const parts = splitIntoFrames({ kind: "nudge", epoch: 1, partitionIds }, 1024 * 1024);
  expect(parts.length).toBeGreaterThan(1);
  for (const part of parts) expect(() => encoder.encode(BOOT, part)).not.toThrow();
});
