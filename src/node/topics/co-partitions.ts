/**
 * Warns when this node lacks a co-partition of a topic with an order (`order: "key"`) or limits per key (R28). A
 * partition's co-partition is the partition of `<topic>.later` through which its delayed tasks return. One node must
 * own both, or the tasks of one key run on two nodes.
 */
import {
  LATER_FROM,
  type PartitionId,
  partitionOf,
  toPartitionId,
  topicIndexOf,
  coPartitionNumber,
} from "../../core/protocol/identity.ts";
import { usesKeys } from "../../core/protocol/settings.ts";
import type { OpenedTopic } from "./opened-topic.ts";
import type { PartitionNames } from "./partition-names.ts";

/** `laterPartitions` counts the partitions of `<topic>.later` without partition 0, in which tasks only wait. */
type Topic = Pick<OpenedTopic, "task" | "laterPartitions">;

/**
 * The alarm waits this long, because a partition without a leader is missing from an assignment for a while, and a
 * deploy takes its time.
 */
export const APART_MS = 30_000;

export class CoPartitionMonitor {
  readonly #topics: readonly Topic[];
  readonly #names: PartitionNames;
  readonly #apartSince = new Map<string, number>();

  constructor(topics: readonly Topic[], names: PartitionNames) {
    this.#topics = topics.filter(({ task }) => usesKeys(task));
    this.#names = names;
  }

  /** Returns the messages of the alarm `twins-apart`, by topic. */
  poll(owned: Iterable<PartitionId>, now: number): ReadonlyMap<string, string> {
    const messages = new Map<string, string>();
    const partitionIds = new Set(this.#topics.length === 0 ? [] : owned);
    for (const { task, laterPartitions } of this.#topics) {
      const { topic, laterTopic } = task;
      const index = this.#names.topics.indexOf(topic);
      // The core numbers partition n of `<topic>.later` as partition `LATER_FROM` + n of the topic itself.
      const alone = [...partitionIds]
        .filter((partitionId) => topicIndexOf(partitionId) === index)
        .map(partitionOf)
        .find(
          (each) =>
            each < LATER_FROM &&
            !partitionIds.has(toPartitionId(index, LATER_FROM + coPartitionNumber(each, laterPartitions))),
        );
      if (alone === undefined) {
        this.#apartSince.delete(topic);
        continue;
      }
      if (now - this.#apartSince.getOrInsert(topic, now) < APART_MS) continue;
      messages.set(
        topic,
        `this node owns ${topic}:${alone}, but not its co-partition ${laterTopic}:${coPartitionNumber(alone, laterPartitions)}. So tasks ` +
          `of one key can run on two nodes, each within the key's limits. The cause is that ${laterTopic} has gained ` +
          "partitions: restart all nodes",
      );
    }
    return messages;
  }
}
