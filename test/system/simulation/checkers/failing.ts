/**
 * Tracks which topics count as failing in which processes (R23d), and checks that nodes report this truthfully (I39).
 */
import { topicIndexOf } from "../../../../src/core/protocol/identity.ts";
import type { Observer, SimulatedNode, World } from "../observer.ts";
import { topicOf } from "../partition-numbers.ts";
import { shared, violated } from "./checker.ts";

/** So many tasks must fail before their topic counts as failing. */
const FAILURES_MIN = 20;
/** A result can take this long from its handler to the core. */
const RESULT_MS = 10;

interface FailingTopics extends Observer {
  has(where: { readonly pid: number; readonly partition: number }): boolean;
}

export const failingTopicsOf = shared((world: World): FailingTopics => {
  const failing = new Set<string>();
  return {
    has: ({ pid, partition }) => failing.has(`${pid}|${topicOf(partition, world.settings)}`),
    quietSteps: [],
    onStep({ process }, _event, effects) {
      for (const effect of effects)
        if (effect.type === "topic-fails")
          failing[effect.isOver ? "delete" : "add"](`${process.pid}|${topicIndexOf(effect.partitionId)}`);
    },
  };
});

/**
 * I39: V6 and V8 allow more when a node reports that a topic is failing. So the real runs must confirm the report: at
 * least 20 runs of the topic have failed, and the node reports it again only after a success. Runs on other nodes count
 * too, because a new owner takes over the failures that a commit records.
 */
export function outagesAreReal(world: World): Observer {
  /** By process and topic: when the node last reported that the topic is failing. */
  const reportedAt = new Map<string, number>();
  const judge = ({ name, process }: SimulatedNode, topic: number): void => {
    const runs = world.runs.filter((run) => topicOf(run.partition, world.settings) === topic);
    const failures = runs.filter(({ outcome }) => outcome !== "success" && outcome !== "running").length;
    const what = `${name} says at ${world.now} that topic ${topic} is failing`;
    if (failures < FAILURES_MIN) violated("I39", `${what}, after ${failures} failures`);
    const before = reportedAt.get(`${process.pid}|${topic}`);
    reportedAt.set(`${process.pid}|${topic}`, world.now);
    if (before === undefined) return;
    const hasRecovered = runs.some(
      ({ pid, outcome, endedAt }) => pid === process.pid && outcome === "success" && endedAt >= before - RESULT_MS,
    );
    if (!hasRecovered) violated("I39", `${what}, as at ${before}, and no task has succeeded since`);
  };
  return {
    quietSteps: [],
    onStep(node, _event, effects) {
      for (const effect of effects)
        if (effect.type === "topic-fails" && !effect.isOver) judge(node, topicIndexOf(effect.partitionId));
    },
  };
}
