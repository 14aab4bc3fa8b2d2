/**
 * Compaction deletes a record when a later one has its key, whether or not its task has run. So a compacted task topic
 * needs `allowCompaction`. Without it, a new topic waits, and one that the cell already reads raises an alarm.
 */
import type { TopicRecord } from "../../backends/coordinator/coordinator.ts";
import type { TopicDurability } from "../../backends/task-log/task-log.ts";
import { isUserDefined, type TaskType } from "../../tasks/definition/task-type.ts";
import { alterCommand } from "./side-topics.ts";

/** False if the settings cannot be read. */
export function isCompacted(settings: TopicDurability | undefined): boolean {
  return settings?.cleanupPolicy?.includes("compact") === true;
}

export function losesTasksToCompaction(task: TaskType, settings: TopicDurability | undefined): boolean {
  return isUserDefined(task) && task.allowCompaction !== true && isCompacted(settings);
}

export function compactedText(topic: string): string {
  return `topic ${topic} ${problemAndAdvice(topic)}`;
}

export function compactedWaitText(topic: string, startAt: TopicRecord["startAt"]): string {
  const skips = startAt === "latest" ? '. With startAt "latest", no task that is sent before then runs' : "";
  return `topic ${topic} waits: it ${problemAndAdvice(topic)}. Then restart the nodes${skips}`;
}

function problemAndAdvice(topic: string): string {
  return (
    "is compacted, so Kafka deletes a task that has not run when a later record has its key; to do: if only the last " +
    "record of each key must run, set allowCompaction: true in its definition. Otherwise run " +
    alterCommand(topic, "cleanup.policy=delete")
  );
}
