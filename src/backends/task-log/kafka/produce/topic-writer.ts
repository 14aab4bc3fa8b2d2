/**
 * An idempotent producer for one topic. `KafkaProducer` and `KafkaDirectTopic` call `send`. Sends run one at a time,
 * in the order of the calls, each on a client that it borrows from a `WritePool`.
 *
 * Vouch commits a task once its journal row or dead letter is written, so a false success would lose it. kafkajs's own
 * producer can report one: it leaves out a partition whose leader moves to a broker that has already responded.
 *
 * Invariants:
 * - `send` resolves only when each partition's leader has acknowledged every batch, with acks = all.
 * - Within a send, a batch is retried with the same partition, producer id and sequence number, so the broker stores
 *   it once.
 * - After a send has failed, the sequence numbers begin anew, with a higher producer epoch or a new producer id.
 *   Suppose that a batch with the numbers 10 to 14 timed out. Whether the broker has stored it is unknown. If it has
 *   not, a next batch from 15 on is out of order. If it has, a next batch from 10 on could be taken for a retry, and
 *   be acknowledged without being stored.
 *
 * So a failed send may have written some of its records, and a caller that repeats it can write duplicates. A batch
 * that is too large is retried with gzip, and then in halves, down to single records.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { PartitionMetadata } from "kafkajs";
import type Broker from "kafkajs/src/broker";
import type Cluster from "kafkajs/src/cluster";
import { createErrorFromCode } from "kafkajs/src/protocol/error";
import { VouchError } from "../../../../util/errors.ts";
import { estimateRecordBytes, split } from "../../split.ts";
import type { OnAcknowledged, OutgoingRecord } from "../../task-log.ts";
import type { KafkaClient } from "../client/client.ts";
import { exchange } from "../client/direct-request.ts";
import {
  isTimedOut,
  isTooLarge,
  isTransient,
  isUnknownTopic,
  lacksReplicas,
  toWriteError,
} from "../client/kafka-errors.ts";
import { ERROR, METADATA_MAX_AGE_MS, NO_LEADER } from "../client/kafkajs-hooks.ts";
import { recordsByPartition } from "./outgoing-records.ts";
import { compressed, type ProduceBatch, produceRequest, type ProducerId } from "./produce-request.ts";
import type { WritePool } from "./write-pool.ts";

const REQUEST_LIMITS = { countMax: 1_000, bytesMax: 512 * 1024 }; // a broker takes 1 MB per batch by default
const NETWORK_EXCEPTION = 13;
const SEQUENCES = 2 ** 31;
/**
 * How long transient errors are retried. By default, Kafka replaces a killed leader after 9 s. The time counts from the
 * first failure, and again from the first time-out, whose wait would otherwise use up nearly all of it.
 */
const RETRY_FOR_MS = 12_000;
/** How long "unknown topic" is retried, because brokers can be this late to learn of a new topic. */
const NEW_TOPIC_MS = 4_000;
const BACKOFF_MIN_MS = 50;
const BACKOFF_MAX_MS = 1_000;
const PRODUCER_EPOCH_MAX = 2 ** 15 - 2;
/** A leader that lacks replicas may be cut off, and not know of its successor. So a new client asks this often. */
const SAME_CLIENT_MS = 10_000;

/** The producer id, its sequence numbers and the cached metadata. All are replaced after a failed send. */
interface Session {
  partitions: PartitionMetadata[];
  leaders: ReadonlyMap<number, number>; // by partition
  refreshAtMs: number;
  readonly nextSequences: Map<number, number>; // by partition
  id: Promise<ProducerId> | null;
}

/** One part of a send, while it is being written. Its records keep their partitions, so that a retry is recognised. */
interface Write {
  /** By partition, in the order of their sequence numbers. Only the first batch of a partition is in flight. */
  readonly unacknowledged: Map<number, readonly ProduceBatch[]>;
  readonly onAcknowledged: OnAcknowledged | undefined;
  isCompressed: boolean;
  end: number; // the offset after the batch that was acknowledged last
}

export class TopicWriter {
  readonly #topic: string;
  readonly #pool: WritePool;
  readonly #retryForMs: number;
  #lastSend: Promise<unknown> = Promise.resolve();
  #session = newSession();
  #isAborted = false;
  #throttledUntilMs = 0;
  #discardedAtMs = -Infinity;

  /** Without `retries`, a send fails at the first transient error. */
  constructor(topic: string, pool: WritePool, { retries }: { readonly retries: boolean } = { retries: true }) {
    this.#retryForMs = retries ? RETRY_FOR_MS : 0;
    this.#topic = topic;
    this.#pool = pool;
  }

  /** Returns the offset after the last record, if all records go to one partition. */
  send(records: readonly OutgoingRecord[], onAcknowledged?: OnAcknowledged): Promise<number> {
    return this.#enqueue(split(records, estimateRecordBytes, REQUEST_LIMITS), onAcknowledged);
  }

  /** Sends nothing, but connects and loads the topic's metadata. */
  async prepare(): Promise<void> {
    await this.#enqueue([[]]);
  }

  /** Makes all sends, running and queued, fail instead of trying again. */
  abort(): void {
    this.#isAborted = true;
  }

  /** Resolves when all sends so far have ended. */
  get sent(): Promise<unknown> {
    return this.#lastSend;
  }

  /** How much longer a broker mutes a connection because of this writer's sends. */
  get throttleMs(): number {
    return Math.max(0, this.#throttledUntilMs - performance.now());
  }

  #enqueue(parts: readonly (readonly OutgoingRecord[])[], onAcknowledged?: OnAcknowledged): Promise<number> {
    const sent = this.#lastSend.then(() => this.#sendNow(parts, onAcknowledged));
    this.#lastSend = sent.catch(() => undefined);
    return sent;
  }

  async #sendNow(parts: readonly (readonly OutgoingRecord[])[], onAcknowledged?: OnAcknowledged): Promise<number> {
    const client = await this.#pool.borrow();
    try {
      const { cluster } = client;
      // The client may last have served another topic, and kafkajs's refresh fails for all topics if one is missing.
      cluster.targetTopics.clear();
      cluster.targetTopics.add(this.#topic);
      let end = -1;
      for (const part of parts) end = await this.#write(cluster, part, onAcknowledged);
      this.#pool.giveBack(client);
      return end;
    } catch (thrown) {
      this.#releaseAfterFailure(client, thrown);
      this.#session = newSession(isTransient(thrown) ? await withNextEpoch(this.#session) : null);
      throw toWriteError(this.#topic, thrown);
    }
  }

  /** A new client gets away from a silent broker and from stale metadata, but it brings no replica back. */
  #releaseAfterFailure(client: KafkaClient, thrown: unknown): void {
    const nowMs = performance.now();
    if (lacksReplicas(thrown) && nowMs - this.#discardedAtMs < SAME_CLIENT_MS) return this.#pool.giveBack(client);
    this.#discardedAtMs = nowMs;
    this.#pool.discard(client);
  }

  async #write(cluster: Cluster, records: readonly OutgoingRecord[], onAcknowledged?: OnAcknowledged): Promise<number> {
    let write: Write | null = null;
    let failedAtMs: number | null = null;
    let timeouts = 0;
    for (let tries = 0; ; tries++) {
      if (this.#isAborted) throw new VouchError("closed", "the producer was closed");
      try {
        const isKnown = cluster.brokerPool.metadata !== null && performance.now() < this.#session.refreshAtMs;
        if (tries > 0 || !isKnown) await this.#refresh(cluster);
        write ??= this.#begin(records, onAcknowledged);
        while (write.unacknowledged.size > 0) await this.#sendToLeaders(cluster, write);
        return write.end;
      } catch (thrown) {
        // A record that was read from a compressed batch can be too large for its destination without compression.
        if (write?.isCompressed === false && isTooLarge(thrown)) {
          write.isCompressed = true;
          continue;
        }
        if ((isTimedOut(thrown) && ++timeouts === 1) || failedAtMs === null) failedAtMs = performance.now();
        if (performance.now() - failedAtMs >= retryForMs(thrown, this.#retryForMs)) throw thrown;
        await sleep(Math.min(BACKOFF_MAX_MS, BACKOFF_MIN_MS * 2 ** tries));
      }
    }
  }

  async #refresh(cluster: Cluster): Promise<void> {
    await cluster.connect();
    await cluster.refreshMetadata();
    const session = this.#session;
    session.partitions = cluster.findTopicPartitionMetadata(this.#topic);
    session.leaders = new Map(session.partitions.map(({ partitionId, leader }) => [partitionId, leader]));
    session.refreshAtMs = performance.now() + METADATA_MAX_AGE_MS;
  }

  /** Assigns partitions and sequence numbers to the records. This happens once, however often they are retried. */
  #begin(all: readonly OutgoingRecord[], onAcknowledged?: OnAcknowledged): Write {
    const { partitions, nextSequences } = this.#session;
    if (partitions.length === 0) throw createErrorFromCode(ERROR.noLeader);
    const unacknowledged = new Map<number, readonly ProduceBatch[]>();
    for (const [partition, records] of recordsByPartition(this.#topic, all, partitions)) {
      const firstSequence = nextSequences.get(partition) ?? 0;
      nextSequences.set(partition, (firstSequence + records.length) % SEQUENCES);
      unacknowledged.set(partition, [{ partition, firstSequence, records, nowMs: Date.now() }]);
    }
    return { unacknowledged, onAcknowledged, isCompressed: false, end: -1 };
  }

  /** Sends the first batch of each partition, and waits for every leader. Throws if a batch fails. */
  async #sendToLeaders(cluster: Cluster, write: Write): Promise<void> {
    const session = this.#session;
    const firsts = [...write.unacknowledged.values()].map((batches) => batches[0]!);
    const byLeader = Map.groupBy(firsts, ({ partition }) => session.leaders.get(partition) ?? NO_LEADER);
    const results = await Promise.allSettled(
      [...byLeader].map(async ([nodeId, batches]) => {
        if (nodeId === NO_LEADER) throw createErrorFromCode(ERROR.noLeader);
        const leader = await cluster.findBroker({ nodeId: String(nodeId) });
        await this.#produce(leader, await getOrInitProducerId(session, leader), batches, write);
      }),
    );
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }

  async #produce(leader: Broker, id: ProducerId, batches: readonly ProduceBatch[], write: Write): Promise<void> {
    const sent = write.isCompressed ? batches.map(compressed) : batches;
    const { byPartition, clientSideThrottleTime } = await exchange(
      leader,
      produceRequest(leader, this.#topic, id, sent),
    );
    this.#throttledUntilMs = Math.max(this.#throttledUntilMs, performance.now() + clientSideThrottleTime);
    let failure = 0;
    for (const batch of batches) {
      const result = byPartition.get(batch.partition);
      const rest = write.unacknowledged.get(batch.partition)!.slice(1);
      if (result?.errorCode === 0) {
        if (rest.length === 0) write.unacknowledged.delete(batch.partition);
        else write.unacknowledged.set(batch.partition, rest);
        write.end = result.baseOffset + batch.records.length;
        write.onAcknowledged?.(batch.records, batch.partition, result.baseOffset);
      } else if (result !== undefined && mustBeHalved(batch, result.errorCode, write)) {
        write.unacknowledged.set(batch.partition, [...splitInHalves(batch), ...rest]);
      } else failure ||= result?.errorCode ?? NETWORK_EXCEPTION;
    }
    if (failure !== 0) throw createErrorFromCode(failure);
  }
}

function newSession(id: ProducerId | null = null): Session {
  return {
    partitions: [],
    leaders: new Map(),
    refreshAtMs: 0,
    nextSequences: new Map(),
    id: id && Promise.resolve(id),
  };
}

/**
 * A producer without transactions may raise its own epoch (KIP-360), which spares the brokers another producer id to
 * remember. If a broker refuses the epoch, that error is not transient, and so the send after it gets a new id.
 */
async function withNextEpoch(session: Session): Promise<ProducerId | null> {
  const id = await session.id?.catch(() => null);
  return id && id.producerEpoch < PRODUCER_EPOCH_MAX ? { ...id, producerEpoch: id.producerEpoch + 1 } : null;
}

/** `max.message.bytes` limits a whole batch, so a topic can refuse records together that it takes one by one. */
function mustBeHalved({ records }: ProduceBatch, errorCode: number, { isCompressed }: Write): boolean {
  return records.length > 1 && isCompressed && isTooLarge(createErrorFromCode(errorCode));
}

function splitInHalves({ partition, nowMs, firstSequence, records }: ProduceBatch): readonly ProduceBatch[] {
  const half = Math.ceil(records.length / 2);
  return [
    { partition, nowMs, firstSequence, records: records.slice(0, half) },
    { partition, nowMs, firstSequence: (firstSequence + half) % SEQUENCES, records: records.slice(half) },
  ];
}

function retryForMs(thrown: unknown, transientMs: number): number {
  if (isUnknownTopic(thrown)) return NEW_TOPIC_MS;
  return isTransient(thrown) ? transientMs : 0;
}

/** Any broker gives out producer ids. */
function getOrInitProducerId(session: Session, broker: Broker): Promise<ProducerId> {
  return (session.id ??= broker.initProducerId({ transactionTimeout: 0 }).then(
    ({ producerId, producerEpoch }) => ({ producerId: BigInt(producerId), producerEpoch }),
    (error: unknown) => {
      session.id = null;
      throw error;
    },
  ));
}
