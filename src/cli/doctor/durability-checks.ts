/** The checks of `vouch doctor` that no existing topic loses tasks with one disk, or to compaction. */
import { counted } from "../../admin/text/words.ts";
import { minInSyncFor, REPLICAS_USUAL } from "../../backends/task-log/replication.ts";
import type { TopicDurability } from "../../backends/task-log/task-log.ts";
import { compactedText, isCompacted, losesTasksToCompaction } from "../../node/topics/compaction.ts";
import { alterCommand } from "../../node/topics/side-topics.ts";
import type { TaskType } from "../../tasks/definition/task-type.ts";
import { type Finding, finding } from "./finding.ts";

type Settings = ReadonlyMap<string, TopicDurability>;

export function checkReplicas(settings: Settings, brokers: number): readonly Finding[] {
  const wanted = Math.min(brokers, REPLICAS_USUAL);
  return [...settings].flatMap(([name, { replicas, minInSyncReplicas }]) => {
    if (replicas === null || replicas >= wanted) return [];
    const has = `topic ${name} has ${counted(replicas, "replica")} on ${brokers} brokers`;
    const minInSync = minInSyncFor(wanted);
    const remedy =
      `give it ${wanted} replicas (kafka-reassign-partitions.sh)` +
      ((minInSyncReplicas ?? 1) < minInSync
        ? `, and then ${alterCommand(name, `min.insync.replicas=${minInSync}`)}`
        : "");
    return replicas === 1
      ? finding("problem", "topics", `${has}, so its records are lost with one disk`, remedy)
      : finding("warning", "topics", `${has}, so while one broker is away it has one copy, or takes no writes`, remedy);
  });
}

/** A topic that the nodes only send to gets a warning: its definition is in another cell, and may allow compaction. */
export function checkCompaction(
  topics: readonly string[],
  settings: Settings,
  tasks: readonly TaskType[],
): readonly Finding[] {
  return topics.flatMap((name) => {
    const task = tasks.find(({ topic }) => topic === name);
    const own = settings.get(name);
    if (task === undefined) return isCompacted(own) ? finding("warning", "topics", compactedText(name)) : [];
    return losesTasksToCompaction(task, own) ? finding("problem", "topics", compactedText(name)) : [];
  });
}
