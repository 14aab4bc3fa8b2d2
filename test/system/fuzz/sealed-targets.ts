/** Fuzz targets for the proof and the encryption of a sealed link. Only the original bytes may be accepted. */
import assert from "node:assert/strict";
import { CHALLENGE_BYTES, MAGIC, Proof, type Role } from "../../../src/node/peers/links/proof.ts";
import { KEY_BYTES, Opener, Sealer, SEGMENT_BYTES_MAX, TAG_BYTES } from "../../../src/node/peers/links/seal.ts";
import { VouchError } from "../../../src/util/errors.ts";
import { mutateBytes } from "./mutate.ts";
import { type Target, unlessProtocolError } from "./target.ts";

const KEY = new Uint8Array(KEY_BYTES).fill(1);
const PLAINS = [1, 40, 17, 300].map((length) => Buffer.alloc(length, length));
const sealer = new Sealer(KEY);
const SEGMENTS = PLAINS.map((plain) => sealer.seal(plain));
const firstSegments = (count: number): Buffer => Buffer.concat(SEGMENTS.slice(0, count));

export const segments: Target = {
  samples: () => SEGMENTS.map((_, at) => firstSegments(at + 1)),
  mutate: mutateBytes,
  run(input) {
    const opener = new Opener(KEY);
    const opened: Uint8Array[] = [];
    const chunkBytes = 1 + (input.length % 97);
    const ended = unlessProtocolError(() => {
      for (let at = 0; at < input.length; at += chunkBytes) {
        opener.push(input.subarray(at, at + chunkBytes), (plain) => opened.push(plain) > 0);
        assert(opener.heldBytes <= SEGMENT_BYTES_MAX + TAG_BYTES, "it holds more than one segment");
      }
    });
    const original = firstSegments(opened.length);
    assert(original.equals(input.subarray(0, original.length)), "it opened changed bytes");
    assert.deepEqual(opened, PLAINS.slice(0, opened.length));
    return ended !== null;
  },
};

/** No input can be a valid proof, because the challenge is new each time. "Accepted" means incomplete, not refused. */
function proofTarget(role: Role): Target {
  return {
    samples: () => [0, 8, 31].map((more) => Buffer.concat([MAGIC], CHALLENGE_BYTES + more)),
    mutate: mutateBytes,
    run(input) {
      let sentBytes = 0;
      const proof = new Proof(
        role,
        () => ["s".repeat(32)],
        (bytes) => (sentBytes += bytes.length),
      );
      let isWaiting = true;
      try {
        assert.equal(proof.push(input), input.length);
      } catch (error) {
        if (!(error instanceof VouchError)) throw error;
        isWaiting = false;
      }
      assert.equal(proof.keys, null);
      assert(!isWaiting || input.length < CHALLENGE_BYTES + 64, "it reads more than a proof has");
      assert(role === "dialler" || sentBytes <= CHALLENGE_BYTES, "it tells a stranger more than a challenge");
      return isWaiting;
    },
  };
}

export const proofsOfDiallers: Target = proofTarget("listener");
export const proofsOfListeners: Target = proofTarget("dialler");
