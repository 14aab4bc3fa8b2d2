/**
 * Decides when a draining node (one that shuts down gracefully) may stop (R22). `core/node.ts` asks after each pass.
 * Usually the leader ends a drain, by dismissing the node. This file covers the other cases: the node is the last one,
 * it has no leader, or its time is over.
 */
import type { CoreSettings } from "./protocol/settings.ts";

export interface DrainProgress {
  readonly waitedMs: number; // since the drain began
  /** Since the last handler ended that the node must wait for. */
  readonly idleMs: number;
  /** No handler runs, the leader knows all results, and the node has left the consumer group. */
  readonly finished: boolean;
  /** Since this node has resigned for a successor. Infinity if it has not. */
  readonly handedOverMs: number;
  /** "activating": this node has won the election, and may not grant tasks yet. */
  readonly leading: "no" | "activating" | "active";
  /** This node is the last one, and has stored each partition's committed offset in the coordinator. */
  readonly wroteLastWatermarks: boolean;
  /** No other node is registered in the coordinator. */
  readonly alone: boolean;
  readonly leaderKnown: boolean;
  /** The connection to the leader. "welcomed": the leader has accepted it. */
  readonly link: "none" | "dialled" | "welcomed";
  /** This node never had a lease, the leader's permission to start handlers. So no task was ever started here. */
  readonly neverHadLease: boolean;
  /** The node has lost partitions, and the leader may not know yet how their tasks ended. */
  readonly unreported: boolean;
  readonly settings: CoreSettings;
}

export interface Stop {
  /** All work of the node is committed. */
  readonly clean: boolean;
  readonly hasTimedOut: boolean;
  readonly reason: string;
}

/** Returns "" if the node has not drained. */
function whyDrained(at: DrainProgress): string {
  const { heartbeatMs, leaseMs } = at.settings;
  if (at.wroteLastWatermarks) return "drained";
  if (!at.finished) return "";
  if (at.alone && at.leading !== "active" && at.waitedMs >= heartbeatMs) return "drained; no other node is left";
  if (at.leading !== "no") return "";
  if (at.neverHadLease && at.link !== "welcomed") return "drained; it was in no cell yet";
  // A successor that never hears of this node withholds the slots of the cell's limits for a quarantine (R27).
  const hasNoLeader = at.link === "none" && !at.leaderKnown && Math.min(at.waitedMs, at.handedOverMs) >= 2 * leaseMs;
  return hasNoLeader && !at.unreported ? "drained; no leader to tell" : "";
}

/** Returns null while the node must go on. */
export function mayStop(at: DrainProgress): Stop | null {
  const reason = whyDrained(at);
  if (reason !== "") return { clean: true, hasTimedOut: false, reason };
  const { drainTimeoutMs } = at.settings;
  if (at.idleMs < drainTimeoutMs) return null;
  return { clean: at.finished, hasTimedOut: true, reason: `drainTimeoutMs (${drainTimeoutMs}) is over` };
}
