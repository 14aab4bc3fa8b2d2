/** An allowance that I9, I16 and I24 share. */
import type { PartitionId } from "../../../../src/core/protocol/identity.ts";
import { partitionOf } from "../partition-numbers.ts";
import { GrantPhase } from "../../../../src/core/protocol/messages.ts";
import type { Run, SimulatedNode, World } from "../observer.ts";

/**
 * Whether another node ran the task first, but reported the run only after the leader had given the task to `node`.
 * Such a late report is no violation.
 */
export function returnedMeanwhile(
  world: World,
  node: SimulatedNode,
  inSyncNode: SimulatedNode,
  partitionId: PartitionId,
  offset: number,
): boolean {
  const table = inSyncNode.core!.replica.table.partition(partitionId);
  const partition = node.core!.member.state.partitions.get(partitionId);
  if (partition === undefined || table.phaseOf(offset) !== GrantPhase.executed) return false;
  if (table.holderOf(offset) === node.incarnation || table.grantNumberOf(offset) <= partition.grantNumberOf(offset))
    return false;
  const runs = world.runsByTask.get(world.taskIdOf(partitionOf(partitionId), offset)) ?? [];
  const isFromEarlierDedupEpoch = (run: Run): boolean =>
    run.epoch < node.core!.epoch || run.grantNumber < partition.grantNumberOf(offset);
  return runs.some((run) => run.pid !== node.process.pid && run.outcome === "success" && isFromEarlierDedupEpoch(run));
}
