/** R12: decides when a silent node has certainly stopped. */
import type { Incarnation } from "../../protocol/identity.ts";
import { quarantineMs } from "../../protocol/settings.ts";
import type { LeaderState } from "../leader-state.ts";

const DEATHS_MAX = 1_024;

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

export function isProvenDead(leader: LeaderState, incarnation: Incarnation, settleMs: number): boolean {
  return leader.ctx.now >= leader.deaths.provenAt(incarnation) + settleMs;
}

export function quarantineEnd(leader: LeaderState, incarnation: Incarnation, settleMs: number): number {
  const heard = Math.max(leader.lastFrame.get(incarnation) ?? -Infinity, leader.activatedAt);
  return heard + quarantineMs(leader.ctx.settings) + settleMs;
}
