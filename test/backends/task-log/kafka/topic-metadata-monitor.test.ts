import { expect, test } from "bun:test";
import type ConsumerGroup from "kafkajs/src/consumer/consumerGroup";
import { TopicMetadataMonitor } from "../../../../src/backends/task-log/kafka/fetch/topic-metadata-monitor.ts";
import { PartitionPositions } from "../../../../src/backends/task-log/partition-positions.ts";

test("E18: a replaced topic is noticed even if its partition is paused", async () => {
  const at = { topic: "t", partition: 0 };
  const partition = { ...at, committed: null, metadata: "", logStart: 0, logEnd: 9, topicId: "old" };
  const assignment = { generation: 1, memberId: "m", partitions: [partition] };
  const positions = new PartitionPositions();
  positions.replace(assignment, [{ ...at, position: 5, paused: true }]);
  const problems: string[] = [];
  const watch = new TopicMetadataMonitor(["t"], positions, {
    onProblem: (topic, number, problem, detail) => problems.push(`${topic}/${number} ${problem}: ${detail}`),
  });
  watch.assigned(assignment);
  const byTopic = new Map([["t", { id: "new", leaders: new Map([[0, { nodeId: "1", epoch: 0 }]]) }]]);
  const broker = {
    versions: { 3: { minVersion: 0, maxVersion: 12 } },
    connectionPool: { send: async () => ({ byTopic }) },
  };
  const cluster = { findBroker: async () => broker, findTopicPartitionMetadata: () => [{}] };
  await watch.poll({ cluster } as unknown as ConsumerGroup, "1");
  expect(problems).toEqual(["t/0 replaced: its id was old, is new"]);
  expect(positions.get("t", 0)?.paused).toBe(true);
});
