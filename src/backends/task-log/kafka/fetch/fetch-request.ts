/**
 * A Fetch request, version 10 (Kafka's protocol guide, "Fetch API"). All readers send this one request.
 *
 * Do not raise the version: 10 is the last one that only a partition's leader serves. From 11 on, a follower serves it
 * too (KIP-392), unless the request names an outdated leader epoch. After an election, a reader would then stay with
 * the former leader, and would wait without an error once that broker falls behind.
 */

import { createErrorFromCode } from "kafkajs/src/protocol/error";
import type { TopicPartition } from "../../task-log.ts";
import { type DirectRequest, READ_UNCOMMITTED } from "../client/direct-request.ts";
import { decodeFetchResponse, type FetchResponse } from "./fetch-response.ts";

export const READ_COMMITTED = 1;

const NONE = -1;
const REQUEST_BYTES = 33;
/** The size of one partition's entry, without the topic's name. */
const PARTITION_BYTES = 34;
const NETWORK_DELAY_MS = 5_000;
/** FETCH_SESSION_ID_NOT_FOUND, INVALID_FETCH_SESSION_EPOCH and FETCH_SESSION_TOPIC_ID_ERROR. */
const SESSION_ERRORS: readonly number[] = [70, 71, 106];
const NO_SESSION: SessionStep = { id: 0, epoch: NONE, forgotten: [] };

/** The fields of a request that continue a fetch session. Epoch 0 closes the session `id`, and asks for a new one. */
export interface SessionStep {
  readonly id: number;
  readonly epoch: number;
  /** The partitions to remove from the session. */
  readonly forgotten: readonly TopicPartition[];
}

export interface FetchOptions {
  readonly maxWaitMs: number;
  readonly maxBytes: number;
  /** How long the response may take beyond `maxWaitMs`. */
  readonly delayMs?: number | undefined;
  readonly isolationLevel?: typeof READ_COMMITTED | typeof READ_UNCOMMITTED;
  readonly session?: SessionStep | undefined;
}

export interface WantedPartition extends TopicPartition {
  readonly position: number;
  readonly bytesMax: number;
}

/** Each partition has a topic entry of its own, so the broker serves them in the given order. */
export function fetchRequest(
  wanted: readonly WantedPartition[],
  {
    maxWaitMs,
    maxBytes,
    delayMs = NETWORK_DELAY_MS,
    isolationLevel = READ_COMMITTED,
    session = NO_SESSION,
  }: FetchOptions,
): DirectRequest<FetchResponse> {
  return {
    apiName: "Fetch",
    apiKey: 1,
    apiVersion: 10,
    waitsForRecords: maxWaitMs > 0,
    timeoutMs: maxWaitMs + delayMs,
    expectedBytes: wanted.reduce((sum, { topic }) => sum + PARTITION_BYTES + topic.length, REQUEST_BYTES),
    write(writer) {
      // replica_id, max_wait_ms, min_bytes, max_bytes, isolation_level
      writer.int32(NONE).int32(maxWaitMs).int32(1).int32(maxBytes).int8(isolationLevel);
      writer.int32(session.id).int32(session.epoch).int32(wanted.length);
      for (const { topic, partition, position, bytesMax } of wanted) {
        writer.string(topic).int32(1).int32(partition).int32(NONE); // in any leader epoch
        writer.int64(position).int64(NONE).int32(bytesMax); // only a follower sends log_start_offset
      }
      writer.int32(session.forgotten.length);
      for (const { topic, partition } of session.forgotten) writer.string(topic).int32(1).int32(partition);
    },
    read(payload) {
      const response = decodeFetchResponse(payload);
      // A lost fetch session is no error: the response has no partitions, and `FetchSession` starts a new session.
      if (response.errorCode === 0 || (session.id !== 0 && SESSION_ERRORS.includes(response.errorCode)))
        return response;
      throw createErrorFromCode(response.errorCode);
    },
  };
}
