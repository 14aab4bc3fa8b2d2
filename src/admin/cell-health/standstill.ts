/** Judges a topic by its symptom, whatever the cause: tasks are due, and for a minute no node has worked on any. */
import type { NodeStatus } from "../api/node-status.ts";
import { dueTasks, type TopicOverview } from "../api/overview.ts";
import type { TopicStatus } from "../api/topic-status.ts";
import { durationText } from "../text/words.ts";
import { idText } from "../../util/escape.ts";
import type { ProblemWithCost } from "./problem.ts";
import { type CellFacts, type Census, historyOf } from "./cell-facts.ts";
import { checkErrorText } from "./commonest-error.ts";
import { recentSamples } from "./samples.ts";

const STANDSTILL_MS = 60_000;

export function standstillProblem(overview: TopicOverview, census: Census): ProblemWithCost | undefined {
  const { answered, absent } = census;
  const { topic, running, pause } = overview;
  if (running > 0 || pause !== null) return undefined;
  const standing = answered.flatMap((node) => {
    const { standstill, oldest } = shareOf(node, topic) ?? {};
    if (standstill === undefined || standstill.forMs < STANDSTILL_MS) return [];
    return { ...standstill, node, ageMs: oldest?.ageMs ?? standstill.forMs };
  });
  const [oldest] = standing.toSorted((a, b) => b.ageMs - a.ageMs);
  // A hidden node may be at work.
  if (oldest === undefined || absent.some(({ kind }) => kind === "hidden")) return undefined;
  const others = answered.filter((other) => !standing.some(({ node }) => node === other));
  if (others.some((node) => mayHaveWorked(node, topic, census))) return undefined;
  const task = oldest.id === "" ? "its oldest task" : `its oldest task, ${idText(oldest.id)},`;
  return {
    level: "error",
    text: `${topic} has stood still for ${durationText(oldest.forMs)}: ${task} waits for ${oldest.waitsFor}`,
    detail: checkErrorText(topic, census),
    advice: `Repair what it waits for, and look at the log of ${oldest.node.nodeId}.`,
    tasks: Math.max(1, dueTasks(overview)),
  };
}

/** Whether the topic's whole backlog waits for limits or snoozes. */
export function waitsAsPlanned(topic: string, { answered }: Census): boolean {
  const shares = answered.flatMap((node) => shareOf(node, topic) ?? []).filter(({ backlog }) => backlog > 0);
  return shares.length > 0 && shares.every((share) => share.waitsAsPlanned === true);
}

function shareOf({ topicStatus }: NodeStatus, topic: string): TopicStatus | undefined {
  return topicStatus.find((share) => share.topic === topic);
}

function mayHaveWorked(node: NodeStatus, topic: string, facts: CellFacts): boolean {
  const history = historyOf(facts, node);
  if (history === undefined) return true;
  return recentSamples(history, topic, STANDSTILL_MS).some(
    ({ executed, failed, dead, parked, runs }) => executed + failed + dead + parked + runs.length > 0,
  );
}
