/** What a starting node has found out about a topic for which it has a handler. `openTopics` returns these. */
import type { TaskType } from "../../tasks/definition/task-type.ts";
import type { TopicRecord } from "../../backends/coordinator/coordinator.ts";

export interface OpenedTopic {
  /** The user's definition of the topic's tasks. */
  readonly task: TaskType;
  /** Rises when the topic's offsets get another meaning, as after a move to another Kafka cluster. */
  readonly generation: number;
  /** Where the cell begins to read. "wait": the topic has older records, and no operator has chosen yet. */
  readonly startAt: TopicRecord["startAt"];
  /** Asks an operator for that choice; "" if it is made. */
  readonly question: string;
  /** The message of the alarm `start-at` when the node started; "" if there was none. */
  readonly waiting: string;
  readonly partitions: number; // 0 if the topic does not exist yet
  readonly laterIsNew: boolean; // true if this node has just created `<topic>.later`
  readonly laterPartitions: number; // of `<topic>.later`, without the partition where tasks wait
  /** What the coordinator stores about the topic. */
  readonly record: TopicRecord;
  /** Those of this topic's side topics (`.dead`, `.parked`, `.later`) that delete old records, or may do so. */
  readonly topicsWithTimeRetention: readonly string[];
}
