/** Reads and rewrites the group's commits, for both kinds of plan. */
import { formatMetadata, type FullCommitMetadata, parseMetadata } from "../../core/member/partition/metadata.ts";
import { WAITING_PARTITION } from "../../tasks/records/later.ts";
import type { GroupOffset, PartitionCommit } from "../../backends/task-log/task-log.ts";
import type { TopicFacts } from "./facts.ts";

/** Returns null if the partition has no commit, or if another program has made it. */
export function parseCommit({ committed, metadata }: GroupOffset): FullCommitMetadata | null {
  return committed === null ? null : parseMetadata(metadata, committed);
}

/** The partitions of `<topic>.later` that are consumed like tasks. */
export function listDuePartitions(later: TopicFacts | undefined): readonly GroupOffset[] {
  return (later?.partitions ?? []).filter(({ partition }) => partition !== WAITING_PARTITION);
}

export function buildRemoval(topic: string, { partition }: GroupOffset): PartitionCommit {
  return { topic, partition, position: -1, metadata: "" };
}

/**
 * The commits in `<topic>.later` name the generation of the topic itself. In the next generation a node would keep only
 * their positions, and put the due tasks above them in doubt (rule C4). But `<topic>.later` is still the same log. So
 * its commits move on to the new generation.
 */
export function carryOver(
  laterTopic: string,
  due: readonly GroupOffset[],
  from: number,
  to: number,
): PartitionCommit[] {
  return due.flatMap((offset) => {
    const commit = parseCommit(offset);
    if (from === to || commit?.topicGeneration !== from) return [];
    const metadata = formatMetadata({ ...commit, topicGeneration: to });
    return { topic: laterTopic, partition: offset.partition, position: commit.position, metadata };
  });
}
