/** The plan of `vouch recover` in words: what has happened, what will run, and what the operator must do. */
import { isUserDefined, type TaskType } from "../../tasks/definition/task-type.ts";
import { cellLocationOf, journalTopicOf } from "../../config/node-config.ts";
import { counted, timeText } from "../../admin/text/words.ts";
import type { Facts, KeptCellFacts, LostCellFacts } from "./facts.ts";
import type { CellPlan, RestoredTopic } from "./plan-cell.ts";
import type { Renewal, TopicsPlan } from "./plan-topics.ts";
import type { Plan } from "./plan.ts";
import { Runbook } from "./refusal.ts";
import { describeMissing, describeSideTopics, type SideTopic } from "./side-topic-losses.ts";
import { shellWord } from "../../util/shell.ts";

const MAY_BE_MIRROR =
  "The journal does not show whether this is the cell's own Kafka cluster. If it is a mirror, DO NOT GO ON: its offsets " +
  `can be too low, so finished tasks would RUN AGAIN. See ${Runbook.otherCluster}.`;

export function describePlan(plan: Plan, facts: Facts): readonly string[] {
  if (plan.kind === "topics") return describeTopics(plan, facts as KeptCellFacts);
  return describeCell(plan, facts as LostCellFacts);
}

function describeTopics({ renewals, missing }: TopicsPlan, facts: KeptCellFacts): string[] {
  const deleted = missing.map((topic) => `Topic ${topic} does not exist. If you create it again, repeat this command.`);
  if (renewals.length > 0) return [...renewals.flatMap((each) => describeRenewal(each, facts)), ...deleted];
  return [
    `Nothing to recover: the coordinator has cell "${facts.config.cell}", and no topic has a new id.`,
    ...deleted,
    "If a log has lost records, see docs/operate/data-loss.md.",
  ];
}

function describeRenewal(
  { entry: { topic }, count, oldestMs, skipped, hasCancels }: Renewal,
  facts: KeptCellFacts,
): string[] {
  const group = facts.config.kafkaGroupId;
  const oldest = oldestMs === undefined ? "" : `, the oldest from ${timeText(oldestMs)}`;
  const lines = [
    `${counted(count, "record")} will run${oldest}.`,
    skipped > 0 && `It skips ${counted(skipped, "record")} before the group's offsets.`,
    count > 0 &&
      "If the topic was restored from a backup, its tasks without a remembered id would RUN AGAIN. Then first set the " +
        `offsets past them: kafka-consumer-groups.sh --reset-offsets --group ${shellWord(group)} --topic ${topic}`,
    "The cell keeps the task ids of all topics. Tasks that still waited in the old topic are gone with it.",
    ...describeSideTopics(facts, topic),
    hasCancels &&
      "It begins paused. Its cancels still hold for delayed tasks, retries and reruns, but not for the records of the " +
        `new topic. Once the nodes run, cancel those that must not run, then: vouch resume ${topic}`,
  ];
  return [`Topic ${topic} was deleted and created again.`, ...bullets(lines)];
}

function describeCell({ records, isUuidNew, topics }: CellPlan, facts: LostCellFacts): string[] {
  const { config, nowMs } = facts;
  const hasOutbox = topics.some(({ task }) => (task.relays?.length ?? 0) > 0);
  const elsewhere =
    config.coordinator === "kafka"
      ? "If its records are in ZooKeeper, run vouch move-cell instead."
      : "If its nodes have another --zookeeper or --zookeeper-root, do not go on: it could get two leaders.";
  const lines = [
    mayBeMirror(facts) && MAY_BE_MIRROR,
    isUuidNew ? "It gets a new UUID, because no record has the old one." : `It keeps its UUID ${records.uuid}.`,
    isUuidNew && hasOutbox && "So its outbox waits until you run the UPDATE that the alarm outbox will show.",
    `Fencing tokens go on above epoch ${records.epoch}, by this machine's clock: ${timeText(nowMs)}.`,
    ...topics.flatMap((topic) => describeRestored(topic, describeLoss(topic.task, facts))),
    ...listMissingSideTopics(facts).map(describeMissing),
    "Schedules start afresh, and skip the runs that they have missed.",
    "Pauses, limits and the cancels of waiting tasks are lost, so these topics begin paused. Once the nodes run, repeat those, then:",
  ];
  return [
    `The coordinator has lost cell "${config.cell}" of group ${config.kafkaGroupId}: ${cellLocationOf(config)} is empty. ${elsewhere}`,
    ...bullets(lines),
    ...topics.flatMap(({ task, isPaused }) => (isPaused ? `      vouch resume ${task.topic}` : [])),
  ];
}

/** A mirror keeps a commit's metadata, so only the journal's id tells it apart. Releases before 0.9.0 rarely write that. */
function mayBeMirror({ config, journal, topics }: LostCellFacts): boolean {
  return journal.topicId === undefined || topics.get(journalTopicOf(config))?.id === undefined;
}

/** A topic without rows may never have had side topics. */
function listMissingSideTopics({ tasks, topics, journal }: LostCellFacts): SideTopic[] {
  const all = tasks
    .filter((task) => isUserDefined(task) && journal.topics.has(task.topic))
    .flatMap((task) => (["later", "dead", "parked"] as const).map((kind) => ({ kind, name: task[`${kind}Topic`] })));
  return [...new Map(all.map((side) => [side.name, side])).values()].filter(({ name }) => !topics.has(name));
}

/** Returns false if the topic is still there, as far as the journal shows. */
function describeLoss({ topic, initialPartitions }: TaskType, { topics, journal }: LostCellFacts): string | false {
  const gone = "tasks that still waited in it are GONE";
  if (topics.has(topic))
    return journal.recreated.has(topic) && `Topic ${topic} was deleted and created again: the ${gone}.`;
  const next = initialPartitions === undefined ? "The cell waits until you create it" : "A node will create it, empty";
  return `Topic ${topic} is missing${journal.topics.has(topic) ? ":" : ". If it was deleted,"} the ${gone}. ${next}.`;
}

function describeRestored({ task, inDoubt, beforeJournal }: RestoredTopic, loss: string | false): (string | false)[] {
  const { topic, check, onUnknown } = task;
  if (!isUserDefined(task))
    return [
      inDoubt > 0 && `${topic} has lost offsets: onFailed is called for ${counted(inDoubt, "record")}, perhaps again.`,
    ];
  if (inDoubt === 0) return [loss || `${topic} goes on where it was.`];
  const unanswered =
    onUnknown === "execute"
      ? 'RUN AGAIN, because of onUnknown: "execute"'
      : `are PARKED (at most ${counted(inDoubt, "task")}), whether or not they have run, so no single answer may fit them all`;
  const others = check === null ? `It has no check, so the others ${unanswered}` : "Its check decides the others";
  return [
    loss,
    `${topic} has lost offsets: ${counted(inDoubt, "record")} in doubt, because the journal does not show their ends. Those whose ids the cell remembers as done do not run. ${others}.`,
    beforeJournal > 0 &&
      (check !== null || onUnknown === "execute") &&
      `The journal does not reach back to ${counted(beforeJournal, "record")} of these, so a dead, closed or cancelled task ` +
        `among them would RUN. To park them instead, resume ${topic} with onUnknown: "park" and without a check.`,
  ];
}

function bullets(lines: readonly (string | false)[]): string[] {
  return lines.flatMap((line) => (line === false ? [] : `  - ${line}`));
}
