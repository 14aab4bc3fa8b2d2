/**
 * The message of the alarm `topic-settings`. Of all weak settings of Vouch's topics, it names those that need no further
 * fault to lose a task or to stop a start. The others, such as too few replicas, only get a warning in the log.
 */
import type { SideTopic } from "../../topics/side-topics.ts";
import { expiryText } from "../../topics/task-loss.ts";
import type { TopicDurability } from "../../../backends/task-log/task-log.ts";
import { listText } from "../../../admin/text/words.ts";

/** `cellViolations` are those of `<group>.cell`. Returns "" if all is safe. */
export function describeUnsafeSettings(
  topics: readonly SideTopic[],
  settings: ReadonlyMap<string, TopicDurability>,
  cellViolations: readonly string[],
): string {
  const byLoss = Map.groupBy(topics, (topic) => describeLoss(topic, settings.get(topic.name)!));
  byLoss.delete("");
  return [
    ...byLoss.entries().map(([loss, same]) => `${listText(same.map(({ name }) => name))}: ${loss}`),
    ...cellViolations.map((violation) => `no node can start with ${violation}`),
  ].join("; ");
}

function describeLoss({ isCompacted: isLater = false }: SideTopic, settings: TopicDurability): string {
  const { cleanupPolicy, hasOwnTimeLimit = false } = settings;
  const deletes = `cleanup.policy=${cleanupPolicy} deletes ${isLater ? "waiting tasks" : "the payloads of failed tasks"}`;
  if (!isLater && cleanupPolicy?.includes("compact")) return `${deletes} that share a key`;
  // An operator may let dead letters expire. A broker's default is no such decision.
  if (!isLater && hasOwnTimeLimit) return "";
  const expires = expiryText(settings);
  return expires === "" ? "" : `${deletes} ${expires}`;
}
