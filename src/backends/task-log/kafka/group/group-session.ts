/**
 * One kafkajs consumer in its group, from connecting until it fails or is closed. `KafkaConsumer` opens a new session
 * after each failure. kafkajs runs the group protocol and the heartbeats. Through `kafkajs-group.ts`, it calls this
 * class's `join` and `fetch` in the place of its own.
 *
 * The problem: kafkajs rebalances without waiting for the application, and delivers records that it fetched under the
 * old assignment. Suppose that this member has finished offsets 100 to 149 of a partition, and a fetch for 150 is in
 * flight when a rebalance moves the partition. The member must commit 150 before it joins, or the new owner reads from
 * 100. It must also drop the response to that fetch, because these records belong to the new owner now.
 *
 * So each join takes these steps (`#joinWithBarriers`):
 * 1. Stop fetching and forget all read positions, which makes the responses in flight void.
 * 2. Wait for `onRevoke`. Its commits still count for the old group generation.
 * 3. Let kafkajs join and sync.
 * 4. Look up the offsets of the new partitions, and wait for `onAssign`, which returns where to read each.
 * 5. Fetch again.
 *
 * Invariants: no record is delivered between steps 1 and 5, or after `suspend`. A commit is sent only in the group
 * generation that its caller names. kafkajs itself never delivers a record or commits an offset.
 */

import type { Consumer } from "kafkajs";
import type Cluster from "kafkajs/src/cluster";
import type ConsumerGroup from "kafkajs/src/consumer/consumerGroup";
import type OffsetManager from "kafkajs/src/consumer/offsetManager";
import { describeError, toError } from "../../../../util/errors.ts";
import { endsWithin, WakeUp } from "../../../../util/waiting.ts";
import { PartitionPositions } from "../../partition-positions.ts";
import {
  type CommitOutcome,
  type ConsumerHandlers,
  type ConsumerOptions,
  type PartitionCommit,
  QUICK_HEARTBEAT_MS,
  REBALANCE_EXPECTED_MS,
} from "../../task-log.ts";
import { anyBroker } from "../admin-requests.ts";
import { requestMetadata } from "../client/metadata-requests.ts";
import { describeAssignment } from "./assignment.ts";
import { CLIENT_RETRY, createClient, type KafkaClient, type KafkaConnection } from "../client/client.ts";
import { commitInGeneration } from "./commit.ts";
import { attachGroupHooks, type GroupHooks } from "./kafkajs-group.ts";
import { isNonRetriable, isTimedOut, isTransient, isUnknownTopic, isUnreachable } from "../client/kafka-errors.ts";
import { endRequest, ERROR, rejoinRequest, withOwnCluster } from "../client/kafkajs-hooks.ts";
import { FetchLoop } from "../fetch/fetch-loop.ts";
import { TopicMetadataMonitor } from "../fetch/topic-metadata-monitor.ts";
import { PartitionFetcher } from "../fetch/partition-fetcher.ts";
import type { FetchSink } from "../fetch/fetch-sink.ts";
import { type Members, removeMembers } from "./remove-members.ts";
import { type Ownership, toOwnership, stickyAssigner } from "./sticky-assigner.ts";
import { LeaderlessPartitionMonitor } from "./leaderless-partition-monitor.ts";
import { subscribeAll, type Subscription } from "./subscription.ts";

const CLOSE_MS = 5_000;
const LEAVE_MS = 2_000;
const METADATA_MAX_AGE_MS = 60_000;
const RETRIES = 6;
const FETCH_FAILURES_MAX = 3;
const FETCH_RETRY_MS = 50;
const BROKER_AWAY_MS = 300;
const MISSING_TOPICS_EVERY_MS = 2_000;

/** A callback of the consumer (`ConsumerHandlers`, not a task's handler) has thrown. This ends the consumer. */
export class HandlerFailure extends Error {}

export class MissingTopics extends Error {
  readonly topics: readonly string[];

  constructor(topics: readonly string[], cause: unknown) {
    super(`${topics.length === 0 ? "a topic" : `topic ${topics.join(", ")}`} does not exist`, { cause });
    this.topics = topics;
  }
}

/** Ends a session without being a failure: the set of topics has changed, so a new session must subscribe. */
export class SubscriptionChanged extends Error {}

export interface SessionHandlers extends Omit<ConsumerHandlers, "onFatal"> {
  onMissing(topics: readonly string[]): void;
}

/** What one session hands to the next, so that this node comes back as the same member with the same partitions. */
export interface PreviousMembership {
  readonly memberId: string | null;
  readonly ownership: Ownership;
}

export class GroupSession implements GroupHooks {
  /** Resolves with the reason once this session cannot go on. The owner must still call `close`. */
  readonly ended: Promise<Error>;
  readonly endWith: (error: Error) => void;
  readonly positions = new PartitionPositions();
  readonly #options: ConsumerOptions;
  /** The members that have this client id; null if another living consumer may have it too. */
  readonly #namesakes: Members | null;
  readonly #handlers: SessionHandlers;
  readonly #client: KafkaClient;
  readonly #consumer: Consumer;
  /** kafkajs shows the cluster of a consumer only to its assigner. */
  readonly #cluster = Promise.withResolvers<Cluster>();
  readonly #fetcher: PartitionFetcher;
  readonly #loops = new Map<string, FetchLoop>(); // by broker
  readonly #metadataMonitor: TopicMetadataMonitor;
  readonly #leaderlessMonitor: LeaderlessPartitionMonitor;
  readonly #stopWakeUp = new WakeUp();
  readonly #previousMemberId: string | null;
  #group: ConsumerGroup | null = null;
  #ownership: Ownership;
  /** kafkajs's object for the last completed join. It has the generation and the member id for commits. */
  #membership: OffsetManager | null = null;
  #joining: Promise<void> | null = null;
  /** The id that the group gave this member at its last join. */
  #joinedAs: string | null;
  #isJoinUnanswered = false;
  #expectsRebalanceUntil = 0;
  /** True while records may be delivered: from the end of a join to the next join or `suspend`. */
  #mayDeliver = false;
  /** True if this member has stopped reading. It stays in its group until `close`, so that its last commit counts. */
  #suspended = false;
  readonly #closing = Promise.withResolvers<void>();
  #isClosing = false;
  #assignments = 0;
  #fetchFailures = 0;
  /** The metadata object with which kafkajs last checked whether the topics have got new partitions. */
  #checkedMetadata: unknown = null;

  constructor(
    connection: KafkaConnection,
    options: ConsumerOptions,
    handlers: SessionHandlers,
    previousMembership: PreviousMembership,
  ) {
    this.#options = options;
    const { replacesPredecessor = false, cellTag = "" } = options;
    this.#namesakes = replacesPredecessor ? { clientId: connection.clientId, cellTag } : null;
    this.#handlers = handlers;
    this.#ownership = previousMembership.ownership;
    this.#previousMemberId = this.#joinedAs = previousMembership.memberId;
    const sink: FetchSink = {
      ...handlers,
      onBatch: (batch) => this.#callHandlerSync(() => handlers.onBatch(batch)),
      onProblem: (...problem) => this.#callHandlerSync(() => handlers.onProblem(...problem)),
    };
    this.#fetcher = new PartitionFetcher(options, this.positions, sink, () => this.#metadataMonitor.invalidate());
    this.#metadataMonitor = new TopicMetadataMonitor(options.topics, this.positions, sink);
    this.#leaderlessMonitor = new LeaderlessPartitionMonitor(this.positions, sink);
    const { promise, resolve } = Promise.withResolvers<Error>();
    this.ended = promise;
    this.endWith = resolve;
    this.#client = createClient(connection, (message) => handlers.onWarning(message));
    this.#consumer = this.#client.kafka.consumer({
      groupId: options.groupId,
      partitionAssigners: [
        stickyAssigner(
          () => ({ ...this.#ownership, twins: options.coPartitionedTopics ?? [] }),
          (cluster) => {
            attachGroupHooks(cluster, this);
            this.#cluster.resolve(cluster);
          },
          options,
        ),
      ],
      sessionTimeout: options.sessionTimeoutMs,
      rebalanceTimeout: options.rebalanceTimeoutMs,
      heartbeatInterval: options.heartbeatIntervalMs,
      maxWaitTimeInMs: options.maxWaitMs,
      maxBytesPerPartition: options.maxBytesPerPartition,
      metadataMaxAge: METADATA_MAX_AGE_MS,
      allowAutoTopicCreation: false,
      retry: { ...CLIENT_RETRY, retries: RETRIES, restartOnFailure: async () => false },
    });
    this.#consumer.on(this.#consumer.events.CRASH, ({ payload }) => this.endWith(payload.error));
  }

  /** How many joins this session has completed. */
  get assignments(): number {
    return this.#assignments;
  }

  /** A session that ends before its first join, as while no broker answers, hands on the id that it was given. */
  get previousMembership(): PreviousMembership {
    const memberId = this.#group === null ? this.#previousMemberId : this.#group.memberId;
    return { memberId, ownership: this.#ownership };
  }

  /** @param allowed the session connects meanwhile, but changes nothing in the group until this has resolved */
  async open(allowed?: Promise<void>): Promise<void> {
    const subscribed = this.#subscribe();
    subscribed.catch(() => undefined); // it is awaited below, because a refusal must be reported first
    await allowed;
    const { missing, cause } = await subscribed;
    if (this.#previousMemberId === null) await this.#removePredecessor();
    if (this.#suspended) return;
    if (missing.length === this.#options.topics.length) throw new MissingTopics(missing, cause);
    this.#handlers.onMissing(missing);
    if (missing.length > 0) void this.#pollForTopics(missing);
    // This promise resolves after the first join. Later failures arrive as a CRASH event.
    this.#consumer
      .run({
        autoCommit: false,
        eachBatchAutoResolve: false,
        eachBatch: async () => this.endWith(new Error("kafkajs delivered a batch itself, past the fetch hook")),
      })
      .catch((error: unknown) => this.endWith(toError(error)));
  }

  async #subscribe(): Promise<Subscription> {
    await this.#consumer.connect();
    return subscribeAll(this.#consumer, await this.#cluster.promise, this.#options.topics);
  }

  /**
   * Without the removal, the join waits until the predecessor's session expires. So while the group's coordinator
   * moves, this session fails, and the next one tries again. A broker that never allows the removal is only slower.
   */
  async #removePredecessor(): Promise<void> {
    if (this.#namesakes === null) return;
    // No join blocks the consumer's connection yet.
    await removeMembers(await this.#cluster.promise, this.#options.groupId, this.#namesakes).catch((error: unknown) => {
      if (isTransient(error)) throw error;
    });
  }

  async #remove(members: Members | null): Promise<void> {
    if (members === null) return;
    await withOwnCluster(this.#client.kafka, (cluster) => removeMembers(cluster, this.#options.groupId, members));
  }

  /** Called by kafkajs for each join. Concurrent calls share one join. */
  join(group: ConsumerGroup, original: () => Promise<void>): Promise<void> {
    this.#joining ??= this.#joinWithBarriers(group, original).finally(() => {
      this.#joining = null;
    });
    return this.#joining;
  }

  /**
   * Called by kafkajs in a loop for each broker, with a heartbeat after each call. It keeps that broker's `FetchLoop`
   * running, and returns in time for the next heartbeat. It throws `rejoinRequest()` to make kafkajs join again.
   */
  async fetch(group: ConsumerGroup, nodeId: string): Promise<void> {
    if (this.#isClosing) throw endRequest();
    if (this.#suspended) {
      await endsWithin(this.#closing.promise, this.#options.maxWaitMs); // kafkajs sends a heartbeat after each fetch
      return;
    }
    if (this.#joining !== null) {
      await Promise.allSettled([this.#joining]);
      return;
    }
    if (!this.#mayDeliver || this.#membership === null) throw rejoinRequest();
    if (this.#leaderlessMonitor.poll(group)) throw rejoinRequest();
    try {
      await group.cluster.refreshMetadataIfNecessary();
      await this.#metadataMonitor.poll(group, nodeId);
      const { metadata } = group.cluster.brokerPool;
      if (metadata !== this.#checkedMetadata) group.checkForStaleAssignment();
      this.#checkedMetadata = metadata;
      await this.#fetcher.poll(group, nodeId);
      const { heartbeatIntervalMs } = this.#options;
      const loop = this.#loops.getOrInsertComputed(nodeId, () => new FetchLoop(() => this.#fetchOnce(group, nodeId)));
      const waitMs = this.expectsRebalance ? QUICK_HEARTBEAT_MS : this.#fetcher.waitMsAt(nodeId);
      if (this.#mayDeliver) await loop.run(Math.min(waitMs, heartbeatIntervalMs / 2), heartbeatIntervalMs);
    } catch (error) {
      this.#loops.get(nodeId)?.halt();
      await this.#recover(group, nodeId, error);
    }
  }

  get expectsRebalance(): boolean {
    return performance.now() < this.#expectsRebalanceUntil;
  }

  /**
   * Sends heartbeats often for a while, because a member learns of a rebalance only from a failed heartbeat. kafkajs
   * sends one when `fetch` returns, so the running calls of `fetch` are ended.
   */
  expectRebalance(): void {
    this.#expectsRebalanceUntil = performance.now() + REBALANCE_EXPECTED_MS;
    for (const loop of this.#loops.values()) loop.endWait();
  }

  async #fetchOnce(group: ConsumerGroup, nodeId: string): Promise<void> {
    if (this.#metadataMonitor.isOverdue) await this.#metadataMonitor.check(group, nodeId);
    await this.#fetcher.fetch(group, nodeId);
    this.#fetchFailures = 0;
  }

  #haltFetches(): void {
    for (const loop of this.#loops.values()) loop.halt();
  }

  /** After a time-out, the group coordinator may have moved. The session ends, because only a new one looks it up. */
  heartbeatFailed(error: unknown): void {
    this.#haltFetches();
    if (isTimedOut(error)) this.endWith(toError(error));
  }

  /**
   * Handles the error of a fetch. kafkajs counts all failures since its start, and leaves the group after too many.
   * Here only failures in a row count.
   */
  async #recover(group: ConsumerGroup, nodeId: string, error: unknown): Promise<void> {
    if (this.#suspended) return;
    if (isUnknownTopic(error)) return this.#failWith(new MissingTopics([], error));
    this.#metadataMonitor.invalidate();
    // An unreachable broker is simply waited for, unless it is the group coordinator: without that one, this member
    // could lose its partitions unnoticed.
    if (isUnreachable(error) && String(group.coordinator.nodeId) !== nodeId) return this.#waitForBroker(group);
    try {
      await group.recoverFromFetch(error);
    } catch (unrecovered) {
      if (isNonRetriable(unrecovered) || this.#fetchFailures >= FETCH_FAILURES_MAX) throw unrecovered;
      await this.#stopWakeUp.wait(FETCH_RETRY_MS * 2 ** this.#fetchFailures++);
    }
  }

  async #waitForBroker({ cluster }: ConsumerGroup): Promise<void> {
    await this.#stopWakeUp.wait(BROKER_AWAY_MS);
    if (this.#suspended) return;
    await Promise.allSettled([cluster.refreshMetadata()]);
  }

  async #joinWithBarriers(group: ConsumerGroup, original: () => Promise<void>): Promise<void> {
    if (this.#group === null) {
      this.#group = group;
      group.memberId = this.#previousMemberId; // with a new id, the group would wait until the old member expires
    }
    this.#mayDeliver = false;
    this.positions.clear();
    this.#haltFetches();
    this.#recordMemberId(group);
    await this.#endIfSuspended();
    await this.#callHandler(() => this.#handlers.onRevoke());
    await this.#endIfSuspended();
    this.#isJoinUnanswered = true;
    await original();
    this.#isJoinUnanswered = false;
    this.#recordMemberId(group);
    await this.#endIfSuspended();

    const membership = group.offsetManager;
    // No heartbeat is sent during this call. So the call must end before the group counts this member as dead.
    const patienceMs = this.#options.sessionTimeoutMs / 3;
    const { assignment, leftOut } = await describeAssignment(group, patienceMs, this.#stopWakeUp);
    await this.#endIfSuspended();
    this.#membership = membership;
    this.#ownership = toOwnership(assignment);
    this.#metadataMonitor.assigned(assignment);
    this.positions.expectAssignment();
    const positions = await this.#callHandler(() => this.#handlers.onAssign(assignment));
    await this.#endIfSuspended();
    this.#callHandlerSync(() => this.positions.replace(assignment, positions));
    this.#leaderlessMonitor.joined(leftOut);
    this.#assignments++;
    this.#checkedMetadata = null;
    this.#mayDeliver = true;
    this.#fetcher.resumed();
  }

  /**
   * Calls `onMembershipLost` if the member id has changed. This runs before and after each join: on UNKNOWN_MEMBER_ID,
   * kafkajs drops its id either before the join, or within the join, where it takes a new one at once.
   */
  #recordMemberId({ memberId }: ConsumerGroup): void {
    const isLost = this.#joinedAs !== null && this.#joinedAs !== memberId;
    this.#joinedAs = memberId;
    if (isLost) this.#callHandlerSync(() => this.#handlers.onMembershipLost?.());
  }

  commit(generation: number, commits: readonly PartitionCommit[]): Promise<CommitOutcome> {
    return commitInGeneration(this.#membership, generation, commits);
  }

  resume(topic: string, partition: number): void {
    this.positions.setPaused(topic, partition, false);
    this.#fetcher.resumed();
  }

  /** Stops reading for good, but stays in the group, so that a last commit is still possible. */
  suspend(): void {
    this.#suspended = true;
    this.#mayDeliver = false;
    this.positions.clear();
    this.#haltFetches();
    this.#fetcher.resumed();
    this.#stopWakeUp.wake();
  }

  async close({ leave }: { leave: boolean }): Promise<void> {
    this.suspend();
    this.#isClosing = true;
    this.#closing.resolve();
    this.#membership = null;
    await endsWithin(this.#consumer.stop(), CLOSE_MS); // `disconnect` would wait for the response to the last fetch
    if (leave && this.#group !== null) await endsWithin(this.#leave(this.#group), LEAVE_MS);
    this.#client.closeSockets();
  }

  /**
   * kafkajs does not leave if it is stopped during its first join, and it keeps a new member's id only when the join is
   * answered. Until then, the client id finds the member. At any other time, a consumer without an id is no member, and
   * the client id could only find the successor that has removed it.
   */
  async #leave({ memberId }: ConsumerGroup): Promise<void> {
    if (memberId !== null && memberId !== "") await this.#remove({ memberId });
    else if (this.#isJoinUnanswered) await this.#remove(this.#namesakes);
  }

  /** Holds a join of a suspended session until `close`, and then ends it with an error that stops kafkajs. */
  async #endIfSuspended(): Promise<void> {
    if (!this.#suspended) return;
    await this.#closing.promise;
    throw endRequest();
  }

  #failWith(error: Error): never {
    this.endWith(error);
    this.suspend();
    throw endRequest();
  }

  async #callHandler<T>(handler: () => Promise<T>): Promise<T> {
    try {
      return await handler();
    } catch (error) {
      return this.#failWith(new HandlerFailure(`a handler failed: ${describeError(error)}`, { cause: error }));
    }
  }

  #callHandlerSync(handler: () => void): void {
    try {
      handler();
    } catch (error) {
      this.#failWith(new HandlerFailure(`a handler failed: ${describeError(error)}`, { cause: error }));
    }
  }

  /** Polls for missing topics, and ends the session when one appears, so that the next session subscribes to it. */
  async #pollForTopics(topics: readonly string[]): Promise<void> {
    for (;;) {
      await this.#stopWakeUp.wait(MISSING_TOPICS_EVERY_MS);
      if (this.#suspended) return;
      try {
        const found = await withOwnCluster(this.#client.kafka, async (cluster) =>
          requestMetadata(await anyBroker(cluster), topics),
        );
        const appeared = found.topicMetadata.flatMap((each) => (each.topicErrorCode === ERROR.none ? each.topic : []));
        if (appeared.length > 0)
          return this.endWith(new SubscriptionChanged(`topic ${appeared.join(", ")} exists now`));
      } catch (error) {
        if (this.#suspended) return;
        this.#handlers.onWarning(`Kafka: looking for topic ${topics.join(", ")} failed: ${describeError(error)}`);
      }
    }
  }
}
