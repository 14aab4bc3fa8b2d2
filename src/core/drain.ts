/**
 * The end of a node's graceful shutdown, its drain (R22). `core/node.ts` calls `advance` after each pass. Usually the
 * leader ends a drain, by dismissing the node. This file covers the other cases: the node is the last one, it has no
 * leader, or its time is over.
 */
import { hasSuccessor, isNeededByDrainingPeer, mustCommitForPeers } from "./leader/leader-drain.ts";
import type { NodeParts } from "./role.ts";

export interface Stop {
  /** All work of the node is committed. */
  readonly clean: boolean;
  readonly hasTimedOut: boolean;
  readonly reason: string;
}

export class Drain {
  readonly #node: NodeParts;
  readonly #beganAt: number;
  /** Since when no handler runs that the node must wait for. */
  #idleSince: number;
  #handedOverAt = -Infinity; // when this node resigned for a successor

  constructor(node: NodeParts) {
    this.#node = node;
    this.#beganAt = this.#idleSince = node.ctx.now;
  }

  /**
   * Returns null while the node must go on. `isAlone`: no other node is registered in the coordinator. A leader first
   * lets another node lead, by calling `resign`.
   */
  advance(isAlone: boolean, resign: () => void): Stop | null {
    const { ctx, member } = this.#node;
    this.#measureIdleTime();
    if (this.#mayHandOver) {
      resign();
      this.#handedOverAt = ctx.now;
    }
    const leader = this.#node.leader?.state;
    member.state.group.setOthersMayWork(!isAlone && (leader?.active !== true || hasSuccessor(leader)));
    member.state.group.setCommitsForOthers(leader !== undefined && mustCommitForPeers(leader));
    // `record.last` is the final write of the watermarks, which the leader makes when all nodes have drained.
    if (leader?.peers.size === 1 && this.#node.leader?.record.last === "done") {
      ctx.emit({ type: "resign", epoch: leader.epoch });
      return { clean: true, hasTimedOut: false, reason: "drained" };
    }
    const reason = member.state.drained ? this.#whyMayStop(isAlone) : "";
    if (reason !== "") return { clean: true, hasTimedOut: false, reason };
    const { drainTimeoutMs } = ctx.settings;
    if (ctx.now - this.#idleSince < drainTimeoutMs) return null;
    return { clean: member.state.drained, hasTimedOut: true, reason: `drainTimeoutMs (${drainTimeoutMs}) is over` };
  }

  #measureIdleTime(): void {
    const { ctx, member, leader } = this.#node;
    const isBusy = member.state.hasCallsToEnd || (leader !== null && isNeededByDrainingPeer(leader.state));
    this.#idleSince = isBusy ? Infinity : Math.min(this.#idleSince, ctx.now);
  }

  /** After one heartbeat the leader knows which other nodes drain too. */
  get #mayHandOver(): boolean {
    const { ctx, leader } = this.#node;
    const knowsPeers = ctx.now - this.#beganAt >= ctx.settings.heartbeatMs;
    return knowsPeers && leader?.state.active === true && hasSuccessor(leader.state);
  }

  /** For a node that has finished its work. Returns "" if it must wait for its leader. */
  #whyMayStop(isAlone: boolean): string {
    const { ctx, member, leader, link, election } = this.#node;
    const { heartbeatMs, leaseMs } = ctx.settings;
    const waitedMs = ctx.now - this.#beganAt;
    if (isAlone && leader?.state.active !== true && waitedMs >= heartbeatMs) return "drained; no other node is left";
    if (leader !== null) return "";
    // A node that never had a lease, the leader's permission to start handlers, has never started a task.
    if (member.state.lease.number === 0 && !link.welcomed) return "drained; it was in no cell yet";
    // A successor that never hears of this node withholds the slots of the cell's limits for a quarantine (R27).
    const hasWaited = Math.min(waitedMs, ctx.now - this.#handedOverAt) >= 2 * leaseMs;
    const hasNoLeader = !link.exists && election.leader === null && hasWaited;
    // The leader may not know yet how the tasks ended in the partitions that the node has lost.
    return hasNoLeader && member.state.revoked.partitions.size === 0 ? "drained; no leader to tell" : "";
  }
}
