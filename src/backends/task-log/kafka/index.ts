/**
 * The `TaskLog` on a Kafka cluster (Kafka 2.3 and later), through kafkajs. It creates consumers, producers, admins and
 * readers of single topics, and closes those that are still open when it is closed.
 */

import { ConfigurationError, VouchError } from "../../../util/errors.ts";
import {
  type ConsumerOptions,
  type DirectTopic,
  type TaskAdmin,
  type TaskConsumer,
  type TaskLog,
  type TaskProducer,
  TASKS_POOL,
} from "../task-log.ts";
import { KafkaAdmin } from "./admin.ts";
import { BrokerHealth } from "./client/broker-health.ts";
import type { KafkaTaskLogOptions } from "./client/client.ts";
import { KafkaConsumer } from "./consumer.ts";
import { ReadPool } from "./read/read-pool.ts";
import { KafkaDirectTopic } from "./direct-topic.ts";
import { KafkaProducer } from "./producer.ts";

export function openKafkaTaskLog(options: KafkaTaskLogOptions): TaskLog {
  const violations = options.brokers
    .filter((broker) => !/^(\[[\dA-Fa-f:.]+\]|[^:\s]+):\d{1,5}$/.test(broker))
    .map((broker) => `Kafka brokers: expected host:port, got ${JSON.stringify(broker)}`);
  if (violations.length > 0) throw new ConfigurationError(violations);
  return new KafkaTaskLog(options);
}

class KafkaTaskLog implements TaskLog {
  readonly #options: KafkaTaskLogOptions;
  readonly #health: BrokerHealth;
  readonly #consumers = new Set<TaskConsumer>();
  readonly #others = new Set<TaskProducer | TaskAdmin | DirectTopic>();
  readonly #pools = new Map<string, ReadPool>();
  readonly #hiddenTopics = new Set<string>();
  #closed = false;

  constructor(options: KafkaTaskLogOptions) {
    this.#health = options.health ?? new BrokerHealth(options.brokers);
    this.#options = { ...options, health: this.#health };
  }

  get slowdowns(): readonly string[] {
    const quota = this.#health.quotaReached;
    if (quota === "") return [];
    return [`Kafka makes this node wait: client ${this.#options.clientId} has reached its quota (${quota})`];
  }

  get loginErrors(): readonly string[] {
    const tokenError = this.#options.login?.tokens?.lastError ?? null;
    return tokenError === null ? this.#health.refusals : [tokenError];
  }

  consumer(options: ConsumerOptions): TaskConsumer {
    return this.#track(this.#consumers, (onEnded) => new KafkaConsumer(this.#options, options, onEnded));
  }

  producer(): TaskProducer {
    return this.#track(this.#others, (onEnded) => new KafkaProducer(this.#options, onEnded));
  }

  admin(): TaskAdmin {
    return this.#track(this.#others, (onEnded) => new KafkaAdmin(this.#options, this.#hiddenTopics, onEnded));
  }

  journal(topic: string, pool?: string, timeoutMs?: number): DirectTopic {
    const options = { ...this.#options, timeoutMs, skipsAborted: pool === TASKS_POOL };
    const newPool = (): ReadPool => new ReadPool(options);
    const reads = pool === undefined ? newPool() : this.#pools.getOrInsertComputed(pool, newPool);
    return this.#track(this.#others, (onEnded) => new KafkaDirectTopic(topic, options, reads, onEnded));
  }

  async close(): Promise<void> {
    this.#closed = true;
    await Promise.all([...this.#consumers].map((consumer) => consumer.stop()));
    await Promise.all([...this.#others].map((other) => other.close()));
    this.#options.login?.tokens?.close?.();
  }

  /** Keeps a new client in `open` until it ends. */
  #track<Kind, Client extends Kind>(open: Set<Kind>, create: (onEnded: () => void) => Client): Client {
    if (this.#closed) throw new VouchError("closed", "the task log was closed");
    const client = create(() => open.delete(client));
    open.add(client);
    return client;
  }
}
