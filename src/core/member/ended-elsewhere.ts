/** Tells from this node's copy of the grant table whether another node has finished a task that is adopted here. */
import { isFinalPhase } from "../replica/partition-table.ts";
import type { PartitionState } from "./partition/partition-state.ts";
import type { SharedState } from "./shared-state.ts";

/** All tasks below the watermark are committed. -1, for a partition that the grant table lacks, is no final phase. */
export function hasEndedElsewhere(
  state: SharedState,
  { partitionId, watermark }: PartitionState,
  offset: number,
): boolean {
  return offset < watermark || isFinalPhase(state.table.partitions.get(partitionId)?.phaseOf(offset) ?? -1);
}
