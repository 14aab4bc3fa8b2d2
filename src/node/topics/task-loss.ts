/**
 * The settings with which Kafka deletes a task that has not run: compaction, and a limit on the age or the size of a task
 * topic or of its `<topic>.later`. A definition accepts them with `allowCompaction` and `allowExpiry`. Otherwise a topic
 * that is new to the cell waits (`topic-start.ts`), and one that the cell already reads raises an alarm, because a stopped
 * cell would lose its tasks all the sooner. `vouch doctor` says the same beforehand.
 *
 * Settings that cannot be read count as safe: the node warns that it cannot see them.
 */
import { durationText } from "../../admin/text/words.ts";
import { markedTopicSettings } from "../../backends/task-log/keeping-time.ts";
import type { TopicDurability } from "../../backends/task-log/task-log.ts";
import { isUserDefined, type TaskType } from "../../tasks/definition/task-type.ts";
import { TO_DO } from "../../util/errors.ts";
import { alterCommand } from "./side-topics.ts";

export type SettingsByTopic = ReadonlyMap<string, TopicDurability>;

/** What a definition says about the loss of its tasks. */
export type LossPolicy = Pick<TaskType, "topic" | "laterTopic" | "allowCompaction" | "allowExpiry">;

type Retention = Pick<TopicDurability, "cleanupPolicy" | "retentionMs" | "retentionBytes">;

export const ALLOW_EXPIRY = "if tasks may expire, set allowExpiry: true in its definition (--post: --allow-expiry)";

/** Returns null if the topic deletes nothing by age, does not exist, or hides its settings. */
export function timeLimitOf({ cleanupPolicy, retentionMs }: Retention): number | null {
  return retentionMs !== null && retentionMs >= 0 && cleanupPolicy?.includes("delete") === true ? retentionMs : null;
}

/** When Kafka deletes the topic's records, such as "after 7 days (retention.ms)"; "" if it never does. */
export function expiryText(settings: Retention | undefined): string {
  if (settings?.cleanupPolicy?.includes("delete") !== true) return "";
  const [limitMs, limitBytes] = [timeLimitOf(settings), settings.retentionBytes ?? -1];
  return [
    ...(limitMs === null ? [] : [`after ${durationText(limitMs)} (retention.ms)`]),
    ...(limitBytes < 0 ? [] : [`beyond retention.bytes=${limitBytes}`]),
  ].join(" or ");
}

/**
 * The changes after which a task topic keeps each task until it is finished. Its `retention.ms` becomes its keeping time,
 * so no record goes sooner than before. A topic that is limited only by its size has no such time, and is not marked.
 */
export function keepingChanges({ retentionMs }: TopicDurability): string {
  if (retentionMs === null || retentionMs < 0) return "retention.bytes=-1";
  return Object.entries(markedTopicSettings(retentionMs))
    .map(([name, value]) => `${name}=${value}`)
    .join(",");
}

/** Like `describeLoss`. The calls of `onFailed` are in Vouch's own topics, which `side-topics.ts` judges. */
export function describeTaskLoss(task: TaskType, settings: SettingsByTopic, brokers: readonly string[]): string {
  return isUserDefined(task) ? describeLoss(task, settings, brokers) : "";
}

/**
 * Completes the sentence "The topic …" with how it loses tasks, and with both ways out; "" if it loses none. The text
 * ends with one command line, after which no reason is left that a command can remove.
 */
export function describeLoss(policy: LossPolicy, settings: SettingsByTopic, brokers: readonly string[]): string {
  const { topic, laterTopic, allowCompaction = false, allowExpiry = false } = policy;
  const own = settings.get(topic);
  const compacts = !allowCompaction && own?.cleanupPolicy?.includes("compact") === true;
  const expires = allowExpiry ? "" : expiryText(own);
  const laterExpires = allowExpiry ? "" : expiryText(settings.get(laterTopic));
  const problems = [
    compacts && "is compacted, so Kafka deletes a task that has not run when a later record has its key",
    expires && `deletes its records ${expires}, also tasks that have not run`,
    laterExpires && `has its delayed tasks in ${laterTopic}, which deletes them ${laterExpires}`,
  ].filter(Boolean);
  if (problems.length === 0) return "";
  // Whoever chose "compact,delete" has asked for compaction beside the default, so no command takes it away.
  const endsCompaction = compacts && own!.cleanupPolicy === "compact";
  const commands = [
    endsCompaction && alterCommand(topic, `cleanup.policy=delete,${keepingChanges(own!)}`, brokers),
    expires && alterCommand(topic, keepingChanges(own!), brokers),
    laterExpires && alterCommand(laterTopic, "cleanup.policy=compact", brokers),
  ].filter(Boolean);
  const remedies = [
    compacts &&
      "if only the last record of each key must run, set allowCompaction: true in its definition" +
        (endsCompaction ? "" : ", and if not, use another topic"),
    (expires || laterExpires) && ALLOW_EXPIRY,
    commands.length > 0 && `otherwise run ${commands.join(" && ")}`,
  ].filter(Boolean);
  return `${problems.join(", and ")}${TO_DO}${remedies.join("; ")}`;
}
