/**
 * Keeps a node out of a consumer group that belongs to another cell. A group belongs to the cell that has committed in
 * it, also while that cell is stopped.
 */
import { parseMetadata } from "../../core/member/partition/metadata.ts";
import { ConfigurationError } from "../../util/errors.ts";
import type { PartitionCommit } from "../../backends/task-log/task-log.ts";
import { OTHER_GROUP_WARNING } from "../../backends/task-log/group-warning.ts";
import { RECOVER_ADVICE } from "../../backends/coordinator/recover-advice.ts";

export type CoordinatorKind = "zookeeper" | "kafka";

export interface CellCommit {
  readonly topic: string;
  readonly uuid: string;
  readonly epoch: number;
}

/**
 * The tag of a node among the members of its group. Kafka admits only members with one tag. A cell keeps its UUID when
 * it moves, so the tag also says which coordinator elects the node's leader.
 */
export function cellTagOf(clusterUuid: string, coordinator: CoordinatorKind): string {
  return coordinator === "kafka" ? `${clusterUuid}-kafka` : clusterUuid;
}

/** The commits that Vouch has made, the highest epoch first. */
export function listCellCommits(commits: readonly PartitionCommit[]): readonly CellCommit[] {
  return commits
    .flatMap(({ topic, metadata, position }) => {
      // The metadata of Vouch's commits has the cell's UUID and the leader's epoch. Any other metadata gives null.
      const commit = parseMetadata(metadata, position);
      return commit === null ? [] : [{ topic, uuid: commit.clusterUuid, epoch: commit.epoch }];
    })
    .toSorted((a, b) => b.epoch - a.epoch);
}

/**
 * A node of another cell must not even join the group: Kafka would then refuse the owner's nodes when they return.
 * A group with commits of both cells stays open to both, and each leader refuses the other's partitions (R7).
 * @throws ConfigurationError
 */
export function refuseOthersGroup(commits: readonly PartitionCommit[], groupId: string, clusterUuid: string): void {
  const ofCells = listCellCommits(commits);
  if (ofCells.length === 0 || ofCells.some(({ uuid }) => uuid === clusterUuid)) return;
  const { topic, uuid, epoch } = ofCells[0]!;
  throw new ConfigurationError([
    `group ${groupId} belongs to another cell, which has committed in topic ${topic} (UUID ${uuid}, epoch ${epoch}): ` +
      `if the coordinator has lost this cell's data, ${RECOVER_ADVICE} (docs/operate/data-loss.md). ` +
      `If not, and this is meant to be that cell, check --cell, --coordinator, --zookeeper and --zookeeper-root. ` +
      `Otherwise, give this cell a group of its own (--kafka-group-id). ${OTHER_GROUP_WARNING}`,
  ]);
}
