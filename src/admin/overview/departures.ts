/** Remembers the nodes that have left the coordinator's list without a clean stop, whether or not somebody watches. */
import type { MemberInfo } from "../../coordinator/coordinator.ts";
import { type Incarnation, incarnationOf } from "../../core/protocol/identity.ts";
import { urlOf } from "../../inspect/ask.ts";
import { CRASH_SHOWN_MS } from "../../inspect/node-status.ts";
import type { LostNode } from "../../inspect/overview/cell-facts.ts";

export class Departures {
  readonly #hasStopped: (incarnation: Incarnation) => boolean;
  #listed = new Map<Incarnation, MemberInfo>();
  readonly #left = new Map<Incarnation, { readonly member: MemberInfo; readonly at: number; hasReturned: boolean }>();

  /** `hasStopped`: whether the journal has the node's shutdown marker. It may be read after the node has left. */
  constructor(hasStopped: (incarnation: Incarnation) => boolean) {
    this.#hasStopped = hasStopped;
  }

  /** Call this regularly. */
  poll(members: readonly MemberInfo[], now: number): void {
    const listed = new Map(members.map((member) => [incarnationOf(member.nodeId, member.bootId), member]));
    for (const [incarnation, member] of this.#listed) {
      if (!listed.has(incarnation)) this.#left.set(incarnation, { member, at: now, hasReturned: false });
    }
    this.#listed = listed;
    for (const [incarnation, left] of this.#left) {
      left.hasReturned ||= members.some(({ nodeId }) => nodeId === left.member.nodeId);
      if (listed.has(incarnation) || this.#hasStopped(incarnation) || now - left.at >= CRASH_SHOWN_MS)
        this.#left.delete(incarnation);
    }
  }

  /** As of the last `poll`, the newest first. */
  lost(now: number): LostNode[] {
    return [...this.#left.values()].reverse().map(({ member, at, hasReturned }) => {
      return { nodeId: member.nodeId, url: urlOf(member), agoMs: now - at, hasReturned };
    });
  }
}
