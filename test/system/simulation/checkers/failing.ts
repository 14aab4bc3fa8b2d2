/**
 * Tracks which topics count as failing in which processes (R23d), and checks that nodes report this truthfully (I39).
 */
import { topicIndexOf } from "../../../../src/core/protocol/identity.ts";
import type { HistoryEventOf } from "../history.ts";
import type { Observer, SimulatedNode, World } from "../observer.ts";
import { topicOf } from "../partition-numbers.ts";
import { observeEffects, shared, violated } from "./checker.ts";

/** So many tasks must fail before their topic counts as failing. */
const FAILURES_MIN = 20;
/** A result can take this long from its handler to the core. */
const RESULT_MS = 10;

interface PacedChecks extends Observer {
  /** The checks that began while their topic was failing on their node, and that no handler has followed. */
  readonly withoutHandler: ReadonlySet<HistoryEventOf<"check-start">>;
}

/**
 * In a failing topic, a check uses up a start just as an attempt does, even if no handler follows it (R23d). This tracks
 * such checks, so that V6 can allow for them.
 */
export const pacedChecksOf = shared((world: World): PacedChecks => {
  const withoutHandler = new Set<HistoryEventOf<"check-start">>();
  /** By process and topic. */
  const failing = new Set<string>();
  /** By process and record. */
  const lastChecks = new Map<string, HistoryEventOf<"check-start">>();
  return {
    withoutHandler,
    ...observeEffects("topic-fails", ({ process }, { isOver, partitionId }) => {
      failing[isOver ? "delete" : "add"](`${process.pid}|${topicIndexOf(partitionId)}`);
    }),
    onHistory(event) {
      if (event.type !== "check-start" && event.type !== "handler-start") return;
      const name = `${event.pid}|${event.partition}:${event.offset}`;
      const last = lastChecks.get(name);
      lastChecks.delete(name);
      if (event.type === "handler-start") {
        if (last !== undefined) withoutHandler.delete(last);
      } else if (failing.has(`${event.pid}|${topicOf(event.partition, world.settings)}`)) {
        lastChecks.set(name, event);
        withoutHandler.add(event);
      }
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
  return observeEffects("topic-fails", (node, { isOver, partitionId }) => {
    if (!isOver) judge(node, topicIndexOf(partitionId));
  });
}
