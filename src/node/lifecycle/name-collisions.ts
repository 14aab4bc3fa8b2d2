/**
 * Kafka takes "." and "_" in topic names for the same, so a queue `remind_later` cannot exist beside `remind.later`.
 * Kafka validates each new topic alone, and would refuse only the second, after the first has taken the name for good.
 */
import { cellTopicOf, journalTopicOf } from "../../config/node-config.ts";
import type { DerivedConfig } from "../../config/relations.ts";
import type { TaskType } from "../../tasks/definition/task-type.ts";
import { sideTopicNames } from "../topics/side-topics.ts";

export function collisionViolations(config: DerivedConfig, tasks: readonly TaskType[]): string[] {
  if (config.kafkaBrokers.length === 0) return [];
  const names = new Set([
    ...tasks.flatMap((task) => [task.topic, ...sideTopicNames(task)]),
    journalTopicOf(config),
    ...(config.coordinator === "kafka" ? [cellTopicOf(config)] : []),
  ]);
  return [...Map.groupBy(names, (name) => name.replaceAll(".", "_")).values()]
    .filter((same) => same.length > 1)
    .map(
      (same) =>
        `topics ${same.join(" and ")}: expected names that differ in more than "." and "_", which Kafka takes for the ` +
        "same; rename the new one, with topic, laterTopic, deadTopic or parkedTopic in its definition",
    );
}
