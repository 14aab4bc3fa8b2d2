import { expect, test } from "bun:test";
import type ConsumerGroup from "kafkajs/src/consumer/consumerGroup";
import { describeAssignment } from "../../../../src/backends/task-log/kafka/group/assignment.ts";
import type { TopicMetadata } from "../../../../src/backends/task-log/kafka/client/metadata-requests.ts";
import { WakeUp } from "../../../../src/util/waiting.ts";

const leaders = new Map([[0, { nodeId: "1", epoch: 0 }]]);

/** `byTopic` are the broker's successive responses about its topics. */
function groupWith(byTopic: ReadonlyMap<string, TopicMetadata>[], versions = { 3: { minVersion: 0, maxVersion: 12 } }) {
  const broker = {
    versions,
    connectionPool: { send: async () => ({ byTopic: byTopic.length > 1 ? byTopic.shift() : byTopic[0] }) },
    offsetFetch: async () => ({
      responses: [{ topic: "t", partitions: [{ partition: 0, offset: "7", metadata: "" }] }],
    }),
    listOffsets: async () => ({ responses: [{ topic: "t", partitions: [{ partition: 0, offset: "9" }] }] }),
  };
  return {
    groupId: "g",
    coordinator: broker,
    offsetManager: { generationId: 3, memberId: "m" },
    assigned: () => [{ topic: "t", partitions: [0] }],
    cluster: {
      findTopicPartitionMetadata: () => [{ partitionId: 0, leader: 1 }],
      findBroker: async () => broker,
      refreshMetadata: async () => undefined,
    },
  } as unknown as ConsumerGroup;
}

const idsOf = async (group: ConsumerGroup, patienceMs = 2_000): Promise<(string | undefined)[]> =>
  (await describeAssignment(group, patienceMs, new WakeUp())).assignment.partitions.map(({ topicId }) => topicId);

test("E18: a broker that does not know the topic yet is asked again for its id", async () => {
  const group = groupWith([new Map(), new Map([["t", { id: "new", leaders }]])]);
  expect(await idsOf(group)).toEqual(["new"]);
  const never = idsOf(groupWith([new Map()]), 0).catch((error: unknown) => error);
  expect(String(await never)).toContain('topic "t"');
});

test("a cluster without topic ids is asked once", async () => {
  expect(await idsOf(groupWith([new Map([["t", { id: "", leaders }]])]))).toEqual([undefined]);
  expect(await idsOf(groupWith([new Map()], { 3: { minVersion: 0, maxVersion: 9 } }))).toEqual([undefined]);
});
