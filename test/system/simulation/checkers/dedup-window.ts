/** J12: the dedup window is shared fairly between topics. */
import { topicIndexOf } from "../../../../src/core/protocol/identity.ts";
import type { Observer, World } from "../observer.ts";
import { violated } from "./checker.ts";

/** The hashes of one topic's task ids, in the order of their newest rows. */
type Newest = Map<string, readonly [number, number]>;

/** J12: of the task ids that a node has read, it knows the newest ones of each topic, up to an equal share. */
export function keepsItsShare(world: World): Observer {
  const nodes = new WeakMap<object, Map<number, Newest>>();
  return {
    onStep(node, event) {
      if (event.type !== "journal-read") return;
      const { ids } = node.core!.replica;
      const topics = nodes.getOrInsert(ids, new Map());
      for (const { partitionId, hashes } of event.entries.flatMap(({ rows }) => rows)) {
        const newest: Newest = topics.get(topicIndexOf(partitionId)) ?? new Map();
        for (let i = 0; i < hashes.length; i += 2) {
          const hash = [hashes[i]!, hashes[i + 1]!] as const;
          if (hash[0] === 0 && hash[1] === 0) continue;
          newest.delete(hash.join());
          topics.set(topicIndexOf(partitionId), newest.set(hash.join(), hash));
        }
      }
      const share = Math.floor(world.settings.remember / topics.size);
      for (const [topic, newest] of topics) {
        while (newest.size > share) newest.delete(newest.keys().next().value!);
        const [oldest] = newest.values();
        if (oldest === undefined || (ids.find(...oldest, topic).length > 0 && ids.has(...oldest))) continue;
        violated("J12", `${node.name} has forgotten one of the ${share} newest ids of topic ${topic} at ${world.now}`);
      }
    },
  };
}
