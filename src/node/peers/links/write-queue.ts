/** Buffers a `Connection`'s outgoing frames, because a socket may take only a part of a write. */
import assert from "node:assert/strict";
import { LENGTH_BYTES, writeLength } from "../wire/frame.ts";

/** Returns how many bytes the socket took, or -1 if it is closed. */
export type Write = (bytes: Uint8Array) => number;

export type Flushed = "empty" | "blocked" | "closed";

const SMALL_BYTES = 64 * 1024;
/** A larger buffer is freed when it is empty. Otherwise one burst would keep its memory forever. */
const KEPT_BYTES_MAX = 1024 * 1024;

export class WriteQueue {
  readonly #write: Write;
  readonly #bytesMax: number;
  /** Empty at first, so that the connection of a stranger costs no buffer. */
  #buffer = new Uint8Array(0);
  #head = 0;
  #tail = 0;

  constructor(write: Write, bytesMax: number) {
    this.#write = write;
    this.#bytesMax = bytesMax;
  }

  get unsentBytes(): number {
    return this.#tail - this.#head;
  }

  /** Copies the body, with its length in front. Returns false, and queues nothing, if that would exceed the limit. */
  push(body: Uint8Array): boolean {
    const bytes = LENGTH_BYTES + body.length;
    if (this.unsentBytes + bytes > this.#bytesMax) return false;
    this.#makeRoom(bytes);
    writeLength(this.#buffer, this.#tail, body.length);
    this.#buffer.set(body, this.#tail + LENGTH_BYTES);
    this.#tail += bytes;
    return true;
  }

  flush(): Flushed {
    while (this.#head < this.#tail) {
      const taken = this.#write(this.#buffer.subarray(this.#head, this.#tail));
      if (taken < 0) return "closed";
      assert(taken <= this.unsentBytes);
      this.#head += taken;
      if (this.#head < this.#tail) return "blocked";
    }
    this.#head = 0;
    this.#tail = 0;
    if (this.#buffer.length > KEPT_BYTES_MAX) this.#buffer = new Uint8Array(SMALL_BYTES);
    return "empty";
  }

  #makeRoom(bytes: number): void {
    if (this.#tail + bytes <= this.#buffer.length) return;
    const unsent = this.unsentBytes;
    const fits = unsent + bytes <= this.#buffer.length && this.#head >= this.#buffer.length / 2;
    const target = fits ? this.#buffer : new Uint8Array(Math.max(SMALL_BYTES, unsent + bytes, this.#buffer.length * 2));
    target.set(this.#buffer.subarray(this.#head, this.#tail));
    this.#buffer = target;
    this.#head = 0;
    this.#tail = unsent;
  }
}
