/**
 * What the leader knows about the owner of one partition: the node to which Kafka's consumer group has assigned it.
 * `owners.ts` keeps this up to date from the owners' reports.
 */
import type { Incarnation } from "../../protocol/identity.ts";
import type { PartitionReport } from "../../protocol/messages.ts";
import type { Ranges } from "../../collections/ranges.ts";

/** The partition must go on at `to`, above its watermark (R7). `peer` is the owner that has reported it. */
export interface Jump {
  readonly to: number;
  /** Another program has committed `to`, or the group has no commit and the log begins there. */
  readonly cause: "foreign-commit" | "deleted";
  readonly peer: Incarnation;
  readonly ownership: number; // identifies this assignment of the partition to that node
}

export interface OwnerState {
  incarnation: Incarnation; // "" until a node has reported the partition
  generation: number; // of the consumer group, when the owner got the partition; -1 without an owner
  /**
   * Another node's report that was rejected for its lower group generation. It is tried again when the owner is gone
   * (R24).
   */
  rejected: { readonly peer: Incarnation; readonly report: PartitionReport } | null;
  /**
   * The offsets that the last commit reserves: a handler starts only after a commit has listed its offset. So only
   * these may have been started by a former owner (rule C5).
   */
  mayRun: Ranges;
  /** No commit that was reported to this leader has finished a task from this offset on. */
  finishedEnd: number;
  logStart: number;
  logEnd: number | null; // where the log ended when the owner sent its report; null before the first report
  /** Set while the leader waits for held tasks to end, before it follows a jump. */
  jump: Jump | null;
  /** The records that jumps have skipped although their tasks may have run. Only this leader knows them (R7). */
  skippedRuns: Ranges;
  /** The leader has ordered the owner not to read the partition. */
  isStopped: boolean;
}

export type Owner = Readonly<OwnerState>;

/** The offset after the last task that the reported commit has passed or marks as final. */
export function findFinishedEnd({ position, finals }: PartitionReport): number {
  const lastByte = finals.findLastIndex((byte) => byte !== 0);
  return lastByte < 0 ? position : position + 8 * lastByte + 32 - Math.clz32(finals[lastByte]!);
}
