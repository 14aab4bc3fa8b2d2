/** An OffsetCommit request, versions 2 to 5 (Kafka's protocol guide, "OffsetCommit API"). */

import type Broker from "kafkajs/src/broker";
import type OffsetManager from "kafkajs/src/consumer/offsetManager";
import type { PartitionCommit } from "../../task-log.ts";
import { type DirectRequest, readByPartition, type Throttled } from "../client/direct-request.ts";

const COMMIT_KEY = 8;
const VERSION = { withThrottleTime: 3, clientThrottles: 4, withoutRetention: 5 };
const BROKERS_RETENTION = -1;
/** The value of `retention_time_ms` that leaves the retention of the offsets to the broker's setting. */
const ENTRY_BYTES = 20;

export interface CommitResponse extends Throttled {
  /** The error of the first partition that has one; otherwise 0. */
  readonly errorCode: number;
}

export function commitRequest(
  { versions }: Pick<Broker, "versions">,
  { groupId, generationId, memberId }: Pick<OffsetManager, "groupId" | "generationId" | "memberId">,
  commits: readonly PartitionCommit[],
): DirectRequest<CommitResponse> {
  const apiVersion = Math.min(VERSION.withoutRetention, versions?.[COMMIT_KEY]?.maxVersion ?? Infinity);
  const headBytes = ENTRY_BYTES + groupId.length + memberId.length;
  return {
    apiName: "OffsetCommit",
    apiKey: COMMIT_KEY,
    apiVersion,
    expectedBytes: commits.reduce(
      (sum, each) => sum + ENTRY_BYTES + each.topic.length + each.metadata.length,
      headBytes,
    ),
    write(writer) {
      writer.string(groupId).int32(generationId).string(memberId);
      if (apiVersion < VERSION.withoutRetention) writer.int64(BROKERS_RETENTION);
      const topics = Map.groupBy(commits, ({ topic }) => topic);
      writer.int32(topics.size);
      for (const [topic, own] of topics) {
        writer.string(topic).int32(own.length);
        for (const { partition, position, metadata } of own) writer.int32(partition).int64(position).string(metadata);
      }
    },
    read(payload) {
      let errorCode = 0;
      readByPartition(payload, apiVersion >= VERSION.withThrottleTime ? 4 : 0, 6, (at) => {
        const code = payload.readInt16BE(at + 4);
        errorCode ||= code;
      });
      return { errorCode, clientSideThrottleTime: apiVersion >= VERSION.clientThrottles ? payload.readInt32BE(0) : 0 };
    },
  };
}
