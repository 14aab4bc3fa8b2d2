/**
 * The challenge and response with which both ends of a connection prove that they know a secret of the cell.
 * `SealedStream` runs it before any frame, and gets the keys for `seal.ts` from it. Each message has a fixed length:
 *
 *   dialler   MAGIC, 32 random bytes
 *   listener  MAGIC, 32 random bytes
 *   dialler   two HMACs, one for each of its secrets
 *   listener  one HMAC, with the secret that both have
 *
 * An HMAC covers both challenges and the role of its sender, so it is of no use on another connection or in the other
 * direction. The dialler proves first: whoever merely connects gets nothing with which to test guesses.
 */
import { createHmac, hkdfSync, randomBytes, timingSafeEqual } from "node:crypto";
import { VouchError } from "../../../util/errors.ts";
import { protocolError } from "../wire/protocol-error.ts";
import { type CellSecrets, SECRETS_MAX } from "./cell-secrets.ts";
import { KEY_BYTES } from "./seal.ts";

/**
 * The first bytes of a sealed link. The digit is the version of the proof and the encryption. An unsealed link begins
 * with a zero byte instead: the top byte of its first frame's length.
 */
export const MAGIC: Buffer = Buffer.from("vouch-s1", "latin1");
const NONCE_BYTES = 32;
const HMAC_BYTES = 32;
export const CHALLENGE_BYTES = MAGIC.length + NONCE_BYTES;

export type Role = "dialler" | "listener";

export interface SessionKeys {
  /** The secret that both ends have proved. */
  readonly secret: string;
  readonly sendKey: Uint8Array;
  readonly receiveKey: Uint8Array;
}

export class Proof {
  readonly #role: Role;
  readonly #secrets: CellSecrets;
  readonly #send: (bytes: Uint8Array) => void;
  readonly #challenge = Buffer.concat([MAGIC, randomBytes(NONCE_BYTES)]);
  /** The dialler's challenge and the listener's. null until the other end's has come. */
  #challenges: Buffer | null = null;
  /** The message that is being received, of which `#filled` bytes have come. */
  #message = Buffer.alloc(CHALLENGE_BYTES);
  #filled = 0;
  /** The secrets for which the dialler has sent HMACs. */
  #offered: readonly string[] = [];
  #keys: SessionKeys | null = null;

  constructor(role: Role, secrets: CellSecrets, send: (bytes: Uint8Array) => void) {
    this.#role = role;
    this.#secrets = secrets;
    this.#send = send;
    if (role === "dialler") send(this.#challenge);
  }

  /** null until the other end has proved a secret. */
  get keys(): SessionKeys | null {
    return this.#keys;
  }

  /** True while a dialler waits for the response to its HMACs. */
  get isOffered(): boolean {
    return this.#offered.length > 0 && this.#keys === null;
  }

  /**
   * Returns how many bytes belong to the proof. The others are sealed.
   * @throws VouchError "protocol" if the bytes are no proof, "refused" if they prove no secret of this node
   */
  push(chunk: Uint8Array): number {
    let at = 0;
    while (at < chunk.length && this.#keys === null) {
      const taken = Math.min(this.#message.length - this.#filled, chunk.length - at);
      this.#message.set(chunk.subarray(at, at + taken), this.#filled);
      this.#filled += taken;
      at += taken;
      if (this.#challenges === null) this.#takeChallenge();
      else if (this.#filled === this.#message.length) this.#takeHmacs(this.#challenges);
    }
    return at;
  }

  #takeChallenge(): void {
    const known = Math.min(this.#filled, MAGIC.length);
    if (MAGIC.compare(this.#message, 0, known, 0, known) !== 0)
      throw protocolError("it sent no proof of a cell secret");
    if (this.#filled < CHALLENGE_BYTES) return;
    const isDialler = this.#role === "dialler";
    const challenges = Buffer.concat(isDialler ? [this.#challenge, this.#message] : [this.#message, this.#challenge]);
    this.#challenges = challenges;
    this.#message = Buffer.alloc(isDialler ? HMAC_BYTES : SECRETS_MAX * HMAC_BYTES);
    this.#filled = 0;
    if (!isDialler) return this.#send(this.#challenge);
    this.#offered = this.#secrets();
    // Random bytes fill the slot of a missing second secret.
    const hmacs = randomBytes(SECRETS_MAX * HMAC_BYTES);
    this.#offered.forEach((secret, at) => hmacs.set(computeHmac(secret, "dialler", challenges), at * HMAC_BYTES));
    this.#send(hmacs);
  }

  #takeHmacs(challenges: Buffer): void {
    const own = this.#role;
    const other = own === "dialler" ? "listener" : "dialler";
    const secrets = own === "dialler" ? this.#offered : this.#secrets();
    const secret = secrets.find((each) => contains(this.#message, computeHmac(each, other, challenges)));
    if (secret === undefined) {
      throw new VouchError("refused", "it proved no secret that is in this node's --cell-secret-file");
    }
    if (own === "listener") this.#send(computeHmac(secret, own, challenges));
    this.#keys = {
      secret,
      sendKey: deriveKey(secret, own, challenges),
      receiveKey: deriveKey(secret, other, challenges),
    };
  }
}

function computeHmac(secret: string, sender: Role, challenges: Buffer): Buffer {
  return createHmac("sha256", secret).update(`proof of the ${sender}`).update(challenges).digest();
}

function deriveKey(secret: string, sender: Role, challenges: Buffer): Uint8Array {
  return new Uint8Array(hkdfSync("sha256", secret, challenges, `key of the ${sender}`, KEY_BYTES));
}

function contains(hmacs: Buffer, wanted: Buffer): boolean {
  let isFound = false;
  for (let at = 0; at < hmacs.length; at += HMAC_BYTES)
    isFound = timingSafeEqual(hmacs.subarray(at, at + HMAC_BYTES), wanted) || isFound;
  return isFound;
}
