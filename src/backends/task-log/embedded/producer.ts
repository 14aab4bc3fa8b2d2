/**
 * `TaskProducer` on the embedded task log. Sends run one at a time. A large `send` takes several transactions, so a
 * failed `send` may have stored some records.
 */

import { TopicRefusedError, VouchError } from "../../../util/errors.ts";
import { split } from "../split.ts";
import {
  DEFAULT_PARTITIONS,
  toHeaderList,
  type OnAcknowledged,
  type OutgoingRecord,
  type TaskProducer,
} from "../task-log.ts";
import { encodeHeaders, toBytes } from "./header-codec.ts";
import { limits } from "./limits.ts";
import type { RecordStore, StoredRecord } from "./record-store.ts";

interface ProducerOptions {
  /** Each write survives a power cut. */
  readonly durable?: boolean;
  /** The first send to one of these topics creates it. */
  readonly taskTopics?: readonly string[];
}

export class EmbeddedProducer implements TaskProducer {
  readonly #open: () => Promise<RecordStore>;
  readonly #onAppended: () => void;
  readonly #partitionCounts = new Map<string, number>();
  readonly #durable: boolean;
  readonly #taskTopics: readonly string[];
  #roundRobin = 0;
  #lastSend: Promise<unknown> = Promise.resolve();
  #closed = false;

  constructor(
    open: () => Promise<RecordStore>,
    onAppended: () => void,
    { durable = false, taskTopics = [] }: ProducerOptions = {},
  ) {
    this.#open = open;
    this.#onAppended = onAppended;
    this.#durable = durable;
    this.#taskTopics = taskTopics;
  }

  async send(topic: string, records: readonly OutgoingRecord[], onAcknowledged?: OnAcknowledged): Promise<void> {
    await this.append(topic, records, onAcknowledged);
  }

  partitionOfKey(key: string, partitions: number): number {
    return this.#choosePartition(partitions, toBytes(key));
  }

  async prepare(topic: string): Promise<void> {
    await this.#loadPartitionCount(await this.#open(), topic);
  }

  /** Returns the offset after the last record. */
  async append(topic: string, records: readonly OutgoingRecord[], onAcknowledged?: OnAcknowledged): Promise<number> {
    if (this.#closed) throw new VouchError("closed", "the producer was closed");
    const sent = this.#lastSend.then(() => this.#store(topic, records, onAcknowledged));
    this.#lastSend = Promise.allSettled([sent]);
    return sent;
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#lastSend;
  }

  async #store(topic: string, records: readonly OutgoingRecord[], onAcknowledged?: OnAcknowledged): Promise<number> {
    const store = await this.#open();
    const partitions = await this.#loadPartitionCount(store, topic);
    const stored = records.map((record) => this.#toStored(topic, partitions, record));
    let next = -1;
    let first = 0;
    for (const part of split(stored, sizeOf, limits.transaction)) {
      const offsets: number[] | undefined = onAcknowledged && [];
      next = await store.append(part, this.#durable, offsets);
      this.#onAppended();
      if (onAcknowledged !== undefined)
        for (const [partition, indexes] of Map.groupBy(part.keys(), (index) => part[index]!.partition)) {
          const acknowledged = indexes.map((index) => records[first + index]!);
          onAcknowledged(acknowledged, partition, offsets![indexes[0]!]!);
        }
      first += part.length;
    }
    return next;
  }

  async #loadPartitionCount(store: RecordStore, topic: string): Promise<number> {
    const known = this.#partitionCounts.get(topic);
    if (known !== undefined) return known;
    if (this.#taskTopics.includes(topic)) await store.createTopic(topic, DEFAULT_PARTITIONS);
    const description = await store.describeTopic(topic);
    if (description === null) throw new TopicRefusedError(`topic ${topic} does not exist`);
    this.#partitionCounts.set(topic, description.partitions);
    return description.partitions;
  }

  #toStored(topic: string, partitions: number, record: OutgoingRecord): StoredRecord {
    const key = record.key === undefined || record.key === null ? null : toBytes(record.key);
    const stored = {
      topic,
      partition: record.partition ?? this.#choosePartition(partitions, key, record.preferredPartition),
      key,
      value: record.value === null ? null : toBytes(record.value),
      headers: encodeHeaders(toHeaderList(record.headers)),
      timestampMs: record.timestampMs ?? Date.now(),
    };
    if (!Number.isInteger(stored.partition) || stored.partition < 0 || stored.partition >= partitions) {
      throw new VouchError("task-log", `topic ${topic} has partitions 0 to ${partitions - 1}, got ${stored.partition}`);
    }
    // Limit the headers separately: a dead letter has more headers than its original record, and must still fit.
    const headerBytes = stored.headers?.length ?? 0;
    const bytes = Math.max(headerBytes, sizeOf(stored) - headerBytes);
    if (bytes > limits.recordBytesMax) {
      throw new VouchError(
        "task-log",
        `a record of ${bytes} bytes is larger than the limit of ${limits.recordBytesMax} bytes`,
      );
    }
    return stored;
  }

  #choosePartition(partitions: number, key: Uint8Array | null, preferred = Number.POSITIVE_INFINITY): number {
    if (key !== null) return hashKey(key) % partitions;
    return preferred < partitions ? preferred : this.#roundRobin++ % partitions;
  }
}

function sizeOf(record: StoredRecord): number {
  return (record.key?.length ?? 0) + (record.value?.length ?? 0) + (record.headers?.length ?? 0);
}

/** 32-bit FNV-1a. Kafka's clients would choose other partitions for the same keys. */
function hashKey(key: Uint8Array): number {
  let hash = 0x811c9dc5;
  for (const byte of key) hash = Math.imul(hash ^ byte, 0x01000193);
  return (hash ^ (hash >>> 15)) >>> 0;
}
