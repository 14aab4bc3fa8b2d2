/** The plan of `vouch recover` in words: what has happened, what will run, and what the operator must do. */
import { isUserDefined } from "../../api/task-type.ts";
import { cellLocationOf } from "../../config/node-config.ts";
import { counted, timeText } from "../../text/words.ts";
import type { Facts } from "./facts.ts";
import type { CellPlan, RestoredTopic } from "./plan-cell.ts";
import type { Renewal, TopicsPlan } from "./plan-topics.ts";
import type { Plan } from "./plan.ts";

export function describePlan(plan: Plan, facts: Facts): readonly string[] {
  return plan.kind === "topics" ? describeTopics(plan, facts) : describeCell(plan, facts);
}

function describeTopics({ renewals, missing }: TopicsPlan, { config }: Facts): string[] {
  const deleted = missing.map((topic) => `Topic ${topic} does not exist. If you create it again, repeat this command.`);
  if (renewals.length > 0)
    return [...renewals.flatMap((each) => describeRenewal(each, config.kafkaGroupId)), ...deleted];
  return [
    `Nothing to recover: the coordinator has cell "${config.cell}", and no topic has a new id.`,
    ...deleted,
    "If a log has lost records, see docs/operate/data-loss.md.",
  ];
}

function describeRenewal(
  { entry: { topic }, count, oldestMs, skipped, losesCancels }: Renewal,
  group: string,
): string[] {
  const oldest = oldestMs === undefined ? "" : `, the oldest from ${timeText(oldestMs)}`;
  const lines = [
    `${counted(count, "record")} will run${oldest}.`,
    skipped > 0 && `It skips ${counted(skipped, "record")} before the group's offsets.`,
    count > 0 &&
      "If the topic was restored from a backup, its tasks without a remembered id would RUN AGAIN. Then first set the " +
        `offsets past them: kafka-consumer-groups.sh --reset-offsets --group ${group} --topic ${topic}`,
    "The cell keeps the task ids of all topics, and the delayed, dead and parked tasks. Tasks that still waited in " +
      "the old topic are gone with it.",
    losesCancels &&
      `It begins paused, because its pending cancels end. Once the nodes run, repeat them, then: vouch resume ${topic}`,
  ];
  return [`Topic ${topic} was deleted and created again.`, ...bullets(lines)];
}

function describeCell({ records, isUuidNew, topics }: CellPlan, { config, nowMs }: Facts): string[] {
  const hasOutbox = topics.some(({ task }) => (task.relays?.length ?? 0) > 0);
  const elsewhere =
    config.coordinator === "kafka"
      ? "If its records are in ZooKeeper, run vouch move-cell instead."
      : "If its nodes have another --zookeeper or --zookeeper-root, do not go on: it could get two leaders.";
  const lines = [
    isUuidNew ? "It gets a new UUID, because no record has the old one." : `It keeps its UUID ${records.uuid}.`,
    isUuidNew && hasOutbox && "So its outbox waits until you run the UPDATE that the alarm outbox will show.",
    `Fencing tokens go on above epoch ${records.epoch}, by this machine's clock: ${timeText(nowMs)}.`,
    ...topics.map(describeRestored),
    "Schedules start afresh, and skip the runs that they have missed.",
    "Pauses, limits and the cancels of waiting tasks are lost, so these topics begin paused. Once the nodes run, repeat those, then:",
  ];
  return [
    `The coordinator has lost cell "${config.cell}" of group ${config.kafkaGroupId}: ${cellLocationOf(config)} is empty. ${elsewhere}`,
    ...bullets(lines),
    ...topics.flatMap(({ task, isPaused }) => (isPaused ? `      vouch resume ${task.topic}` : [])),
  ];
}

function describeRestored({ task, inDoubt }: RestoredTopic): string | false {
  const { topic, check, onUnknown } = task;
  if (!isUserDefined(task))
    return (
      inDoubt > 0 && `${topic} has lost offsets: onFailed is called for ${counted(inDoubt, "record")}, perhaps again.`
    );
  if (inDoubt === 0) return `${topic} goes on where it was.`;
  const unanswered =
    onUnknown === "execute"
      ? 'RUN AGAIN, because of onUnknown: "execute"'
      : "are PARKED, whether or not they have run, so no single answer may fit them all";
  const others = check === null ? `It has no check, so the others ${unanswered}` : "Its check decides the others";
  return `${topic} has lost offsets: ${counted(inDoubt, "record")} in doubt, also those of delayed and dead tasks. Those whose ids the cell remembers as done do not run. ${others}.`;
}

function bullets(lines: readonly (string | false)[]): string[] {
  return lines.flatMap((line) => (line === false ? [] : `  - ${line}`));
}
