/**
 * A pool of kafkajs clients for `TopicWriter`s. A broker responds to the requests of a connection in order, and a write
 * can wait seconds for replicas. So each send borrows a client for itself, and a stuck topic blocks no other.
 *
 * A burst of sends queues for a few clients, because a new connection costs more than the wait. Only stuck sends make
 * the pool grow further. If 19 topics are stuck, it has 3 clients, 9 after a second, and 20 after two: then a write to
 * a healthy topic passes.
 */

import { createClient, type KafkaClient, type KafkaTaskLogOptions } from "../client/client.ts";

/** While sends are queued, one more client is opened at this interval, up to the limit. */
const GROW_EVERY_MS = 20;
const CLIENTS_USUAL = 3;
/** A send that has kept its client for this long raises the limit by `CLIENTS_PER_STUCK_SEND`. */
const STUCK_MS = 1_000;
const CLIENTS_PER_STUCK_SEND = 2;
/** A client that nobody has needed for this long is closed, unless it is the last idle one. */
const IDLE_MS = 300_000;
/** The idle time after which the clients beyond `CLIENTS_USUAL` are closed. */
const EXTRA_IDLE_MS = 5_000;

export class WritePool {
  readonly #options: KafkaTaskLogOptions;
  readonly #all = new Set<KafkaClient>();
  /** The longest idle first. */
  readonly #idle: { readonly client: KafkaClient; readonly sinceMs: number }[] = [];
  readonly #borrowedAtMs = new Map<KafkaClient, number>();
  /** The longest waiting first. */
  readonly #waiting: ((client: KafkaClient) => void)[] = [];
  #growing: ReturnType<typeof setTimeout> | undefined;
  #trimming: ReturnType<typeof setTimeout> | undefined;

  constructor(options: KafkaTaskLogOptions) {
    this.#options = options;
  }

  /** Call `giveBack` or `discard` afterwards. */
  borrow(): KafkaClient | Promise<KafkaClient> {
    const idle = this.#idle.pop();
    if (idle !== undefined) return this.#lend(idle.client);
    if (this.#all.size === 0 && this.#waiting.length === 0) return this.#open();
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#growLater();
    });
  }

  giveBack(client: KafkaClient): void {
    const next = this.#waiting.shift();
    if (next !== undefined) return next(this.#lend(client));
    this.#borrowedAtMs.delete(client);
    this.#idle.push({ client, sinceMs: performance.now() });
    this.#trimLater();
  }

  discard(client: KafkaClient): void {
    this.#all.delete(client);
    this.#borrowedAtMs.delete(client);
    client.closeSockets();
  }

  /** Closes all clients, including borrowed ones. */
  closeSockets(): void {
    clearTimeout(this.#trimming);
    this.#idle.length = 0;
    for (const client of this.#all) this.discard(client);
    // The queued sends were aborted. Each gets a new client at once, and fails before that client connects.
    for (const next of this.#waiting.splice(0)) next(this.#open());
  }

  #lend(client: KafkaClient): KafkaClient {
    this.#borrowedAtMs.set(client, performance.now());
    return client;
  }

  #growLater(): void {
    if (this.#waiting.length === 0 || this.#growing !== undefined) return;
    this.#growing = setTimeout(() => {
      this.#growing = undefined;
      if (this.#all.size < this.#clientsMax) this.#waiting.shift()?.(this.#open());
      this.#growLater();
    }, GROW_EVERY_MS);
  }

  get #clientsMax(): number {
    const stuckBeforeMs = performance.now() - STUCK_MS;
    const stuck = [...this.#borrowedAtMs.values()].filter((atMs) => atMs <= stuckBeforeMs);
    return CLIENTS_USUAL + CLIENTS_PER_STUCK_SEND * stuck.length;
  }

  #open(): KafkaClient {
    const client = createClient(this.#options, this.#options.onWarning);
    this.#all.add(client);
    return this.#lend(client);
  }

  #trimLater(): void {
    if (this.#idle.length < 2 || this.#trimming !== undefined) return;
    this.#trimming = setTimeout(() => {
      this.#trimming = undefined;
      this.#trim();
      this.#trimLater();
    }, EXTRA_IDLE_MS).unref();
  }

  #trim(): void {
    while (this.#idle.length > 1) {
      const idleMsMax = this.#idle.length > CLIENTS_USUAL ? EXTRA_IDLE_MS : IDLE_MS;
      if (performance.now() - this.#idle[0]!.sinceMs < idleMsMax) return;
      this.discard(this.#idle.shift()!.client);
    }
  }
}
