import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { parseCellSecrets } from "../../../../src/node/peers/links/cell-secrets.ts";
import { KEY_BYTES, Opener, Sealer, SEGMENT_BYTES_MAX } from "../../../../src/node/peers/links/seal.ts";
import { SealedStream } from "../../../../src/node/peers/links/sealed-stream.ts";
import { VouchError } from "../../../../src/util/errors.ts";

const RUNS = { seed: 1, numRuns: 100 };
const KEY = new Uint8Array(KEY_BYTES).fill(1);
const [A, B, C] = ["a", "b", "c"].map((letter) => letter.repeat(32)) as [string, string, string];

/** One end of a stream. Each write to its socket takes as many bytes as the next entry of `sizes`. */
class End {
  readonly stream: SealedStream;
  readonly sent: Buffer[] = [];
  readonly got: Uint8Array[] = [];
  sentBytes = 0;
  #plain: Uint8Array;

  constructor(role: "dialler" | "listener", secrets: string[], plain: Uint8Array, sizes: number[], flipAt = -1) {
    let writes = 0;
    this.#plain = plain;
    this.stream = new SealedStream(
      role,
      () => secrets,
      (bytes) => {
        const taken = Buffer.from(bytes.subarray(0, sizes[writes++ % sizes.length]));
        const at = flipAt - this.sentBytes;
        if (at >= 0 && at < taken.length) taken[at]! ^= 1 << (flipAt % 8);
        this.sent.push(taken);
        this.sentBytes += taken.length;
        return taken.length;
      },
    );
  }

  /** Returns whether any byte was transferred. */
  passTo(other: End): boolean {
    this.#plain = this.#plain.subarray(this.stream.write(this.#plain));
    const chunks = this.sent.splice(0);
    for (const chunk of chunks) other.stream.receive(chunk, (plain) => other.got.push(plain) > 0);
    return chunks.length > 0;
  }
}

/** Returns whether an end has refused. */
function talk(dialler: End, listener: End): boolean {
  try {
    while (dialler.passTo(listener) || listener.passTo(dialler));
    return false;
  } catch (error) {
    expect(error).toBeInstanceOf(VouchError);
    return true;
  }
}

const anyPlain = fc.uint8Array({ minLength: 1, maxLength: 300, size: "max" });
const anySizes = fc.array(fc.integer({ min: 1, max: 200 }), { minLength: 1 });

describe("a sealed stream", () => {
  test("carries all bytes both ways if the ends have a secret in common, else none, however they are cut", async () => {
    const anySecrets = fc.shuffledSubarray([A, B, C], { minLength: 1, maxLength: 2 });
    const property = fc.property(
      anySecrets,
      anySecrets,
      anyPlain,
      anyPlain,
      anySizes,
      (mine, its, out, back, sizes) => {
        const dialler = new End("dialler", mine, out, sizes);
        const listener = new End("listener", its, back, sizes);
        const isShared = mine.some((secret) => its.includes(secret));
        expect(talk(dialler, listener)).toBe(!isShared);
        expect([listener, dialler].map(({ got }) => Buffer.concat(got).toHex())).toEqual(
          isShared ? [out.toHex(), back.toHex()] : ["", ""],
        );
        expect(dialler.stream.secret).toBe(listener.stream.secret);
      },
    );
    await fc.assert(property, RUNS);
  });

  test("delivers nothing after any one byte of the proof or of the segment was changed", () => {
    const plain = Buffer.from("a frame");
    for (const role of ["dialler", "listener"] as const) {
      // Only the HMAC of the common secret counts, so that one is put where the byte is changed.
      const ends = (flipAt: number, secrets: string[]): End[] => [
        new End("dialler", secrets, plain, [1_000], role === "dialler" ? flipAt : -1),
        new End("listener", [A], plain, [1_000], role === "listener" ? flipAt : -1),
      ];
      const whole = ends(-1, [A, B]);
      talk(whole[0]!, whole[1]!);
      for (let at = 0; at < whole[Number(role === "listener")]!.sentBytes; at++) {
        const [dialler, listener] = ends(at, role === "dialler" && at >= 72 ? [B, A] : [A, B]) as [End, End];
        talk(dialler, listener);
        expect({ at, got: (role === "dialler" ? listener : dialler).got }).toEqual({ at, got: [] });
      }
    }
  });

  test("cuts a large write into segments", () => {
    const plain = new Uint8Array(2 * SEGMENT_BYTES_MAX + 1).fill(9);
    const dialler = new End("dialler", [A], plain, [50_000]);
    const listener = new End("listener", [A], plain, [50_000]);
    talk(dialler, listener);
    expect(listener.got.map(({ length }) => length)).toEqual([SEGMENT_BYTES_MAX, SEGMENT_BYTES_MAX, 1]);
  });
});

test("equal bytes give different segments each time, and both ends stay in step across a change of the key", () => {
  const sealer = new Sealer(KEY, 2);
  const segments = Array.from({ length: 7 }, () => sealer.seal(Buffer.from("same")));
  expect(new Set(segments.map((segment) => segment.toHex())).size).toBe(7);
  const opened: string[] = [];
  new Opener(KEY, 2).push(Buffer.concat(segments), (plain) => opened.push(String(plain)) > 0);
  expect(opened).toEqual(Array.from({ length: 7 }, () => "same"));
  expect(() => new Opener(KEY, 3).push(Buffer.concat(segments), () => true)).toThrow("a seal is broken");
});

describe("the file of secrets", () => {
  test.each([
    [A, [A]],
    [`${A}\n${B}\n`, [A, B]],
    [` ${A} \r\n\r\n\t${B}\r\n`, [A, B]],
    [`${A}\n${B}\n${A}`, [A, B]],
  ])("%j is accepted", (text, secrets) => {
    expect(parseCellSecrets(text)).toEqual(secrets);
  });

  test.each([
    ["\n", "an empty file"],
    [`${A}\n${B}\n${C}`, "3 lines"],
    [`${A} ${B}`, "a space or another character"],
    [`${A}\n${B.slice(1)}`, "a line of 31 characters"],
    [A.repeat(33), "a line of 1056 characters"],
  ])("is refused without showing its text (%#)", (text, got) => {
    expect(() => parseCellSecrets(text)).toThrow(
      new TypeError(
        "expected one or two lines, each a secret of 32 to 1024 ASCII characters without spaces, " +
          `as "openssl rand -hex 32" writes it; got ${got}`,
      ),
    );
  });
});
