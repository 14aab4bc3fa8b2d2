/** What the clients of one task log learn about its brokers: which exist, which do not answer, and which throttle. */

/** A client that waits for its quota is throttled again and again. So a quota counts as reached for this long. */
const QUOTA_REACHED_MS = 15_000;

const QUOTAS: Readonly<Record<string, string>> = { Fetch: "consumer_byte_rate", Produce: "producer_byte_rate" };

export class BrokerHealth {
  readonly #configured: readonly string[];
  #advertised: readonly string[] = [];
  readonly #failedAtMs = new Map<string, number>();
  readonly #reachedUntilMs = new Map<string, number>(); // by quota

  constructor(configured: readonly string[]) {
    this.#configured = configured;
  }

  /** Where a new client looks for the cluster, in this order. Brokers that have failed come last. */
  get bootstrapList(): string[] {
    const failedAtMs = (address: string): number => this.#failedAtMs.get(address) ?? 0;
    return [...new Set([...this.#configured, ...this.#advertised])].sort((a, b) => failedAtMs(a) - failedAtMs(b));
  }

  get quotasReached(): readonly string[] {
    const nowMs = performance.now();
    return [...this.#reachedUntilMs].filter(([, untilMs]) => nowMs < untilMs).map(([quota]) => quota);
  }

  advertised(addresses: readonly string[]): void {
    // kafkajs cuts the address of a first broker at its first colon, which spoils an IPv6 address.
    this.#advertised = addresses.filter((address) => address.indexOf(":") === address.lastIndexOf(":"));
    for (const address of this.#failedAtMs.keys())
      if (!addresses.includes(address) && !this.#configured.includes(address)) this.#failedAtMs.delete(address);
  }

  failed(address: string): void {
    this.#failedAtMs.set(address, performance.now());
  }

  /** The broker does not say which quota was reached. For fetches and writes, it is nearly always their byte rate. */
  throttled(apiName: string, throttleMs: number): void {
    this.#reachedUntilMs.set(
      QUOTAS[apiName] ?? "request_percentage",
      performance.now() + throttleMs + QUOTA_REACHED_MS,
    );
  }
}
