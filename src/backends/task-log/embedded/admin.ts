/**
 * `TaskAdmin` on the embedded task log. It has no replicas, retention or ACLs, so all topics have the same settings.
 */
import { VouchError } from "../../../util/errors.ts";
import { TOPIC_NAME, type GroupOffset, type TaskAdmin, type TopicDurability } from "../task-log.ts";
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

export function embeddedAdmin(open: () => Promise<RecordStore>, onTopicCreated: () => void): TaskAdmin {
  const groupOffsets = async (groupId: string, topic: string): Promise<readonly GroupOffset[]> => {
    const offsets = await (await open()).groupOffsets(groupId, topic);
    if (offsets.length === 0) throw new VouchError("task-log", `topic ${topic} does not exist`);
    return offsets;
  };
  return {
    howToCreate: () => "the first task that is sent creates it",
    describeTopic: async (topic) => (await open()).describeTopic(topic),
    describeDurability: async (topics) => new Map(topics.map((topic) => [topic, KEEPS_ALL])),
    async createTopic(topic, partitions) {
      if (!TOPIC_NAME.test(topic)) {
        throw new VouchError("task-log", `${JSON.stringify(topic)} is not a topic name: 1 to 249 of a-z A-Z 0-9 . _ -`);
      }
      if (!Number.isInteger(partitions) || partitions < 1 || partitions > limits.partitionsPerTopicMax) {
        throw new VouchError(
          "task-log",
          `topic ${topic}: expected 1 to ${limits.partitionsPerTopicMax} partitions, got ${partitions}`,
        );
      }
      await (await open()).createTopic(topic, partitions);
      onTopicCreated();
    },
    groupOffsets,
    logEnds: async (topic) => (await groupOffsets("", topic)).map(({ logEnd }) => logEnd),
    groupCommits: async (groupId) => (await open()).groupCommits(groupId),
    close: async () => undefined, // the task log closes the files
  };
}
