/**
 * The encrypting layer between a `Connection`'s frames and its socket. It first runs the `Proof`, and no frame passes
 * in either direction before the other end has proved a secret.
 */
import type { CellSecrets } from "./cell-secrets.ts";
import { Proof, type Role } from "./proof.ts";
import { type OnPlain, Opener, Sealer, SEGMENT_BYTES_MAX } from "./seal.ts";
import type { Flushed, Write } from "./write-queue.ts";

const NOTHING: Uint8Array = new Uint8Array(0);

export class SealedStream {
  readonly #proof: Proof;
  readonly #write: Write;
  #sealer: Sealer | null = null;
  #opener: Opener | null = null;
  /** What the socket has not taken of the proof, or of one segment. */
  #unsent = NOTHING;

  constructor(role: Role, secrets: CellSecrets, write: Write) {
    this.#write = write;
    this.#proof = new Proof(role, secrets, (bytes) => (this.#unsent = Buffer.concat([this.#unsent, bytes])));
  }

  /** The secret that the other end has proved; null before that. */
  get secret(): string | null {
    return this.#proof.keys?.secret ?? null;
  }

  get isOffered(): boolean {
    return this.#proof.isOffered;
  }

  get midSegment(): boolean {
    return this.#opener?.midFrame === true;
  }

  /** During the proof, call `flush` afterwards. @throws VouchError "protocol" or "refused" */
  receive(chunk: Uint8Array, onPlain: OnPlain): void {
    if (this.#opener !== null) return this.#opener.push(chunk, onPlain);
    const taken = this.#proof.push(chunk);
    const { keys } = this.#proof;
    if (keys === null) return;
    this.#sealer = new Sealer(keys.sendKey);
    this.#opener = new Opener(keys.receiveKey);
    this.#opener.push(chunk.subarray(taken), onPlain);
  }

  /** Returns how many bytes it has taken, or -1 if the socket is closed. The last of them may still need `flush`. */
  write(plain: Uint8Array): number {
    let at = 0;
    let result = this.flush();
    while (result === "empty" && at < plain.length && this.#sealer !== null) {
      const part = plain.subarray(at, at + SEGMENT_BYTES_MAX);
      this.#unsent = this.#sealer.seal(part);
      at += part.length;
      result = this.flush();
    }
    return result === "closed" ? -1 : at;
  }

  flush(): Flushed {
    if (this.#unsent.length === 0) return "empty";
    const taken = this.#write(this.#unsent);
    if (taken < 0) return "closed";
    this.#unsent = taken === this.#unsent.length ? NOTHING : this.#unsent.subarray(taken);
    return this.#unsent.length === 0 ? "empty" : "blocked";
  }
}
