/**
 * Builds the `waits` of a topic's overview: sentences about what holds up its tasks. Stopped and unowned partitions
 * come first, then a failing check, single tasks that block a partition, and the reasons of the nodes' schedulers.
 */
import { partitionOf, topicIndexOf } from "../../core/protocol/identity.ts";
import { idText } from "../../util/escape.ts";
import { rangesText } from "../text/layout.ts";
import { partitionName, stoppedPartitions } from "../api/node-status.ts";
import { type Census, answeredHistories } from "./cell-facts.ts";
import { checkErrorText } from "./commonest-error.ts";
import { counted, durationText, listText } from "../text/words.ts";

const LINES_OF_A_KIND_MAX = 3;

export function waitTexts(topic: string, census: Census): string[] {
  const checkError = checkErrorText(topic, census);
  return [
    ...shortened(stoppedTexts(topic, census), "stopped"),
    ...unownedTexts(topic, census),
    ...(checkError === "" ? [] : [checkError]),
    ...shortened(blockerTexts(topic, census), "waiting for a task"),
    ...schedulerTexts(topic, census),
  ];
}

function shortened(texts: readonly string[], state: string): readonly string[] {
  const more = texts.length - LINES_OF_A_KIND_MAX;
  if (more <= 1) return texts;
  return [...texts.slice(0, LINES_OF_A_KIND_MAX), `${counted(more, "more partition")} are ${state}`];
}

function stoppedTexts(topic: string, { answered }: Census): string[] {
  const stopped = answered.flatMap(stoppedPartitions).filter((each) => each.topic === topic);
  return stopped.map(({ name, why }) => `${name} is stopped: ${why}`);
}

function unownedTexts(topic: string, { answered, unowned, absent, gone }: Census): string[] {
  const partitions = unowned.get(topic)?.map(partitionOf);
  if (partitions === undefined) return [];
  const which =
    partitions.length === 1
      ? `${topic}/${partitions[0]} waits`
      : `Partitions ${rangesText(partitions).replaceAll(" ", ", ")} of ${topic} wait`;
  const silent = [...absent.filter(({ kind }) => kind === "silent"), ...gone].map(({ nodeId }) => nodeId);
  const outside = answered.filter(({ groupJoined }) => !groupJoined).map(({ nodeId }) => nodeId);
  let why = "the consumer group has not assigned one";
  if (outside.length > 0) why = `${listText(outside)} ${outside.length === 1 ? "is" : "are"} not in the consumer group`;
  else if (silent.length > 0) why = `${listText(silent)} fell silent`;
  return [`${which} for an owner: ${why}`];
}

/**
 * `holdUps` has the tasks that block partitions, as their owners (`own`) and the leader see them. About a task in
 * doubt, the leader knows more.
 */
function blockerTexts(topic: string, census: Census): string[] {
  const histories = answeredHistories(census);
  const leaderBlockers = histories.flatMap(({ holdUps }) => holdUps.leader);
  const held = histories.flatMap(({ holdUps, status: { topics } }) =>
    holdUps.own
      .filter(({ pid: partitionId }) => topics[topicIndexOf(partitionId)] === topic)
      .map((own) => ({ ...own, name: partitionName(topics, own.pid) })),
  );
  held.sort((a, b) => Number(b.isInDoubt) - Number(a.isInDoubt) || b.forMs - a.forMs || a.pid - b.pid);
  return held.map((own) => {
    const task = own.id === "" ? `the task at offset ${own.offset}` : idText(own.id);
    const known = own.isInDoubt
      ? leaderBlockers.find(({ pid, offset }) => pid === own.pid && offset === own.offset)
      : null;
    const { why, withinMs } = known ?? own;
    const waits = own.isInDoubt ? "waits" : `has waited ${durationText(own.forMs)}`;
    // The `withinMs` that an owner gives for a doubt is only the time until it asks the leader again, so it is not
    // shown.
    const isLimit = withinMs !== null && withinMs > 0 && (known !== undefined || !own.isInDoubt);
    const limit = isLimit ? `; at most ${durationText(Math.ceil(withinMs / 1_000) * 1_000)} more` : "";
    return `${own.name} ${waits} for ${task}: ${why}${limit}`;
  });
}

/** Nodes whose reasons differ only in numbers share a line. */
function schedulerTexts(topic: string, { answered }: Census): string[] {
  const waits = answered.flatMap(({ nodeId, topics, core: { topicWaits } }) =>
    topicWaits
      .filter((wait) => topics[wait.topic] === topic && wait.waiting > 0 && wait.waitCode !== "turn")
      .map((wait) => ({ nodeId, waitsFor: wait.waitsFor, code: wait.waitCode })),
  );
  // A busy topic alternates between "concurrency" and "turn-at-concurrency".
  const alike = Map.groupBy(waits, ({ waitsFor, code }) => (code === "other" ? waitsFor.replace(/\d+/g, "") : ""));
  return [...alike.values()].map((same) => {
    const { waitsFor } = same.find(({ code }) => code === "concurrency") ?? same[0]!;
    const isEverywhere = same.length > 2 && same.length === answered.length;
    return `On ${isEverywhere ? "every node" : listText(same.map(({ nodeId }) => nodeId))}, the next task waits for ${waitsFor}`;
  });
}
