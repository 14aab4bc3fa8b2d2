/**
 * The task ids for which a client waits at some node of the cell. `Rows` writes their rows at once.
 *
 * An id is known by the low word of its hash. A wrong match, or an id that is missing here, changes only when a row is
 * written. Nobody says when a wait is over: an id is forgotten unless a further request announces it again.
 */
import type { JournalRows } from "../../protocol/rows.ts";

/** An id stays for at least this long, which is longer than a node holds a request. */
const KEPT_MS = 6_000;
const GENERATION_MAX = 200_000;

export class AwaitedIds {
  #newer = new Set<number>();
  #older = new Set<number>();
  #agesAt = -Infinity;

  get isEmpty(): boolean {
    return this.#newer.size + this.#older.size === 0;
  }

  has(hashLo: number): boolean {
    return this.#newer.has(hashLo) || this.#older.has(hashLo);
  }

  add(hashes: Uint32Array, now: number): void {
    this.expire(now);
    for (const hashLo of hashes) if (this.#newer.size < GENERATION_MAX) this.#newer.add(hashLo);
  }

  expire(now: number): void {
    if (now < this.#agesAt) return;
    this.#older = this.#newer;
    this.#newer = new Set();
    this.#agesAt = now + KEPT_MS;
  }

  /** Returns those that have one of these rows. */
  findIn(all: readonly JournalRows[]): Uint32Array {
    const found: number[] = [];
    for (const { hashes } of all)
      for (let i = 1; i < hashes.length; i += 2) if (this.has(hashes[i]!)) found.push(hashes[i]!);
    return Uint32Array.from(found);
  }
}
