/**
 * Encrypts ("seals") and decrypts ("opens") the bytes of a peer link, for `SealedStream`. One direction of a link is a
 * sequence of segments: a big-endian u32 length, that many bytes of AES-256-GCM, and the tag. The nonce is the number
 * of the segment, which is not sent. So a segment that is replayed, dropped or reordered fails the check of a tag.
 *
 * Guarantees: no byte is handed on before its tag was checked. An `Opener` holds at most one segment.
 */
import { createCipheriv, createDecipheriv, hkdfSync } from "node:crypto";
import { LENGTH_BYTES, LengthPrefixedParser, writeLength } from "../wire/frame.ts";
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

/** The callee may keep `plain`. Return false to end the opener. */
export type OnPlain = (plain: Uint8Array) => boolean;

export class Opener extends LengthPrefixedParser {
  readonly #schedule: KeySchedule;

  constructor(key: Uint8Array, segmentsPerKey: number = SEGMENTS_PER_KEY) {
    super();
    this.#schedule = new KeySchedule(key, segmentsPerKey);
  }

  /** @throws VouchError "protocol" */
  push(chunk: Uint8Array, onPlain: OnPlain): void {
    this.split(chunk, (sealed, bytes) => sealed.length < bytes || onPlain(this.#open(sealed)));
  }

  protected bodyBytesFor(length: number): number {
    if (length >= 1 && length <= SEGMENT_BYTES_MAX) return length + TAG_BYTES;
    throw protocolError(`a sealed segment of ${length} bytes, accepted are 1 to ${SEGMENT_BYTES_MAX}`);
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
