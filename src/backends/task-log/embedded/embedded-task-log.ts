/**
 * The task log without a server: SQLite files in a data directory, for the processes of one machine. Every acknowledged
 * record and commit survives `kill -9` of all processes.
 *
 * Limits:
 * - After a power cut, the newest records can be missing, but none from before the last write to a journal. If a node
 *   had already read a missing record, its partition stops.
 * - The directory must not be on a network file system.
 * - Records are never deleted.
 */

import { mkdir } from "node:fs/promises";
import { join } from "node:path";

import { toError, VouchError } from "../../../util/errors.ts";
import type { ConsumerOptions, DirectTopic, TaskAdmin, TaskConsumer, TaskLog, TaskProducer } from "../task-log.ts";
import { BootClock } from "../../../util/boot-clock.ts";
import { embeddedAdmin } from "./admin.ts";
import { EmbeddedConsumer, type Stores } from "./consumer.ts";
import { GroupStore } from "./group-store.ts";
import { EmbeddedDirectTopic } from "./direct-topic.ts";
import { EmbeddedProducer } from "./producer.ts";
import { RecordStore } from "./record-store.ts";

export interface EmbeddedTaskLogOptions {
  readonly directory: string;
  /** The first send to one of these topics creates it. Until then, `vouch produce` can choose its partition count. */
  readonly taskTopics?: readonly string[] | undefined;
}

export function openEmbeddedTaskLog(options: EmbeddedTaskLogOptions): TaskLog {
  return new EmbeddedTaskLog(options);
}

class EmbeddedTaskLog implements TaskLog {
  readonly isEmbedded = true;
  readonly #directory: string;
  readonly #taskTopics: readonly string[];
  readonly #consumers = new Set<EmbeddedConsumer>();
  readonly #producers = new Set<EmbeddedProducer>();
  readonly #journals = new Set<EmbeddedDirectTopic>();
  #stores: Promise<Stores> | null = null;
  #closed = false;

  constructor({ directory, taskTopics = [] }: EmbeddedTaskLogOptions) {
    this.#taskTopics = taskTopics;
    this.#directory = directory;
  }

  consumer(options: ConsumerOptions): TaskConsumer {
    this.#assertOpen();
    const consumer: EmbeddedConsumer = new EmbeddedConsumer(
      () => this.#open(),
      options,
      () => this.#consumers.delete(consumer),
    );
    this.#consumers.add(consumer);
    return consumer;
  }

  producer(): TaskProducer {
    this.#assertOpen();
    const producer = new EmbeddedProducer(this.#openRecords, this.#wakeReaders, { taskTopics: this.#taskTopics });
    this.#producers.add(producer);
    return producer;
  }

  admin(): TaskAdmin {
    this.#assertOpen();
    return embeddedAdmin(this.#openRecords, this.#wakeReaders);
  }

  journal(topic: string): DirectTopic {
    this.#assertOpen();
    const producer = new EmbeddedProducer(this.#openRecords, this.#wakeReaders, { durable: true });
    const onEnded = (): unknown => this.#journals.delete(journal);
    const journal: EmbeddedDirectTopic = new EmbeddedDirectTopic(topic, this.#openRecords, producer, onEnded);
    this.#journals.add(journal);
    return journal;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#consumers].map((consumer) => consumer.stop()));
    await Promise.all([...this.#producers, ...this.#journals].map((writer) => writer.close()));
    this.#closed = true;
    const opening = this.#stores;
    this.#stores = null;
    if (opening === null) return;
    const [opened] = await Promise.allSettled([opening]);
    if (opened.status === "rejected") return;
    opened.value.records.close();
    opened.value.groups.close();
  }

  #open(): Promise<Stores> {
    if (this.#closed) return Promise.reject(new VouchError("closed", "the task log was closed"));
    this.#stores ??= openStores(this.#directory).catch((error: unknown) => {
      this.#stores = null;
      throw error;
    });
    return this.#stores;
  }

  readonly #openRecords = async (): Promise<RecordStore> => (await this.#open()).records;

  readonly #wakeReaders = (): void => {
    for (const reader of [...this.#consumers, ...this.#journals]) reader.wake();
  };

  #assertOpen(): void {
    if (this.#closed) throw new VouchError("closed", "the task log was closed");
  }
}

/**
 * When the machine started, in seconds; 0 if unknown. It rises with each reboot, and records can be lost only across
 * one. So it serves as the log epoch, the counterpart of Kafka's leader epoch.
 */
function machineStartedAtS(clock: BootClock): number {
  return clock.id === "" ? 0 : Math.max(0, Math.round((Date.now() - clock.nowMs()) / 1_000));
}

async function openStores(directory: string): Promise<Stores> {
  try {
    await mkdir(directory, { recursive: true });
  } catch (thrown) {
    throw new VouchError("data-dir", `${directory} cannot be created: ${toError(thrown).message}`, { cause: thrown });
  }
  const clock = new BootClock();
  const records = await RecordStore.open(join(directory, "task-log.sqlite"), machineStartedAtS(clock));
  try {
    return { records, groups: await GroupStore.open(join(directory, "task-log-groups.sqlite"), clock) };
  } catch (error) {
    records.close();
    throw error;
  }
}
