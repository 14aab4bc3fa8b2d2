/**
 * `TaskProducer` on Kafka, with one `TopicWriter` for each topic. The topics share a pool of connections, but one
 * failing topic does not hold up the others.
 */

import { VouchError } from "../../../util/errors.ts";
import type { OnAcknowledged, OutgoingRecord, TaskProducer, WritePacer } from "../task-log.ts";
import type { KafkaTaskLogOptions } from "./client/client.ts";
import { partitionOfKey } from "./produce/outgoing-records.ts";
import { QuotaPacer } from "./produce/quota-pacer.ts";
import { TopicWriter } from "./produce/topic-writer.ts";
import { WritePool } from "./produce/write-pool.ts";

export class KafkaProducer implements TaskProducer {
  readonly #pool: WritePool;
  readonly #onEnded: () => void;
  readonly #writers = new Map<string, TopicWriter>();
  readonly #pacers: Map<string, QuotaPacer> | undefined;
  #closing: Promise<void> | null = null;

  constructor(options: KafkaTaskLogOptions, onEnded: () => void) {
    this.#pool = new WritePool(options);
    this.#pacers = options.isPaced ? new Map() : undefined;
    this.#onEnded = onEnded;
  }

  async send(topic: string, records: readonly OutgoingRecord[], onAcknowledged?: OnAcknowledged): Promise<void> {
    await this.#getOrCreateWriter(topic).send(records, onAcknowledged);
  }

  pacer(topic: string): WritePacer | undefined {
    const write = async (records: readonly OutgoingRecord[]): Promise<number> => {
      const writer = this.#getOrCreateWriter(topic);
      await writer.send(records);
      return writer.throttleMs;
    };
    return this.#pacers?.getOrInsertComputed(topic, () => new QuotaPacer(write));
  }

  async prepare(topic: string): Promise<void> {
    await this.#getOrCreateWriter(topic).prepare();
  }

  partitionOfKey(key: string, partitions: number): number {
    return partitionOfKey(key, partitions);
  }

  abort(): void {
    for (const writer of this.#writers.values()) writer.abort();
    this.#pool.closeSockets();
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  #getOrCreateWriter(topic: string): TopicWriter {
    if (this.#closing !== null) throw new VouchError("closed", "the producer was closed");
    const writer = this.#writers.get(topic) ?? new TopicWriter(topic, this.#pool);
    this.#writers.set(topic, writer);
    return writer;
  }

  async #close(): Promise<void> {
    await Promise.all([...this.#writers.values()].map((writer) => writer.sent));
    this.#pool.closeSockets();
    this.#onEnded();
  }
}
