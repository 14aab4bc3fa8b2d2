/**
 * Patches the prototype of the consumer group of kafkajs 2.2.4, so that it calls the hooks of a `GroupSession`. This
 * replaces the behaviour that could lose tasks or run them twice:
 *
 * - When a member gets a partition back, kafkajs still applies its old seeks and pauses.
 * - kafkajs delivers batches that were fetched under an old assignment.
 * - If a position is out of range, kafkajs commits offset -2 with empty metadata.
 * - kafkajs repeats a failed commit in a newer group generation.
 * - kafkajs goes on sending heartbeats to a group coordinator that is silent.
 */

import type Cluster from "kafkajs/src/cluster";
import ConsumerGroup from "kafkajs/src/consumer/consumerGroup";
import { KafkaJSNonRetriableError } from "kafkajs/src/errors";
import { QUICK_HEARTBEAT_MS } from "../../task-log.ts";

export interface GroupHooks {
  /** While this is true, heartbeats are sent about every `QUICK_HEARTBEAT_MS`. */
  readonly expectsRebalance: boolean;
  join(group: ConsumerGroup, original: () => Promise<void>): Promise<void>;
  fetch(group: ConsumerGroup, nodeId: string): Promise<void>;
  heartbeatFailed(error: unknown): void;
}

const hooksByCluster = new WeakMap<Cluster, GroupHooks>();

/** Other kafkajs consumers in the same process keep kafkajs's own join and fetch. */
export function attachGroupHooks(cluster: Cluster, hooks: GroupHooks): void {
  hooksByCluster.set(cluster, hooks);
}

const originalJoin = ConsumerGroup.prototype.joinAndSync;
ConsumerGroup.prototype.joinAndSync = function (): Promise<void> {
  const hooks = hooksByCluster.get(this.cluster);
  if (hooks === undefined) return originalJoin.call(this);
  return hooks.join(this, () => joinPromptly(this));
};

/**
 * If another member joins between this member's join and its sync, kafkajs pauses for 100 ms before it joins again, and
 * the whole group waits. That is usual when nodes start together, so this joins again at once. A member that was
 * removed keeps the pause: it may just have left, and a new join would leave a dead member in the group.
 */
function joinPromptly(group: ConsumerGroup): Promise<void> {
  const { retrier } = group;
  group.retrier = (attempt) =>
    retrier((bail) =>
      attempt(bail).catch((error: unknown) => (group.memberId ? attempt(bail) : Promise.reject(error))),
    );
  try {
    return originalJoin.call(group);
  } finally {
    group.retrier = retrier;
  }
}

const originalFetch = ConsumerGroup.prototype.fetch;
ConsumerGroup.prototype.fetch = async function (nodeId: string): Promise<readonly never[]> {
  const hooks = hooksByCluster.get(this.cluster);
  if (hooks === undefined) return originalFetch.call(this, nodeId);
  await hooks.fetch(this, nodeId);
  return []; // kafkajs then only sends a heartbeat and fetches again
};

const originalHeartbeat = ConsumerGroup.prototype.heartbeat;
ConsumerGroup.prototype.heartbeat = function (options): Promise<void> {
  const hooks = hooksByCluster.get(this.cluster);
  // The fetches of several brokers end at different moments. They share one heartbeat in each interval.
  const interval = hooks?.expectsRebalance === true ? QUICK_HEARTBEAT_MS / 2 : options.interval;
  return originalHeartbeat.call(this, { interval }).catch((error: unknown) => {
    hooks?.heartbeatFailed(error);
    throw error;
  });
};

const originalOutOfRange = ConsumerGroup.prototype.recoverFromOffsetOutOfRange;
ConsumerGroup.prototype.recoverFromOffsetOutOfRange = async function (error: unknown): Promise<void> {
  if (!hooksByCluster.has(this.cluster)) return originalOutOfRange.call(this, error);
  throw new KafkaJSNonRetriableError("an out-of-range position reached kafkajs's own recovery");
};
