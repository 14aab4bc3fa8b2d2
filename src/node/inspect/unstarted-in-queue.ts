/**
 * Recognises a cancelled record that has not started, but cannot get its row "cancelled" yet (J16).
 *
 * Example: an ordered key has the records A, B, A, and the first A is in doubt. A cancel marks both records of A. The
 * second inherits the doubt, so it needs a check, and that must wait for B (R26), which can take a day.
 */
import type { PartitionState } from "../../core/member/partition/partition-state.ts";
import { Flag, LocalTaskState } from "../../core/member/partition/task-life.ts";

export function isUnstartedInQueue(partition: PartitionState, offset: number): boolean {
  const { keys, waits, doubts } = partition;
  if (waits.cancelMarkers.byOffset.get(offset)?.isConfirmed !== true || keys?.isBehind(offset) !== true) return false;
  // It has given a grant without any doubt back for its duplicate, and has not asked since.
  const doubt = doubts.get(offset);
  if (doubt?.gaveWay === true && doubt.lastVerdict === 0) return !partition.has(offset, Flag.reranAfterUnknown);
  // To be behind is no proof: the task before it may have ended on a node that then started this one, and died.
  const { holders, lastAdmitted: holder } = keys.queue(keys.keyAt(offset))!;
  if (holders !== 1 || holder > offset || partition.has(holder, Flag.reranAfterUnknown)) return false;
  const state = partition.stateOf(holder);
  return (
    state === LocalTaskState.granted || state === LocalTaskState.executing || partition.has(holder, Flag.failedHere)
  );
}
