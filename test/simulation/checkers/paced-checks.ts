/** R23: in a failing topic, a check takes the place of an attempt, also if no handler follows it. */
import { topicIndexOf } from "../../../src/core/protocol/identity.ts";
import type { HistoryEventOf } from "../history.ts";
import type { Observer, World } from "../observer.ts";
import { topicOf } from "../places.ts";
import { shared } from "./checker.ts";

interface PacedChecks extends Observer {
  /** The checks that began while their topic was failing on their node, and that no handler has followed. */
  readonly withoutHandler: ReadonlySet<HistoryEventOf<"check-start">>;
}

export const pacedChecksOf = shared((world: World): PacedChecks => {
  const withoutHandler = new Set<HistoryEventOf<"check-start">>();
  /** By process and topic. */
  const failing = new Set<string>();
  /** By process and record. */
  const lastChecks = new Map<string, HistoryEventOf<"check-start">>();
  return {
    withoutHandler,
    quietSteps: [],
    onStep({ process }, _event, effects) {
      for (const effect of effects)
        if (effect.type === "topic-fails")
          failing[effect.isOver ? "delete" : "add"](`${process.pid}|${topicIndexOf(effect.partitionId)}`);
    },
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
