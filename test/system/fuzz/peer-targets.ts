/** Fuzz targets for the messages between nodes. An accepted message must survive another encoding and decoding. */
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { decodeSideFrame, encodeSideFrame } from "../../../src/node/peers/wire/side-frames.ts";
import { decodeMessage, messageBytesMax, MessageEncoder } from "../../../src/node/peers/wire/codec.ts";
import { FrameParser, LENGTH_BYTES, writeLength } from "../../../src/node/peers/wire/frame.ts";
import { decodeHello, encodeHello, encodeRefusal } from "../../../src/node/peers/wire/hello.ts";
import { BULK_BYTES_MAX } from "../../../src/node/peers/wire/limits.ts";
import { anyMessage } from "../../node/peers/wire/samples.ts";
import { mutateBytes } from "./mutate.ts";
import { mutateMsgpack, type Target, unlessProtocolError } from "./target.ts";

const BOOT_ID = "1".repeat(32);
const FIRST_BUFFER_BYTES = 16 * 1024;
const encoder = new MessageEncoder();

export const messages: Target = {
  samples: async (seed) =>
    (await fc.sample(anyMessage(), { seed, numRuns: 60 })).map((each) => encoder.encode(BOOT_ID, each).slice()),
  mutate: mutateMsgpack,
  run(input) {
    const found = unlessProtocolError(() => decodeMessage(input));
    if (found === null) return false;
    assert(Bun.deepEquals(decodeMessage(encoder.encode(found.receiverBootId, found.message)), found));
    return true;
  },
};

function framed(body: Uint8Array): Uint8Array {
  const frame = Buffer.concat([new Uint8Array(LENGTH_BYTES), body]);
  writeLength(frame, 0, body.length);
  return frame;
}

function bodiesIn(stream: Uint8Array, chunkBytes: number): { bodies: string[]; isRefused: boolean } {
  const parser = new FrameParser(messageBytesMax, BULK_BYTES_MAX);
  const bodies: string[] = [];
  const ended = unlessProtocolError(() => {
    for (let at = 0; at < stream.length; at += chunkBytes) {
      parser.push(stream.subarray(at, at + chunkBytes), (_, body) => bodies.push(body.toBase64()) > 0);
      assert(parser.heldBytes <= Math.max(FIRST_BUFFER_BYTES, 2 * (at + chunkBytes)), "it holds more than came");
    }
  });
  return { bodies, isRefused: ended === null };
}

export const frames: Target = {
  samples: async (seed) => (await messages.samples(seed)).map(framed),
  mutate: (sample, random, other) => mutateBytes(Buffer.concat([sample, other]), random, other),
  run(input) {
    const whole = bodiesIn(input, input.length);
    assert.deepEqual(bodiesIn(input, 1 + (input.length % 97)), whole, "it matters how the stream is cut");
    return !whole.isRefused;
  },
};

const HELLO = {
  cell: "main",
  clusterUuid: "c".repeat(32),
  nodeId: "node-1",
  bootId: BOOT_ID,
  expectedNodeId: "node-2",
  expectedBootId: BOOT_ID,
  parameters: [{ name: "span", value: "20000" }],
};

export const hello: Target = {
  samples: () => [encodeHello("hello", HELLO), encodeHello("accepted", HELLO), encodeRefusal("another cell")],
  mutate: mutateMsgpack,
  run(input) {
    const found = unlessProtocolError(() => decodeHello(input));
    if (found?.type === "refused") assert.match(found.reason, /^[ -~]*$/);
    else if (found?.hello) assert.deepEqual(decodeHello(encodeHello(found.type, found.hello)), found);
    return found !== null;
  },
};

export const awaitedIds: Target = {
  samples: () => [
    encodeSideFrame({ type: "full", partitionIds: Uint32Array.of(0, 98_305) }),
    encodeSideFrame({ type: "awaited", hashes: Uint32Array.of(7, 2 ** 32 - 1) }),
    encodeSideFrame({ type: "written", hashes: new Uint32Array(2_000) }),
  ],
  mutate: mutateMsgpack,
  run(input) {
    const found = unlessProtocolError(() => decodeSideFrame(input));
    if (found !== null) assert(Bun.deepEquals(decodeSideFrame(encodeSideFrame(found)), found));
    return found !== null;
  },
};

export const clocks: Target = {
  samples: () => [
    encodeSideFrame({ type: "ask", readings: [] }),
    encodeSideFrame({
      type: "answer",
      readings: [{ node: "n1", lowMs: 1_766_500_000_000, highMs: 1_766_500_000_020 }],
    }),
  ],
  mutate: mutateMsgpack,
  run(input) {
    const found = unlessProtocolError(() => decodeSideFrame(input));
    if (found !== null) assert(Bun.deepEquals(decodeSideFrame(encodeSideFrame(found)), found));
    return found !== null;
  },
};
