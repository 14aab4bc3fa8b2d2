/**
 * Stops a partition whose log the node cannot trust or read, for example because it has lost records. A stopped
 * partition fetches nothing, starts no task, and waits for an operator. `partition.stopped` has the reason, or "".
 *
 * The *watermark* is the offset below which the leader knows all tasks to be committed. A *log epoch* is Kafka's
 * partition leader epoch, or -1 if that is unknown.
 */
import type { EventOf } from "../protocol/events.ts";
import { pausePartition } from "./back-pressure.ts";
import type { MemberState } from "./state/state.ts";
import type { PartitionState } from "./partition/partition-state.ts";

const READ_AGAIN_MS = 10_000;

type StopCode = "truncated" | "out-of-range" | "position-below-from" | "takeover-refused" | "commit-fatal";

/** Stops a partition until an operator acts. No more of its tasks start. */
export function stopPartition(state: MemberState, partition: PartitionState, code: StopCode, why: string): void {
  if (partition.stopped === "") stop(state, partition, code, why);
}

function stop(state: MemberState, partition: PartitionState, code: StopCode, why: string): void {
  partition.stop(why);
  // A position below the start of the log only means that old records were deleted. The other records are unchanged.
  const isRewritten =
    code === "truncated" || (code === "out-of-range" && partition.fetchPosition >= partition.log.start);
  // The leader learns of this, and no longer waits for this node to read the records of tasks that may have run.
  if (isRewritten) state.markRewritten(partition.partitionId);
  pausePartition(state, partition);
  state.ctx.alarm(code, partition.partitionId, `${state.ctx.partitionName(partition.partitionId)} stopped: ${why}`);
}

export function takePartitionProblem(
  state: MemberState,
  { partitionId, problem, detail = "", logStart = 0 }: EventOf<"partition-problem">,
): void {
  const partition = state.partitions.get(partitionId);
  if (partition === undefined) return;
  const isDeleted = problem === "out-of-range" && logStart > partition.fetchPosition;
  const begin = isDeleted ? `, and begins at ${logStart} now` : "";
  const why =
    detail === "" ? `the task log answered "${problem}" at offset ${partition.fetchPosition}${begin}` : detail;
  if (problem === "unreadable") readNoFurther(state, partition);
  else if (problem === "replaced") stopReplaced(state, partition, why);
  else if (isDeleted) finishWhatWasRead(state, partition, why);
  else stopPartition(state, partition, problem === "truncated" ? "truncated" : "out-of-range", why);
}

/**
 * R7: the retention has deleted the next records, and so also those that this node has read. It has the only copies
 * of them. If it has read up to 20,000 and committed 70, and the log begins at 30,000, a stop would lose 19,930 tasks
 * that can still run. So it runs them first, and then the loss is just what `why` names.
 */
function finishWhatWasRead(state: MemberState, partition: PartitionState, why: string): void {
  const { partitionId, committed, fetchPosition, fetching } = partition;
  if (partition.stopped !== "" || fetching.deleted !== null) return;
  if (committed === fetchPosition) return stop(state, partition, "out-of-range", why);
  const meanwhile =
    `offsets ${committed} to ${fetchPosition - 1} are deleted, but this node has read them, and runs their tasks. ` +
    `A restart or a rebalance loses those that have not run: resume the topic if it is paused, and keep all nodes ` +
    `running until the partition has stopped. Lost already: ${why}`;
  fetching.setDeleted(meanwhile, why);
  // So the leader does not wait for the ids of tasks in doubt that no node can read (R15e).
  state.markRewritten(partitionId);
  pausePartition(state, partition);
  state.ctx.alarm(
    "out-of-range",
    partitionId,
    `${state.ctx.partitionName(partitionId)} reads no further: ${meanwhile}`,
  );
}

/** Stops a partition whose next records were deleted, once all that the node has read of it is committed. */
export function stopIfFinished(state: MemberState, partition: PartitionState): void {
  const { deleted } = partition.fetching;
  if (deleted !== null && partition.committed === partition.fetchPosition)
    stopPartition(state, partition, "out-of-range", deleted.whyStopped);
}

/**
 * Stops a partition whose log lost its last records and has new records at the same offsets (R7). Otherwise the new
 * records would count as done. The sign is a record with a newer log epoch below the offset up to which the cell has
 * read. Returns whether that is the case.
 */
export function stopIfLogDiverged(state: MemberState, partition: PartitionState): boolean {
  const known = state.table.partitions.get(partition.partitionId);
  if (known === undefined || known.logEpoch < 0) return false;
  const first = partition.log.firstAfter(known.logEpoch);
  if (first >= known.readTo) return false;
  partition.log.setEpoch(known.logEpoch); // later commits carry this epoch, so that the next owner stops as well
  // The advice to the operator: an offset above the commit would skip tasks, and to set any offset wipes out the
  // commit's metadata, which says what may have run.
  // `isCommitted`: this cell made the group's commit, on a former owner or here (`anchored`), and it is current.
  const isCommitted = partition.assignment.hasCommitOfThisCell && partition.committed >= known.watermark;
  const offsets =
    isCommitted && first > partition.committed
      ? "leave the group's offsets as they are"
      : `set the group's offset in this partition to ${isCommitted ? first : Math.min(first, known.watermark)}`;
  stopPartition(
    state,
    partition,
    "truncated",
    `the log lost its end (this cell has read offsets up to ${known.readTo}, and the record at ${first} was written after ` +
      `that): other records now have offsets that count as done. Restore the log; or, to work on what it holds now, stop ` +
      `all nodes, ${offsets}, and start them with a higher --dedup-epoch`,
  );
  return true;
}

/** The topic was deleted and created again, so the same offsets now belong to other tasks. */
export function stopReplaced(state: MemberState, partition: PartitionState, why: string): void {
  if (partition.assignment.replaced) return;
  partition.assignment.replace();
  stop(state, partition, "truncated", why); // also after another reason: the new topic can look like a log that was cut
}

/**
 * Raises the alarm only at the second failure at the same position: after the first failure, records before the damaged
 * offset may still arrive.
 */
function readNoFurther(state: MemberState, partition: PartitionState): void {
  if (partition.stopped !== "") return;
  pausePartition(state, partition);
  const again = partition.fetching.failedToRead(partition.fetchPosition, state.ctx.now + READ_AGAIN_MS);
  if (!again || partition.fetching.unreadable !== "") return;
  partition.fetching.setUnreadable(`the task log cannot be read from offset ${partition.fetchPosition} on`);
  const name = state.ctx.partitionName(partition.partitionId);
  state.ctx.alarm("unreadable", partition.partitionId, `${name} reads no further: ${partition.fetching.unreadable}`);
}
