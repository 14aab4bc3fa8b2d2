/**
 * The core knows a partition only as a number, its `PartitionId`, and treats the due partitions (all but 0) of
 * `<topic>.later` as further partitions of the topic, from `LATER_FROM` on. The runtime translates with this class.
 */
import type { DeadLetterTopicRecord } from "../../backends/coordinator/coordinator.ts";
import {
  LATER_FROM,
  toPartitionId,
  partitionOf,
  topicIndexOf,
  type PartitionId,
} from "../../core/protocol/identity.ts";
import { WAITING_PARTITION } from "../../tasks/records/later.ts";
import type { TopicPartition } from "../../backends/task-log/task-log.ts";

export interface NamedTopic {
  readonly topic: string;
  readonly laterTopic: string;
}

/** Translates between partition ids and the topics and partitions of the task log. */
export class PartitionNames {
  /** The order is the same on all nodes, because a topic's index is part of each partition id (R19). */
  readonly topics: string[] = [];
  /** The present and earlier dead-letter topics, as in the coordinator's topic list. */
  deadLetterTopics: readonly DeadLetterTopicRecord[] = [];
  readonly #laterTopics: string[] = [];
  readonly #index = new Map<string, number>();
  readonly #laterIndex = new Map<string, number>();

  constructor(topics: readonly NamedTopic[] = []) {
    this.add(topics);
  }

  add(topics: readonly NamedTopic[]): void {
    for (const { topic, laterTopic } of topics) {
      this.#index.set(topic, this.topics.length);
      this.#laterIndex.set(laterTopic, this.topics.length);
      this.topics.push(topic);
      this.#laterTopics.push(laterTopic);
    }
  }

  /** Returns the user's topic, also for a partition of its `<topic>.later`. */
  topicOf(partitionId: PartitionId): string {
    const topic = this.topics[topicIndexOf(partitionId)];
    if (topic === undefined) throw new Error(`no topic for partition id ${partitionId}`);
    return topic;
  }

  /** Returns the partition as the task log knows it: in the topic itself, or in its `<topic>.later`. */
  toTopicPartition(partitionId: PartitionId): TopicPartition {
    const topic = this.topicOf(partitionId);
    const partition = partitionOf(partitionId);
    if (partition < LATER_FROM) return { topic, partition };
    return { topic: this.#laterTopics[topicIndexOf(partitionId)]!, partition: partition - LATER_FROM };
  }

  /** Returns null for an unknown topic, and for partition 0 of a `<topic>.later`. */
  idOf(topic: string, partition: number): PartitionId | null {
    const index = this.#index.get(topic);
    if (index !== undefined) return toPartitionId(index, partition);
    const later = this.#laterIndex.get(topic);
    return later === undefined || partition === WAITING_PARTITION ? null : toPartitionId(later, LATER_FROM + partition);
  }

  /** The topics that have taken this topic's dead letters of this kind ("dead" or "parked"), the newest first. */
  listDeadLetterTopics(topic: string, kind: string): DeadLetterTopicRecord[] {
    return this.deadLetterTopics.filter((each) => each.topic === topic && each.kind === kind).reverse();
  }

  /** The topic to which a "dead", "parked" or "later" record went at that time, if that is known. */
  deadLetterTopicAt(topic: string, kind: string, atMs: number): string | undefined {
    if (kind === "later") return this.#laterTopics[this.topics.indexOf(topic)];
    const all = this.listDeadLetterTopics(topic, kind);
    return (all.find(({ sinceMs }) => sinceMs <= atMs) ?? all.at(-1))?.name;
  }

  /** Whether tasks wait in this partition until they are due. The core does not know such partitions. */
  isWaitingPartition({ topic, partition }: TopicPartition): boolean {
    return partition === WAITING_PARTITION && this.#laterIndex.has(topic);
  }

  /** Formats the key under which the coordinator stores the partition's watermark. `parse` reads it. */
  text(partitionId: PartitionId): string {
    return `${this.topicOf(partitionId)}#${partitionOf(partitionId)}`;
  }

  parse(text: string): PartitionId | null {
    const hash = text.lastIndexOf("#");
    const partition = Number(text.slice(hash + 1));
    if (hash < 1 || !/^\d{1,5}$/.test(text.slice(hash + 1)) || partition > 65_535) return null;
    return this.idOf(text.slice(0, hash), partition);
  }
}
