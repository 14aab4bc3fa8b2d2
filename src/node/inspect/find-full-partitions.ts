/** Finds the partitions of this node in which a new record would not be read before others have finished (R32a). */
import type { PartitionState } from "../../core/member/partition/partition-state.ts";
import type { NodeCore } from "../../core/node.ts";
import type { PartitionId } from "../../core/protocol/identity.ts";

export function findFullPartitions({ ctx, member }: NodeCore): PartitionId[] {
  const isFull = ({ fetching, fetchPosition, log, committed, stopped }: PartitionState): boolean =>
    stopped === "" &&
    (fetching.lacksMemory || Math.max(fetchPosition, log.end) - committed >= ctx.settings.uncommittedSpanMax);
  return [...member.state.partitions.values()].filter(isFull).map(({ partitionId }) => partitionId);
}
