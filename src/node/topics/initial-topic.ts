/**
 * The task topics that a node creates: those whose definition has `initialPartitions`. A starting node and
 * `vouch doctor` use this. A topic that the cell has read is never created again, because its loss must show.
 */
import type { TaskType } from "../../tasks/definition/task-type.ts";
import type { TopicRecord } from "../../backends/coordinator/coordinator.ts";
import { type DurableTopic, TASK_TOPIC, type TaskAdmin } from "../../backends/task-log/task-log.ts";
import { counted } from "../../admin/text/words.ts";
import { VouchError } from "../../util/errors.ts";
import type { RuntimeLog } from "../../util/log.ts";
import type { TopicCreations } from "./topic-creations.ts";

interface Options {
  readonly admin: Pick<TaskAdmin, "describeTopic">;
  readonly creations: TopicCreations;
  readonly journal: { readonly name: string };
  readonly log: RuntimeLog;
}

/** Whether the cell's record proves that the topic has existed. A higher dedup epoch and a move drop only its id. */
export function hasExisted({ topicId, partitions, startOffsets = [] }: TopicRecord): boolean {
  return topicId !== undefined || partitions !== undefined || startOffsets.length > 0;
}

/** The topic is replicated like the journal. */
export function initialDurability(journal: string): DurableTopic {
  return { ...TASK_TOPIC, like: [journal], journal, namedBy: "topic in its definition" };
}

/**
 * Creates the missing topic, and returns its partitions. Returns 0 if it has existed before, or is refused.
 * @throws VouchError (retriable) if Kafka does not answer
 */
export async function createInitialTopic(
  { topic, initialPartitions }: TaskType,
  record: TopicRecord,
  { admin, creations, journal, log }: Options,
): Promise<number> {
  if (hasExisted(record)) {
    log("warn", notCreatedAgainText(topic), {});
    return 0;
  }
  if (!(await creations.createTopic(topic, initialPartitions!, initialDurability(journal.name)))) return 0;
  // A policy may have allowed fewer partitions, or somebody else may have created the topic a moment earlier.
  const found = await admin.describeTopic(topic);
  if (found === null) throw new VouchError("unavailable", `topic ${topic} was created, but a broker lacks it still`);
  log("info", `topic ${topic} was missing, and now has ${counted(found.partitions, "partition")}`, {});
  return found.partitions;
}

export function notCreatedAgainText(topic: string): string {
  return (
    `topic ${topic} does not exist any more, and no node creates it again despite initialPartitions, because its ` +
    "tasks may be lost; to do: if it was deleted, stop all nodes, create it, and run vouch recover"
  );
}

/** Returns "" unless the topic exists with fewer partitions than its definition asks for. */
export function fewPartitionsWarning({ topic, initialPartitions = 0 }: TaskType, partitions: number): string {
  if (partitions === 0 || partitions >= initialPartitions) return "";
  return (
    `topic ${topic} has ${counted(partitions, "partition")}, and not the ${initialPartitions} of initialPartitions, ` +
    "because a node alters no topic; to do: add partitions (kafka-topics.sh --alter), or lower initialPartitions"
  );
}
