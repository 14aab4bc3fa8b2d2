/**
 * Polls the metadata of the consumer's topics, for `GroupSession`. It detects three things that a fetch does not show:
 * a topic was deleted and created again, a topic has new partitions, or a partition has a new leader epoch.
 */

import type ConsumerGroup from "kafkajs/src/consumer/consumerGroup";
import type { Assignment } from "../../task-log.ts";
import { requestTopicMetadata } from "../client/metadata-requests.ts";
import type { FetchSink } from "./fetch-sink.ts";
import type { PartitionPositions } from "../../partition-positions.ts";

const EVERY_MS = 4_000;
const OVERDUE_MS = 5_000;

export class TopicMetadataMonitor {
  readonly #topics: readonly string[];
  readonly #positions: PartitionPositions;
  readonly #sink: Pick<FetchSink, "onProblem">;
  /** The id that each topic had at the last assignment. */
  #ids: ReadonlyMap<string, string> = new Map();
  /** When the last successful poll began. */
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #polledAtMs = Number.NEGATIVE_INFINITY;

  constructor(topics: readonly string[], positions: PartitionPositions, sink: Pick<FetchSink, "onProblem">) {
    this.#topics = topics;
    this.#positions = positions;
    this.#sink = sink;
  }

  assigned({ partitions }: Assignment): void {
    this.#ids = new Map(
      partitions.flatMap(({ topic, topicId }) => (topicId === undefined ? [] : [[topic, topicId] as const])),
    );
  }

  /** Makes the next `poll` ask the broker at once, and makes fetches wait for a new check. */
  invalidate(): void {
    this.#polledAtMs = this.#checkedAtMs = Number.NEGATIVE_INFINITY;
  }

  /** True if the last check is too old to trust. The next fetch must then wait for `check`. */
  get isOverdue(): boolean {
    return performance.now() - this.#checkedAtMs >= OVERDUE_MS;
  }

  async poll(group: ConsumerGroup, nodeId: string): Promise<void> {
    if (performance.now() - this.#polledAtMs >= EVERY_MS) await this.check(group, nodeId);
  }

  async check(group: ConsumerGroup, nodeId: string): Promise<void> {
    this.#polledAtMs = performance.now();
    const broker = await group.cluster.findBroker({ nodeId });
    const byTopic = await requestTopicMetadata(broker, this.#topics);
    this.#checkedAtMs = this.#polledAtMs;
    if (byTopic === null) return;
    let grown = false;
    for (const [topic, { id, leaders }] of byTopic) {
      const before = this.#ids.get(topic) ?? id;
      if (id !== "" && before !== id) this.#reportReplaced(topic, before, id);
      for (const [partition, leader] of leaders) this.#positions.recordLeader(topic, partition, leader);
      const known = group.cluster.findTopicPartitionMetadata(topic).length;
      grown ||= known > 0 && leaders.size > known;
    }
    if (grown) await group.cluster.refreshMetadata(); // with the new metadata, kafkajs joins the group again
  }

  #reportReplaced(topic: string, before: string, now: string): void {
    // Report paused partitions too: their tasks may still run, and must not be committed to the new topic.
    for (const read of this.#positions.all()) {
      if (read.topic !== topic) continue;
      read.paused = true;
      this.#sink.onProblem(topic, read.partition, "replaced", `its id was ${before}, is ${now}`);
    }
  }
}
