/**
 * Decides which partitions the group consumer fetches from one broker, and when. `PartitionFetcher` has one of these
 * for each broker, and handles the responses.
 *
 * Normally one long poll waits at the broker for all unpaused partitions. A partition that resumes or seeks meanwhile
 * is not part of that request, and would have to wait up to a second for its end. So a second, "catch-up" fetch gets
 * such partitions at once. It does not wait for records, and uses the broker's other connection.
 */

import type ConsumerGroup from "kafkajs/src/consumer/consumerGroup";
import { yieldToEventLoop, WakeUp } from "../../../../util/waiting.ts";
import { partitionKey, type PartitionPositions, type ReadPosition } from "../../partition-positions.ts";
import type { ConsumerOptions } from "../../task-log.ts";
import { createLeaderLookup } from "../client/kafkajs-hooks.ts";
import { FetchQuota } from "./fetch-quota.ts";
import type { FetchOptions } from "./fetch-request.ts";
import type { FetchResponse } from "./fetch-response.ts";
import { type RequestedPartition, type FetchPlan, FetchSession, isWanted } from "./fetch-session.ts";

/**
 * After a broker has throttled this client, no catch-up fetch is sent for this long. Throttling would also delay
 * commits and heartbeats, which share the connection of the catch-up fetch.
 */
const THROTTLED_MS = 60_000;
/** Once no partition has resumed for this long, a long poll lasts `CALM_WAIT_MS`. A record still ends it at once. */
const CALM_AFTER_MS = 5_000;
const CALM_WAIT_MS = 1_000;
/**
 * If records arrive after a wait of at least `QUIET_MS`, more are unlikely to follow at once. The next fetch is then
 * delayed by `LINGER_MS`, so that the node first sends its claim for the new tasks to the cell's leader.
 */
const LINGER_MS = 2;
const QUIET_MS = 15;

export interface BrokerFetchParts {
  readonly nodeId: string;
  readonly options: ConsumerOptions;
  readonly positions: PartitionPositions;
  /** Turns read positions into the entries of a request. */
  readonly buildEntries: (reads: ReadPosition[]) => readonly RequestedPartition[];
  /** Sends one request, and delivers its records. */
  readonly exchange: (group: ConsumerGroup, plan: FetchPlan, options: FetchOptions) => Promise<FetchResponse>;
}

export class BrokerFetches {
  readonly quota = new FetchQuota();
  /** When `PartitionFetcher` last requested the log ends of this broker's paused partitions. */
  endsRequestedAtMs = 0;
  readonly #parts: BrokerFetchParts;
  readonly #session: FetchSession;
  readonly #resumed = new WakeUp();
  #resumedAtMs = performance.now();
  #ledPartitions:
    { readonly reads: readonly ReadPosition[]; readonly version: number; readonly metadata: unknown } | undefined;
  /** The long poll that is in flight. */
  #longPoll: { readonly group: ConsumerGroup; readonly asked: FetchPlan["asked"] } | null = null;
  /** The running catch-up fetch. After a failure it stays here, and `fetch` throws its error. */
  #catchingUp: Promise<void> | null = null;
  /** True if a wanted partition may be missing from the long poll. */
  #mayNeedCatchUp = false;

  constructor(parts: BrokerFetchParts) {
    this.#parts = parts;
    this.#session = new FetchSession(parts.buildEntries);
  }

  /** The partitions that this broker leads. Returns the same array until they may have changed. */
  ledPartitions({ cluster }: ConsumerGroup): readonly ReadPosition[] {
    const { positions, nodeId } = this.#parts;
    const { metadata } = cluster.brokerPool;
    if (this.#ledPartitions?.version === positions.version && this.#ledPartitions.metadata === metadata)
      return this.#ledPartitions.reads;
    const leaderOf = createLeaderLookup(cluster);
    const reads = [...positions.all()].filter(({ topic, partition }) => String(leaderOf(topic, partition)) === nodeId);
    this.#ledPartitions = { reads, version: positions.version, metadata };
    return reads;
  }

  /** How long a fetch waits for records. */
  get waitMs(): number {
    const isCalm =
      performance.now() - this.#resumedAtMs >= CALM_AFTER_MS && this.quota.sinceThrottledMs >= THROTTLED_MS;
    return Math.max(this.#parts.options.maxWaitMs, isCalm ? CALM_WAIT_MS : 0);
  }

  /** Sends one long poll. If the broker throttles, or all its partitions are paused, only waits. */
  async fetch(group: ConsumerGroup): Promise<void> {
    const { options, exchange } = this.#parts;
    const { sinceThrottledMs, bytesMax: maxBytes } = this.quota;
    if (sinceThrottledMs < 0) {
      await this.#resumed.wait(Math.min(options.maxWaitMs, -sinceThrottledMs));
      return;
    }
    const nowMs = performance.now();
    const plan = this.#session.next(this.ledPartitions(group), nowMs);
    if (plan.asked.size === 0) {
      await this.#resumed.wait(options.maxWaitMs);
      return;
    }
    const maxWaitMs = this.waitMs;
    this.#longPoll = { group, asked: plan.asked };
    try {
      const response = await exchange(group, plan, { maxWaitMs, maxBytes, session: plan.session });
      this.#session.recordResponse(response);
      this.#longPoll = null;
      const wasQuiet = performance.now() - nowMs >= QUIET_MS;
      if (wasQuiet && response.partitions.length > 0) await Bun.sleep(LINGER_MS);
    } finally {
      this.#longPoll = null;
      if (this.#catchingUp !== null) await this.#catchingUp.finally(() => (this.#catchingUp = null));
    }
  }

  resumed(): void {
    this.#resumedAtMs = performance.now();
    if (this.#longPoll === null) this.#resumed.wake();
    else this.catchUp();
  }

  /** Fetches at once the partitions that the long poll lacks, or has at an outdated position. */
  catchUp(): void {
    this.#mayNeedCatchUp = true;
    if (this.#longPoll === null || this.#catchingUp !== null) return;
    this.#catchingUp = this.#fetchLacking();
    this.#catchingUp.catch(() => undefined);
  }

  async #fetchLacking(): Promise<void> {
    const { options, buildEntries, exchange } = this.#parts;
    await yieldToEventLoop(); // partitions often resume together, and just before the long poll ends anyway
    while (this.#mayNeedCatchUp && this.#longPoll !== null && this.quota.sinceThrottledMs >= THROTTLED_MS) {
      this.#mayNeedCatchUp = false;
      const { group, asked: waiting } = this.#longPoll;
      const nowMs = performance.now();
      const isLacking = (read: ReadPosition): boolean => {
        const earlier = waiting.get(partitionKey(read.topic, read.partition));
        return earlier?.read !== read || earlier.position !== read.position;
      };
      const named = buildEntries(this.ledPartitions(group).filter((read) => isWanted(read, nowMs) && isLacking(read)));
      if (named.length === 0) break;
      const asked = new Map(named.map((each) => [partitionKey(each.topic, each.partition), each]));
      await exchange(group, { named, asked }, { maxWaitMs: 0, maxBytes: options.maxBytesPerPartition });
      this.#mayNeedCatchUp ||= named.some(
        ({ read, position }) => read.position !== position || read.leaderEpochToCheck >= 0,
      );
    }
    this.#catchingUp = null;
  }
}
