import type { Incarnation } from "../../protocol/identity.ts";

/** Every node keeps this list, because any node may become the leader. */
export class ProvenDeaths {
  readonly #provenAt = new Map<Incarnation, number>();

  add(incarnation: Incarnation, now: number): void {
    if (this.#provenAt.has(incarnation)) return;
    const [oldest] = this.#provenAt.keys();
    if (oldest !== undefined && this.#provenAt.size >= DEATHS_MAX) this.#provenAt.delete(oldest);
    this.#provenAt.set(incarnation, now);
  }

  provenAt(incarnation: Incarnation): number {
    return this.#provenAt.get(incarnation) ?? Infinity;
  }
}

const DEATHS_MAX = 1_024;
