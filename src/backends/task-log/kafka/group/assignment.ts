/**
 * Looks up the committed offset, the log's start and end, and the topic id of each partition that this member got in
 * its last join. `GroupSession` passes the result to `onAssign`. A partition whose leader does not respond is left
 * out, so that the other partitions can be read.
 */

import type Cluster from "kafkajs/src/cluster";
import type ConsumerGroup from "kafkajs/src/consumer/consumerGroup";
import { describeError } from "../../../../util/errors.ts";
import { endsWithin, type WakeUp } from "../../../../util/waiting.ts";
import { partitionKey } from "../../partition-positions.ts";
import type { AssignedPartition, Assignment, TopicPartition } from "../../task-log.ts";
import { isUnreachable } from "../client/kafka-errors.ts";
import {
  committedOffsets,
  EARLIEST,
  LATEST,
  createLeaderLookup,
  listOffsets,
  NO_LEADER,
} from "../client/kafkajs-hooks.ts";
import { requestTopicMetadata } from "../client/metadata-requests.ts";

const RETRY_MS = 100;
/** How long to retry for partitions that would be left out, in case a leader election is just ending. */
const ELECTION_MS = 1_000;
const RESPONSE_TIMEOUT_MS = 2_000;

export interface LeftOutPartition extends TopicPartition {
  readonly why: string;
}

export interface Described {
  readonly assignment: Assignment;
  readonly leftOut: readonly LeftOutPartition[];
}

/** Retries failed requests for `patienceMs`. `stop` cuts the pause between two tries short. */
export async function describeAssignment(group: ConsumerGroup, patienceMs: number, stop: WakeUp): Promise<Described> {
  const startedMs = performance.now();
  for (;;) {
    try {
      const described = await describeOnce(group);
      if (described.leftOut.length === 0 || performance.now() - startedMs > ELECTION_MS) return described;
    } catch (error) {
      if (performance.now() - startedMs > patienceMs) throw error;
    }
    await stop.wait(RETRY_MS);
    await group.cluster.refreshMetadata();
  }
}

async function describeOnce(group: ConsumerGroup): Promise<Described> {
  const assigned = group
    .assigned()
    .flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })));
  const { bounds, leftOut } = await requestLogBounds(group.cluster, assigned);
  const readable = assigned.filter(({ topic, partition }) => bounds.has(partitionKey(topic, partition)));
  const topics = [...new Set(readable.map(({ topic }) => topic))];
  const [byTopic, commitOf] = await Promise.all([
    requestTopicMetadata(group.coordinator, topics),
    committedOffsets(group, readable),
  ]);
  for (const topic of topics) {
    // Without the topic's id, a new topic could be taken for a deleted topic of the same name.
    if (byTopic?.has(topic) === false) throw new Error(`the group coordinator does not know topic "${topic}" yet`);
  }
  const partitions = readable.map(({ topic, partition }): AssignedPartition => {
    const key = partitionKey(topic, partition);
    return { topic, partition, ...commitOf(key), ...bounds.get(key)!, topicId: byTopic?.get(topic)?.id || undefined };
  });
  const { generationId: generation, memberId } = group.offsetManager;
  return { assignment: { generation, memberId, partitions }, leftOut };
}

type Bounds = Pick<AssignedPartition, "logStart" | "logEnd">;

export async function requestLogBounds(
  cluster: Cluster,
  asked: readonly TopicPartition[],
): Promise<{ readonly bounds: ReadonlyMap<string, Bounds>; readonly leftOut: readonly LeftOutPartition[] }> {
  const bounds = new Map<string, Bounds>();
  const leftOut: LeftOutPartition[] = [];
  const leaveOut = (partitions: readonly TopicPartition[], why: string): void => {
    for (const { topic, partition } of partitions) leftOut.push({ topic, partition, why });
  };
  const ask = async (leader: number, partitions: readonly TopicPartition[]): Promise<void> => {
    try {
      const broker = await cluster.findBroker({ nodeId: String(leader) });
      const [starts, ends] = await Promise.all([
        listOffsets(broker, partitions, EARLIEST),
        listOffsets(broker, partitions, LATEST),
      ]);
      for (const [key, logStart] of starts) bounds.set(key, { logStart, logEnd: ends.get(key) ?? 0 });
    } catch (error) {
      if (isUnreachable(error) || partitions.length === 1) return leaveOut(partitions, describeError(error));
      // One partition's error fails the whole request. So ask again for each topic alone, and then for each partition.
      const topics = [...Map.groupBy(partitions, ({ topic }) => topic).values()];
      const parts = topics.length > 1 ? topics : partitions.map((partition) => [partition]);
      await Promise.all(parts.map((part) => ask(leader, part)));
    }
  };
  const leaderOf = createLeaderLookup(cluster);
  const byLeader = Map.groupBy(asked, ({ topic, partition }) => leaderOf(topic, partition));
  await Promise.all(
    [...byLeader].map(async ([leader, partitions]) => {
      if (leader === NO_LEADER) leaveOut(partitions, "it has no leader");
      else if (!(await endsWithin(ask(leader, partitions), RESPONSE_TIMEOUT_MS)))
        leaveOut(partitions, "its leader does not answer");
    }),
  );
  return { bounds, leftOut: leftOut.filter(({ topic, partition }) => !bounds.has(partitionKey(topic, partition))) };
}
