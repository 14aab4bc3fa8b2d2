/**
 * R15d: nodes that left the in-sync set and may still run tasks. The coordinator stores their names: if the whole set
 * is lost, the next leader must wait for these nodes too.
 */
import type { Context } from "../../context.ts";
import type { Incarnation } from "../../protocol/identity.ts";
import { quarantineMs } from "../../protocol/settings.ts";
import { isProvenDead, isQuarantineOver, quarantineEnd, type QuarantineNeeds } from "./quarantine.ts";
import type { SharedState } from "../shared-state.ts";

export type EvictionNeeds = Pick<SharedState, "inSync" | "active" | "peers"> & QuarantineNeeds;

export const EVICTED_MAX = 64;
/** Stands for any node. Replaces all names if there are more than EVICTED_MAX. */
export const ANYBODY = "*";

/** If a node is silent for this long, none of its tasks of this topic can still run or have an effect. */
export function quarantineMsOf(ctx: Context, topic?: number): number {
  return quarantineMs(ctx.settings) + settleMs(ctx, topic);
}

/** Whether that is true of all nodes that this leader has never heard. */
export function isFirstQuarantineOver(leader: EvictionNeeds, topic?: number): boolean {
  const { ctx, activatedAt } = leader;
  return isQuarantineOver(leader, activatedAt + quarantineMsOf(ctx, topic), settleMs(ctx, topic));
}

/** Without a topic, or for one that this node does not know yet, it is the longest of all. */
function settleMs({ topics }: Context, topic = -1): number {
  return topics[topic]?.effectSettleMs ?? Math.max(...topics.map(({ effectSettleMs }) => effectSettleMs), 0);
}

export function isDead(leader: EvictionNeeds, incarnation: Incarnation, topic?: number): boolean {
  return isProvenDead(leader, incarnation, settleMs(leader.ctx, topic));
}

export function evictedBeside(leader: EvictionNeeds, next: readonly Incarnation[]): Incarnation[] {
  const names = new Set([...leader.inSync.evicted, ...(leader.active ? leader.inSync.members : leader.inSync.last)]);
  const stays = (incarnation: Incarnation): boolean => !next.includes(incarnation) && mayRun(leader, incarnation);
  const known = [...leader.peers.keys(), ...leader.lastFrame.keys()];
  const anybody =
    names.delete(ANYBODY) && (leader.ctx.now < leader.activatedAt + quarantineMsOf(leader.ctx) || known.some(stays));
  const left = [...names].filter(stays);
  return anybody || left.length > EVICTED_MAX ? [ANYBODY] : left;
}

function mayRun(leader: EvictionNeeds, incarnation: Incarnation): boolean {
  const peer = leader.peers.get(incarnation);
  if (peer !== undefined) return !peer.runsNothing || peer.usedLimits.size > 0;
  if (isDead(leader, incarnation)) return false;
  return leader.ctx.now < quarantineEnd(leader, incarnation, settleMs(leader.ctx));
}
