/**
 * Nodes that have left the in-sync set and may still run tasks (R15d). The coordinator stores their names beside the
 * set. If the whole set is lost, the next leader must wait until these nodes have stopped too, before it gives out
 * tasks that may have run. A node has stopped if it is proven dead, or has been silent for the long quarantine
 * (`quarantine.ts`).
 */
import type { Context } from "../../context.ts";
import type { Incarnation } from "../../protocol/identity.ts";
import { quarantineMs } from "../../protocol/settings.ts";
import { isProvenDead, isQuarantineOver, quarantineStart, type QuarantineNeeds } from "./quarantine.ts";
import type { SharedState } from "../shared-state.ts";

export type EvictionNeeds = Pick<SharedState, "inSync" | "active" | "peers" | "followsDrain"> & QuarantineNeeds;

export const EVICTED_MAX = 64;
/** A wildcard for "any node". It replaces all names if there are more than `EVICTED_MAX`. */
export const ANYBODY = "*";

/**
 * If a node is silent for this long, none of its tasks of this topic can still run or have an effect. The topic's
 * `effectSettleMs` is the time in which the effect of an aborted run may still arrive.
 */
export function quarantineWithSettleMs(ctx: Context, topic?: number): number {
  return quarantineMs(ctx.settings) + settleMs(ctx, topic);
}

/** Whether that time has passed since `quarantinesFrom`, which covers all nodes that this leader has never heard. */
export function isFirstQuarantineOver(leader: EvictionNeeds, topic?: number): boolean {
  const { ctx, quarantinesFrom } = leader;
  return isQuarantineOver(leader, quarantinesFrom + quarantineWithSettleMs(ctx, topic), settleMs(ctx, topic));
}

/** Without a topic, or for one that this node does not know yet, it is the longest of all. */
export function settleMs({ topics }: Context, topic = -1): number {
  return topics[topic]?.effectSettleMs ?? Math.max(...topics.map(({ effectSettleMs }) => effectSettleMs), 0);
}

export function isDead(leader: EvictionNeeds, incarnation: Incarnation, topic?: number): boolean {
  return isProvenDead(leader, incarnation, settleMs(leader.ctx, topic));
}

/** Returns the names to store with the in-sync set `next`: the former members outside it that may still run tasks. */
export function listEvicted(leader: EvictionNeeds, next: readonly Incarnation[]): Incarnation[] {
  const names = new Set([...leader.inSync.evicted, ...formerMembers(leader)]);
  const stays = (incarnation: Incarnation): boolean => !next.includes(incarnation) && mayRun(leader, incarnation);
  const known = [...leader.peers.keys(), ...leader.lastFrame.keys()];
  const anybody =
    names.delete(ANYBODY) &&
    (leader.ctx.now < leader.quarantinesFrom + quarantineWithSettleMs(leader.ctx) || known.some(stays));
  const left = [...names].filter(stays);
  return anybody || left.length > EVICTED_MAX ? [ANYBODY] : left;
}

/**
 * The set that the next one replaces: this leader's own, or before it is active, that of the previous leader. If that
 * one has recorded that all its members had drained, they run nothing, and no later leader needs to wait for them.
 */
function formerMembers({ active, followsDrain, inSync }: EvictionNeeds): readonly Incarnation[] {
  if (active) return inSync.members;
  return followsDrain ? [] : inSync.last;
}

function mayRun(leader: EvictionNeeds, incarnation: Incarnation): boolean {
  const peer = leader.peers.get(incarnation);
  // A handler that hangs still uses its topic's cell-wide limit after the node has reported `runsNothing`.
  if (peer !== undefined) return !peer.runsNothing || peer.usedLimits.size > 0;
  if (isDead(leader, incarnation)) return false;
  return leader.ctx.now < quarantineStart(leader, incarnation) + quarantineWithSettleMs(leader.ctx);
}
