/** Derives what the core must know of a topic, from the cell's topic list and this node's definitions. */
import type { CellTopic } from "../../backends/coordinator/coordinator.ts";
import { spreadOf } from "../../backends/task-log/later-layout.ts";
import type { TopicSettings } from "../../core/protocol/settings.ts";
import type { TaskType } from "../../tasks/definition/task-type.ts";

/** For a topic without a handler on this node: the settings that only a node with a handler uses. */
const NO_HANDLER = {
  onUnknown: "park",
  hasCheck: false,
  concurrency: 1,
  attemptsMax: 1,
  retryDelaysMs: [],
} as const;

/** `topic` is the entry in the cell's topic list. `tasks` are this node's. */
export function topicSettings(topic: CellTopic, tasks: readonly TaskType[]): TopicSettings {
  const { generation, partitions, laterPartitions, effectSettleMs, onConflict } = topic;
  // If the topic still waits for its `startAt`, no node reads it, and the core does not use this value.
  const startAt = topic.startAt === "wait" ? "earliest" : topic.startAt;
  const shared = { name: topic.topic, topicGeneration: generation, partitions, laterPartitions, startAt };
  const task = tasks.find((each) => each.topic === topic.topic);
  if (task === undefined) return { ...shared, effectSettleMs, onConflict, ...NO_HANDLER };
  return {
    ...shared,
    dueTaskPartitions: spreadOf(laterPartitions),
    onUnknown: task.onUnknown,
    hasCheck: task.check !== null,
    onConflict: task.onConflict,
    // While a new version is rolled out, another node may run tasks whose effects take longer.
    effectSettleMs: Math.max(effectSettleMs, task.effectSettleMs),
    concurrency: task.concurrency,
    attemptsMax: task.attemptsMax,
    retryDelaysMs: task.retryDelaysMs,
    order: task.order,
    limits: task.limits,
  };
}
