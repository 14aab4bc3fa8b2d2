/**
 * Encrypts ("seals") and decrypts ("opens") the bytes of a peer link, for `SealedStream`. One direction of a link is a
 * sequence of segments: a big-endian u32 length, that many bytes of AES-256-GCM, and the tag. The nonce is the number
 * of the segment, which is not sent. So a segment that is replayed, dropped or reordered fails the check of a tag.
 *
 * Guarantees: no byte is handed on before its tag was checked. An `Opener` holds at most one segment.
 */
import { createCipheriv, createDecipheriv, hkdfSync } from "node:crypto";
import { LENGTH_BYTES, writeLength } from "../wire/frame.ts";
import { protocolError } from "../wire/protocol-error.ts";

export const KEY_BYTES = 32;
export const SEGMENT_BYTES_MAX = 64 * 1024;
export const TAG_BYTES = 16;
const NONCE_BYTES = 12;
const CIPHER = "aes-256-gcm";
const CIPHER_OPTIONS = { authTagLength: TAG_BYTES };
/** A link can last for months, and GCM must not seal more than some hundred GB with one key. These are 64 GiB. */
const SEGMENTS_PER_KEY = 2 ** 20;

/** The key and the nonce of each segment. Both ends derive them from their own count of the segments. */
class KeySchedule {
  key: Uint8Array;
  readonly nonce = Buffer.alloc(NONCE_BYTES);
  readonly #segmentsPerKey: number;
  #used = 0;

  constructor(key: Uint8Array, segmentsPerKey: number) {
    this.key = key;
    this.#segmentsPerKey = segmentsPerKey;
  }

  next(): this {
    if (this.#used === this.#segmentsPerKey) {
      this.key = new Uint8Array(hkdfSync("sha256", this.key, "", "next key", KEY_BYTES));
      this.#used = 0;
    }
    this.nonce.writeUInt32BE(this.#used++, NONCE_BYTES - 4);
    return this;
  }
}

export class Sealer {
  readonly #schedule: KeySchedule;

  constructor(key: Uint8Array, segmentsPerKey: number = SEGMENTS_PER_KEY) {
    this.#schedule = new KeySchedule(key, segmentsPerKey);
  }

  /** `plain` has 1 to SEGMENT_BYTES_MAX bytes. */
  seal(plain: Uint8Array): Uint8Array {
    const { key, nonce } = this.#schedule.next();
    const cipher = createCipheriv(CIPHER, key, nonce, CIPHER_OPTIONS);
    const segment = new Uint8Array(LENGTH_BYTES + plain.length + TAG_BYTES);
    writeLength(segment, 0, plain.length);
    segment.set(cipher.update(plain), LENGTH_BYTES);
    cipher.final();
    segment.set(cipher.getAuthTag(), LENGTH_BYTES + plain.length);
    return segment;
  }
}

/** The callee may keep `plain`. Return false to get no more of this chunk. */
export type OnPlain = (plain: Uint8Array) => boolean;

export class Opener {
  readonly #schedule: KeySchedule;
  readonly #length = Buffer.alloc(LENGTH_BYTES);
  /** The rest of a segment that comes in several chunks. */
  #held: Uint8Array | null = null;
  /** How many bytes of `#held` have come. While `#held` is null: how many bytes of `#length`. */
  #filled = 0;

  constructor(key: Uint8Array, segmentsPerKey: number = SEGMENTS_PER_KEY) {
    this.#schedule = new KeySchedule(key, segmentsPerKey);
  }

  get midSegment(): boolean {
    return this.#filled > 0 || this.#held !== null;
  }

  get heldBytes(): number {
    return this.#held?.length ?? 0;
  }

  /** @throws VouchError "protocol". Push nothing more after that, or after `onPlain` has returned false. */
  push(chunk: Uint8Array, onPlain: OnPlain): void {
    for (let at = 0; at < chunk.length;) {
      const target = this.#held ?? this.#length;
      const taken = Math.min(target.length - this.#filled, chunk.length - at);
      target.set(chunk.subarray(at, at + taken), this.#filled);
      this.#filled += taken;
      at += taken;
      if (this.#filled < target.length) return;
      this.#filled = 0;
      let sealed = this.#held;
      this.#held = null;
      if (sealed === null) {
        const end = at + this.#plainBytes() + TAG_BYTES;
        if (end > chunk.length) {
          this.#held = new Uint8Array(end - at);
          continue;
        }
        sealed = chunk.subarray(at, end);
        at = end;
      }
      if (!onPlain(this.#open(sealed))) return;
    }
  }

  #plainBytes(): number {
    const bytes = this.#length.readUInt32BE(0);
    if (bytes >= 1 && bytes <= SEGMENT_BYTES_MAX) return bytes;
    throw protocolError(`a sealed segment of ${bytes} bytes, accepted are 1 to ${SEGMENT_BYTES_MAX}`);
  }

  #open(sealed: Uint8Array): Uint8Array {
    const { key, nonce } = this.#schedule.next();
    const decipher = createDecipheriv(CIPHER, key, nonce, CIPHER_OPTIONS);
    decipher.setAuthTag(sealed.subarray(-TAG_BYTES));
    const plain = decipher.update(sealed.subarray(0, -TAG_BYTES));
    try {
      decipher.final();
    } catch {
      throw protocolError("a seal is broken: bytes were changed, repeated or left out on their way");
    }
    return plain;
  }
}
