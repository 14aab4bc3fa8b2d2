/** R12: decides when a silent node has certainly stopped. */
import type { Incarnation } from "../../protocol/identity.ts";
import { quarantineMs } from "../../protocol/settings.ts";
import type { SharedState } from "../shared-state.ts";

export type QuarantineNeeds = Pick<SharedState, "ctx" | "deaths" | "lastFrame" | "activatedAt">;

export function isProvenDead(leader: QuarantineNeeds, incarnation: Incarnation, settleMs: number): boolean {
  return leader.ctx.now >= leader.deaths.provenAt(incarnation) + settleMs;
}

export function quarantineEnd(leader: QuarantineNeeds, incarnation: Incarnation, settleMs: number): number {
  const heard = Math.max(leader.lastFrame.get(incarnation) ?? -Infinity, leader.activatedAt);
  return heard + quarantineMs(leader.ctx.settings) + settleMs;
}
