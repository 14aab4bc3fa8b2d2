/** The checks of `vouch doctor` that no existing topic loses tasks with one disk, or to its settings. */
import { counted } from "../../admin/text/words.ts";
import { numberIn, type Setting } from "../../backends/task-log/kafka/policy-search.ts";
import { SETTING } from "../../backends/task-log/kafka/topic-durability.ts";
import { minInSyncFor, REPLICAS_USUAL } from "../../backends/task-log/replication.ts";
import { alterCommand } from "../../node/topics/side-topics.ts";
import {
  ALLOW_EXPIRY,
  describeLoss,
  describeTaskLoss,
  expiryText,
  type SettingsByTopic,
} from "../../node/topics/task-loss.ts";
import { isUserDefined, type TaskType } from "../../tasks/definition/task-type.ts";
import { type Finding, finding } from "./finding.ts";

export function checkReplicas(settings: SettingsByTopic, brokers: number): readonly Finding[] {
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

/** A topic that the nodes only send to gets a warning: its definition is in another cell, and may allow the loss. */
export function checkTaskLoss(
  topics: readonly string[],
  settings: SettingsByTopic,
  tasks: readonly TaskType[],
  brokers: readonly string[],
): readonly Finding[] {
  return topics.flatMap((name) => {
    const task = tasks.find(({ topic }) => topic === name);
    const loss =
      task === undefined
        ? describeLoss({ topic: name, laterTopic: "" }, settings, brokers)
        : describeTaskLoss(task, settings, brokers);
    if (loss !== "") return finding(task === undefined ? "warning" : "problem", "topics", `topic ${name} ${loss}`);
    const own = settings.get(name);
    if (own === undefined || own.replicas === null || own.cleanupPolicy !== null) return [];
    const text = `whether topic ${name} deletes tasks that have not run, because its settings cannot be read`;
    return task === undefined ? [] : finding("unchecked", "topics", text);
  });
}

/** A missing topic, with the settings that the cluster's policy leaves of the wanted ones. */
interface AllowedTopic {
  readonly name: string;
  readonly settings: readonly Setting[];
  readonly retentionMs: number;
}

/** No command mends such a topic, because the policy would refuse that too. */
export function checkAllowedSettings(
  { name, settings, retentionMs }: AllowedTopic,
  tasks: readonly TaskType[],
): readonly Finding[] {
  const task = tasks.filter(isUserDefined).find(({ topic, laterTopic }) => name === topic || name === laterTopic);
  const cleanupPolicy = settings.find((each) => each.name === SETTING.cleanupPolicy)?.value ?? "delete";
  const expires = expiryText({
    cleanupPolicy,
    retentionMs,
    retentionBytes: numberIn(settings, SETTING.retentionBytes),
  });
  if (task === undefined || task.allowExpiry === true || expires === "") return [];
  const text = `topic ${task.topic} would wait, because under the cluster's policy ${name} deletes its tasks ${expires}`;
  return [finding("problem", "topics", text, `${ALLOW_EXPIRY}; otherwise have the policy changed`)];
}
