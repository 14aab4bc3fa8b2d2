/**
 * Puts operators' aborts into the last commits of a draining node (R23h).
 *
 * A draining node asks the leader nothing, so it parks no poison. If all nodes stop, the grant table is lost too, and only
 * a count of `unknownMax` unknown runs in the partition's commit makes the next owner park an aborted task.
 *
 * Example: offset 7 is aborted on n1, which has left the consumer group. n1 tells the leader and joins again
 * (`hand-over.ts`). If n1 gets the partition, it knows of the abort itself. If n2 does, it finds the count in its copy
 * of the grant table. That copy may be out of date, because a record that is poison stays poison.
 */
import type { PartitionId } from "../../protocol/identity.ts";
import { LastRunEnd } from "../../protocol/messages.ts";
import type { PartitionState } from "../partition/partition-state.ts";
import { isFinal } from "../partition/task-life.ts";
import type { MemberState } from "../state/state.ts";

/** Whether an aborted run has ended on this node after its partition was revoked, or hangs here. */
export function wasAbortedHere({ revoked, hangs }: MemberState, partitionId: PartitionId, offset: number): boolean {
  return revoked.get(partitionId, offset)?.openRun === LastRunEnd.aborted || hangs.isAborted(partitionId, offset);
}

export function isPoisonInTable({ ctx, table }: MemberState, partitionId: PartitionId, offset: number): boolean {
  return (table.partitions.get(partitionId)?.unknownRunsOf(offset) ?? 0) >= ctx.settings.unknownMax;
}

/** Sets the counts for the partition's next commit. Their records need not be fetched. */
export function countAbortedRuns(state: MemberState, partition: PartitionState): void {
  const { partitionId, assignment, commits } = partition;
  // Other records may have these offsets in a stopped partition, or in one whose last commit is not from this cell.
  if (partition.stopped !== "" || !assignment.hasCommitOfThisCell) return;
  // Each task that has run is reserved, by a former owner or by this one.
  const reservedEnd = Math.max(assignment.reservedEnd, partition.reservedOffsets.end);
  const end = Math.min(reservedEnd, partition.committable + state.ctx.settings.limits.slotsMax);
  for (let at = partition.committable; at < end; at++) {
    const isPoison = wasAbortedHere(state, partitionId, at) || isPoisonInTable(state, partitionId, at);
    if (isPoison && !isFinal(partition.stateOf(at))) commits.setUnknownRuns(at, state.ctx.settings.unknownMax);
  }
}
