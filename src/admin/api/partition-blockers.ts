/**
 * The tasks that keep partitions from being committed further, as a node reports them in `GET /samples`.
 * `find-blockers.ts` finds them, and the overview turns them into sentences.
 */
import type { PartitionId } from "../../core/protocol/identity.ts";

/** The lowest unfinished task of a partition, and why it is not finished. */
export interface PartitionBlocker {
  readonly pid: PartitionId;
  readonly offset: number;
  /** A clause about the task, such as "its node n2 fell silent". */
  readonly why: string;
  /** The task waits no longer than this; null if no limit is known. */
  readonly withinMs: number | null;
}

/** A blocker as the owner of the partition sees it. */
export interface BlockedPartition extends PartitionBlocker {
  /** "" if the record has no task id of its own. */
  readonly id: string;
  readonly forMs: number;
  readonly isInDoubt: boolean;
  /**
   * How many more records fit into the read-ahead. Set only if the task cannot move to `<topic>.later` because its key
   * is ordered (R26), and at least half of the read-ahead is used.
   */
  readonly roomLeft?: number;
}

export interface NodeBlockers {
  /** The blockers of this node's partitions. */
  readonly own: readonly BlockedPartition[];
  /** The blockers of all partitions according to the grant table. Empty unless this node leads. */
  readonly leader: readonly PartitionBlocker[];
}
