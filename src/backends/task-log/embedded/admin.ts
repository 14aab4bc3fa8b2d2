/**
 * `TaskAdmin` on the embedded task log. It has no replicas, retention or ACLs, so all topics have the same settings.
 */
import { VouchError } from "../../../util/errors.ts";
import {
  TOPIC_NAME,
  type GroupOffset,
  type PartitionCommit,
  type TaskAdmin,
  type TopicDescription,
  type TopicDurability,
} from "../task-log.ts";
import { limits } from "./limits.ts";
import type { RecordStore } from "./record-store.ts";

const KEEPS_ALL: TopicDurability = {
  replicas: null,
  minInSyncReplicas: null,
  retentionMs: -1,
  retentionBytes: -1,
  cleanupPolicy: null,
  recordBytesMax: limits.recordBytesMax,
};

export class EmbeddedAdmin implements TaskAdmin {
  readonly #open: () => Promise<RecordStore>;
  readonly #onTopicCreated: () => void;

  constructor(open: () => Promise<RecordStore>, onTopicCreated: () => void) {
    this.#open = open;
    this.#onTopicCreated = onTopicCreated;
  }

  howToCreate(): string {
    return "the first task that is sent creates it";
  }

  async describeTopic(topic: string): Promise<TopicDescription | null> {
    const store = await this.#open();
    return store.describeTopic(topic);
  }

  async describeDurability(topics: readonly string[]): Promise<ReadonlyMap<string, TopicDurability>> {
    return new Map(topics.map((topic) => [topic, KEEPS_ALL]));
  }

  async createTopic(topic: string, partitions: number): Promise<void> {
    if (!TOPIC_NAME.test(topic)) {
      throw new VouchError("task-log", `${JSON.stringify(topic)} is not a topic name: 1 to 249 of a-z A-Z 0-9 . _ -`);
    }
    if (!Number.isInteger(partitions) || partitions < 1 || partitions > limits.partitionsPerTopicMax) {
      throw new VouchError(
        "task-log",
        `topic ${topic}: expected 1 to ${limits.partitionsPerTopicMax} partitions, got ${partitions}`,
      );
    }
    const store = await this.#open();
    await store.createTopic(topic, partitions);
    this.#onTopicCreated();
  }

  async groupOffsets(groupId: string, topic: string): Promise<readonly GroupOffset[]> {
    const store = await this.#open();
    const offsets = await store.groupOffsets(groupId, topic);
    if (offsets.length === 0) throw new VouchError("task-log", `topic ${topic} does not exist`);
    return offsets;
  }

  async logEnds(topic: string): Promise<readonly number[]> {
    return (await this.groupOffsets("", topic)).map(({ logEnd }) => logEnd);
  }

  async groupCommits(groupId: string): Promise<readonly PartitionCommit[]> {
    return (await this.#open()).groupCommits(groupId);
  }

  async close(): Promise<void> {
    // The task log closes the files.
  }
}
