/** R22: decides when a draining node may stop. */
import type { CoreSettings } from "./protocol/settings.ts";

export interface DrainProgress {
  readonly waitedMs: number;
  /** Since the last handler ended that the node must wait for. */
  readonly idleMs: number;
  /** No handler runs, the leader knows all results, and the node has left the consumer group. */
  readonly finished: boolean;
  readonly leading: "no" | "activating" | "active";
  /** This node is the last one, and it has written the watermarks to the coordinator. */
  readonly wroteLastWatermarks: boolean;
  readonly alone: boolean;
  readonly leaderKnown: boolean;
  readonly link: "none" | "dialled" | "welcomed";
  /** This node never had a lease. So no task was ever started here. */
  readonly stranger: boolean;
  /** The node has lost partitions, and the leader may not know yet how their tasks ended. */
  readonly unreported: boolean;
  readonly settings: CoreSettings;
}

interface Way {
  readonly reason: string;
  readonly when: (at: DrainProgress) => boolean;
}

const WAYS: readonly Way[] = [
  { reason: "drained", when: ({ wroteLastWatermarks }) => wroteLastWatermarks },
  {
    reason: "drained; no other node is left",
    when: (at) => at.alone && at.finished && at.leading !== "active" && at.waitedMs >= at.settings.heartbeatMs,
  },
  {
    reason: "drained; it was in no cell yet",
    when: (at) => at.stranger && at.link !== "welcomed" && at.leading === "no" && at.finished,
  },
  {
    reason: "drained; no leader to tell",
    when: (at) =>
      at.finished &&
      at.leading === "no" &&
      at.link === "none" &&
      !at.leaderKnown &&
      at.waitedMs >= 2 * at.settings.leaseMs &&
      !at.unreported,
  },
];

/** Returns null while the node must go on. `clean` means that all work of the node is committed. */
export function mayStop(at: DrainProgress): { readonly clean: boolean; readonly reason: string } | null {
  const way = WAYS.find(({ when }) => when(at));
  if (way !== undefined) return { clean: true, reason: way.reason };
  const { drainTimeoutMs } = at.settings;
  if (at.idleMs < drainTimeoutMs) return null;
  return { clean: at.finished, reason: `drainTimeoutMs (${drainTimeoutMs}) is over` };
}
