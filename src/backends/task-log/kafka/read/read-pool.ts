/**
 * The connections that several `KafkaDirectTopic`s share for reading: two to each broker that leads one of their
 * partitions. Each topic finds its own leaders, and each broker has its own client. So a failure of one topic or broker
 * does not affect the others.
 */

import type Broker from "kafkajs/src/broker";
import type Cluster from "kafkajs/src/cluster";
import { VouchError } from "../../../../util/errors.ts";
import { createClient, type KafkaClient, type KafkaTaskLogOptions, withoutRepeats } from "../client/client.ts";
import { withCode } from "../client/kafka-errors.ts";
import { connectTo } from "../client/kafkajs-hooks.ts";
import { BrokerReads } from "./broker-reads.ts";
import { FetchQuota } from "../fetch/fetch-quota.ts";
import { UnreadableBatch } from "../fetch/record-batches.ts";

const isBrokerError = withCode("KafkaJSProtocolError");

export interface Leader {
  readonly broker: Broker;
  readonly reads: BrokerReads;
}

/** A client with a count of its running calls. A client that was replaced is closed when its last call ends. */
interface CountedClient<T> {
  readonly client: KafkaClient;
  readonly ready: Promise<T>;
  calls: number;
}

export class ReadPool {
  readonly #options: KafkaTaskLogOptions;
  readonly #onWarning: (message: string) => void;
  /** All open clients, including those that were replaced but still have running calls. */
  readonly #clients = new Set<KafkaClient>();
  readonly #leaders = new Map<string, CountedClient<Leader>>(); // by address
  readonly #quotas = new Map<string, FetchQuota>(); // by address
  #bootstrap: CountedClient<Cluster> | null = null;
  #topics = 0;

  constructor(options: KafkaTaskLogOptions) {
    this.#options = options;
    this.#onWarning = withoutRepeats(options.onWarning);
  }

  /** A topic calls this before its first read, and `leave` when it is closed. */
  join(): void {
    this.#topics++;
  }

  /** The last topic closes the connections. */
  leave(): void {
    if (--this.#topics > 0) return;
    for (const client of this.#clients) this.#close(client);
    this.#leaders.clear();
    this.#bootstrap = null;
  }

  /** For metadata requests. The client is closed after its last call, so the next one starts from a working broker. */
  async withCluster<T>(send: (cluster: Cluster) => Promise<T>): Promise<T> {
    const counted = (this.#bootstrap ??= this.#open(async ({ cluster }) => cluster));
    counted.calls++;
    try {
      return await send(await counted.ready);
    } finally {
      if (--counted.calls === 0 && this.#bootstrap === counted) {
        this.#bootstrap = null;
        this.#close(counted.client);
      }
    }
  }

  /** After an error the next call connects again, unless other topics use the connections and these still work. */
  async withBroker<T>(address: string, send: (leader: Leader) => Promise<T>): Promise<T> {
    const counted = this.#leaders.getOrInsertComputed(address, () => this.#openLeader(address));
    let leader: Leader | null = null;
    counted.calls++;
    try {
      leader = await counted.ready;
      return await send(leader);
    } catch (thrown) {
      const isKept =
        this.#topics > 1 && leader !== null && (isBrokerError(thrown) || thrown instanceof UnreadableBatch);
      if (!isKept && this.#leaders.get(address) === counted) this.#leaders.delete(address);
      throw thrown;
    } finally {
      if (--counted.calls === 0 && this.#leaders.get(address) !== counted) this.#close(counted.client);
    }
  }

  #openLeader(address: string): CountedClient<Leader> {
    const quota = this.#quotas.getOrInsertComputed(address, () => new FetchQuota());
    return this.#open(async ({ kafka }) => {
      const broker = await connectTo(kafka, address);
      return { broker, reads: new BrokerReads(broker, quota, this.#options.timeoutMs) };
    });
  }

  #open<T>(connect: (client: KafkaClient) => Promise<T>): CountedClient<T> {
    if (this.#topics === 0) throw new VouchError("closed", "the connections were closed");
    const client = createClient(this.#options, this.#onWarning);
    this.#clients.add(client);
    return { client, ready: connect(client), calls: 0 };
  }

  #close(client: KafkaClient): void {
    this.#clients.delete(client);
    client.closeSockets();
  }
}
