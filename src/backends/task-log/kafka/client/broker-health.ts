/**
 * What the clients of one task log have learned about its brokers: which exist, have failed, reject the credentials or
 * throttle. `kafkajs-connections.ts` records it. It orders the bootstrap list of new clients, and feeds error messages
 * and the node's status. Brokers are identified by `host:port`.
 */
import type { Address } from "../../../../util/address.ts";

/** A client at its quota is throttled on and off. So a quota counts as reached for this long after each throttling. */
const QUOTA_REACHED_MS = 15_000;
/** A rejection of the credentials is forgotten if no new connection has run into it for this long. */
const REFUSED_MS = 30_000;

/** Any request can run into this quota. Those of `QUOTAS` can run into a second one. */
const REQUEST_QUOTA = "request_percentage";
const QUOTAS: Readonly<Record<string, string>> = {
  Fetch: "consumer_byte_rate",
  Produce: "producer_byte_rate",
  CreateTopics: "controller_mutation_rate",
};

export function hostAndPort(address: string): Address {
  const colon = address.lastIndexOf(":");
  return { host: address.slice(0, colon).replace(/^\[(.*)\]$/, "$1"), port: Number(address.slice(colon + 1)) };
}

export class BrokerHealth {
  readonly #configured: readonly string[];
  #setAdvertised: readonly string[] = [];
  readonly #failedAtMs = new Map<string, number>();
  readonly #reachedUntilMs = new Map<string, number>(); // by quota
  /** The brokers that have accepted a login or served a regular request. */
  readonly #acceptedBy = new Set<string>();
  readonly #refusals = new Map<string, { readonly cause: string; readonly atMs: number }>();
  readonly #firstHungUpAtMs = new Map<string, number>(); // since the broker last accepted a connection
  #hasWorked = false;

  constructor(configured: readonly string[]) {
    this.#configured = configured;
  }

  /** Where a new client looks for the cluster, in this order. Brokers that have failed come last. */
  get bootstrapList(): string[] {
    const failedAtMs = (address: string): number => this.#failedAtMs.get(address) ?? 0;
    return [...new Set([...this.#configured, ...this.#setAdvertised])].sort((a, b) => failedAtMs(a) - failedAtMs(b));
  }

  /**
   * Names the quota that throttles, or those that may; "" if none does. A response does not say which it is, so only a
   * request that has no other quota proves anything.
   */
  get quotaReached(): string {
    const nowMs = performance.now();
    const quotas = [...this.#reachedUntilMs].filter(([, untilMs]) => nowMs < untilMs).map(([quota]) => quota);
    if (quotas.includes(REQUEST_QUOTA)) return REQUEST_QUOTA;
    return quotas.length === 0 ? "" : `${quotas.sort().join(", ")} or ${REQUEST_QUOTA}`;
  }

  /** True once a broker has accepted these credentials and this protocol. */
  get hasWorked(): boolean {
    return this.#hasWorked;
  }

  /** Why new connections fail, if a certificate, a password or a token is the reason. */
  get refusals(): readonly string[] {
    const recent = [...this.#refusals].filter(([, { atMs }]) => performance.now() - atMs < REFUSED_MS);
    return recent.map(([address, { cause }]) => `Kafka ${address}: ${cause}`);
  }

  /** True for an address that comes only from the cluster's metadata, and has never accepted a connection. */
  isOnlyAdvertised(address: string): boolean {
    return !this.#configured.includes(address) && !this.#acceptedBy.has(address);
  }

  /** Records the brokers that the latest metadata lists, and forgets those that have left the cluster. */
  setAdvertised(addresses: readonly string[]): void {
    this.#setAdvertised = addresses;
    for (const known of [this.#failedAtMs, this.#acceptedBy, this.#refusals, this.#firstHungUpAtMs])
      for (const address of known.keys())
        if (!addresses.includes(address) && !this.#configured.includes(address)) known.delete(address);
  }

  recordAccepted(address: string): void {
    this.#hasWorked = true;
    this.#acceptedBy.add(address);
    this.#refusals.delete(address);
    this.#firstHungUpAtMs.delete(address);
  }

  /**
   * Records that a broker has closed a connection between the TLS handshake and its first response. Returns true if it
   * had already done so before this connection began, which suggests that it rejects the client certificate. A broker
   * that shuts down also closes connections, but all at once, and then accepts no new one.
   */
  recordHangUp(address: string, beganAtMs: number): boolean {
    const firstAtMs = this.#firstHungUpAtMs.get(address) ?? performance.now();
    this.#firstHungUpAtMs.set(address, firstAtMs);
    return firstAtMs < beganAtMs;
  }

  recordRefusal(address: string, cause: string): void {
    this.#refusals.set(address, { cause, atMs: performance.now() });
  }

  recordFailure(address: string): void {
    this.#failedAtMs.set(address, performance.now());
  }

  recordThrottling(apiName: string, throttleMs: number): void {
    const quota = QUOTAS[apiName] ?? REQUEST_QUOTA;
    const untilMs = performance.now() + throttleMs + QUOTA_REACHED_MS;
    this.#reachedUntilMs.set(quota, Math.max(untilMs, this.#reachedUntilMs.get(quota) ?? 0));
  }
}
