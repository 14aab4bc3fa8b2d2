/** R23: which topics count as failing in which processes. */
import { topicIndexOf } from "../../../src/core/protocol/identity.ts";
import type { Observer, World } from "../observer.ts";
import { topicOf } from "../places.ts";
import { shared } from "./checker.ts";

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
