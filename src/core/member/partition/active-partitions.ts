/**
 * Keeps the cost of a node's work independent of the number of its idle partitions.
 *
 * A pass of the member's loop visits only the partitions that have **changed**: by an event, or because a deadline has
 * come. A commit looks only at the **active** ones, which are the members of this set: they have tasks that run or are
 * about to, or something to commit. `sweep.ts` visits the others once a second, as a safety net.
 */
import { LocalTaskState } from "./task-life.ts";
import type { PartitionState } from "./partition-state.ts";

export class ActivePartitions extends Set<PartitionState> {
  /** `PartitionState.touch` adds to this. */
  readonly changed: PartitionState[] = [];
  /** The partitions whose progress the next report sends to the leader. */
  #visited = new Set<PartitionState>();

  /** Call this at the end of each visit. `isQueued`: the scheduler has chosen tasks of the partition to start next. */
  visited(partition: PartitionState, isQueued: boolean): void {
    if (isQueued || !isIdle(partition)) this.add(partition);
    else this.delete(partition);
    this.#visited.add(partition);
  }

  /** The node no longer owns this partition. */
  forget(partition: PartitionState): void {
    this.delete(partition);
    this.#visited.delete(partition);
  }

  /** The partitions that were visited since the last call. */
  takeVisited(): ReadonlySet<PartitionState> {
    const visited = this.#visited;
    this.#visited = new Set();
    return visited;
  }

  /** Forgets the visits since `takeVisited` has returned these. */
  restoreVisited(visited: ReadonlySet<PartitionState>): void {
    this.#visited = new Set(visited);
  }
}

/**
 * Whether the partition has nothing to ask, run or commit. It may still wait for the journal, or for the ready queue.
 */
export function isIdle(partition: PartitionState): boolean {
  const { assignment, commits, reservedOffsets } = partition;
  // A doubt is a task that may have run before. An "asked" task waits for the leader's verdict, and a "writing" one for
  // its move to `.dead`, `.parked` or `.later`.
  if (
    partition.running +
      partition.doubts.size +
      partition.countOf(LocalTaskState.asked) +
      partition.countOf(LocalTaskState.writing) >
    0
  )
    return false;
  // `reserved` counts the tasks that the last commit allows to start, and that have not started.
  if (commits.hasChanges || reservedOffsets.reserved > 0) return false;
  if (!commitCanWait(partition) && (partition.committable > partition.committed || needsRenewal(partition)))
    return false;
  // The take-over is complete: this owner has committed, the leader has responded, and the ownership is certain.
  return assignment.anchored && assignment.hasLeaderInfo && assignment.confirmed;
}

/**
 * Whether a busy partition's next commit may be deferred (rule C3): its pre-reservation lasts, and nothing has happened
 * but that new tasks were executed.
 */
export function commitCanWait(partition: PartitionState): boolean {
  const { preReservation, commits, doubts, waits, fetching } = partition;
  // `startsAt` has the tasks with a start time of their own, such as a back-off.
  if (!preReservation.isBusy || commits.hasChanges || doubts.size > 0 || waits.startsAt.size > 0) return false;
  return !fetching.paused && !needsRenewal(partition);
}

/** Whether this share of the offsets that the partition has pre-reserved for coming records is used up. */
export function needsRenewal(
  { preReservation: { size }, reservedOffsets, log }: PartitionState,
  share = 1 / 2,
): boolean {
  return size > 0 && reservedOffsets.end - log.end <= (1 - share) * size;
}
