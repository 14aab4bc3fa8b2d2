/**
 * Serves the reads of `KafkaDirectTopic`s from one broker; `ReadPool` has one of these for each broker. A broker
 * responds to the requests of a connection in order, so all reads that wait for records share one long poll. A read
 * that begins during that poll cannot join it. Until the next long poll, it is served by short polls, which do not wait
 * at the broker and use the other connection.
 */

import type Broker from "kafkajs/src/broker";
import { VouchError } from "../../../../util/errors.ts";
import { yieldToEventLoop, WakeUp } from "../../../../util/waiting.ts";
import { partitionKey } from "../../partition-positions.ts";
import { exchange, READ_UNCOMMITTED } from "../client/direct-request.ts";
import type { FetchQuota } from "../fetch/fetch-quota.ts";
import { type FetchOptions, fetchRequest, READ_COMMITTED, type WantedPartition } from "../fetch/fetch-request.ts";
import type { FetchedPartition } from "../fetch/fetch-response.ts";

const SHORT_POLL_EVERY_MS = 50;
/** A batch begins with its offset, and with the length of the rest. */
const LENGTH_AT = 8;
const LENGTH_END = 12;

export interface Read extends WantedPartition {
  readonly maxWaitMs: number;
}

interface Waiting extends Read {
  readonly response: PromiseWithResolvers<FetchedPartition>;
  readonly untilMs: number;
  /** When this read is next due for a short poll. Infinity once it is part of a long poll. */
  shortPollAtMs: number;
}

export class BrokerReads {
  readonly #broker: Broker;
  readonly #quota: FetchQuota;
  readonly #timeoutMs: number | undefined;
  /** The oldest first. Only the first batch of a response may exceed the limits, and each read must get that chance. */
  readonly #waiting = new Set<Waiting>();
  readonly #arrived = new WakeUp();
  #hasLongPolls = false;
  #hasShortPolls = false;
  #isLongPollSent = false;

  constructor(broker: Broker, quota: FetchQuota, timeoutMs?: number) {
    this.#timeoutMs = timeoutMs;
    this.#broker = broker;
    this.#quota = quota;
  }

  /** The result comes from a request that was sent after this call, so it is never older than the call. */
  async read(read: Read): Promise<FetchedPartition> {
    if (read.maxWaitMs === 0) return (await this.#fetch([read], 0))[0]!;
    const response = Promise.withResolvers<FetchedPartition>();
    this.#waiting.add({ ...read, response, untilMs: performance.now() + read.maxWaitMs, shortPollAtMs: 0 });
    if (!this.#hasLongPolls) void this.#longPolls();
    else if (this.#isLongPollSent) void this.#shortPolls();
    return response.promise;
  }

  /**
   * As `read`, but the result lists the aborted transactions. Kafka does that only for a read of committed records, and
   * such a read ends at the first open transaction. The tasks behind that one must still be found, or nobody could
   * cancel them. So from there on, this is a plain `read`.
   */
  async readWithAborted(read: Read): Promise<FetchedPartition> {
    const fetched = (await this.#fetch([read], 0, READ_COMMITTED))[0]!;
    const mayFindMore = fetched.highWatermark > read.position || read.maxWaitMs > 0;
    return fetched.errorCode === 0 && !hasBatch(fetched) && mayFindMore ? this.read(read) : fetched;
  }

  async #longPolls(): Promise<void> {
    this.#hasLongPolls = true;
    for (;;) {
      await yieldToEventLoop(); // most readers that have just got a result read again at once, and can join this poll
      if (this.#waiting.size === 0) break;
      const reads = onePerPartition(this.#waiting);
      for (const read of reads) read.shortPollAtMs = Infinity;
      if (reads.length < this.#waiting.size) void this.#shortPolls();
      const untilMs = Math.min(...reads.map((read) => read.untilMs));
      this.#isLongPollSent = true;
      await this.#poll(reads, Math.max(1, Math.ceil(untilMs - performance.now())));
      this.#isLongPollSent = false;
    }
    this.#hasLongPolls = false;
  }

  async #shortPolls(): Promise<void> {
    if (this.#hasShortPolls) return this.#arrived.wake();
    this.#hasShortPolls = true;
    for (;;) {
      const waiting = [...this.#waiting];
      const nowMs = performance.now();
      const atMs = Math.min(...waiting.map((read) => read.shortPollAtMs));
      if (atMs === Infinity) break;
      const reads = onePerPartition(waiting.filter((read) => read.shortPollAtMs <= nowMs));
      // The same moment for all reads, so that they share a request.
      const nextMs = (Math.floor(nowMs / SHORT_POLL_EVERY_MS) + 1) * SHORT_POLL_EVERY_MS;
      for (const read of reads) read.shortPollAtMs = Math.min(nextMs, read.untilMs);
      await (reads.length > 0 ? this.#poll(reads, 0) : this.#arrived.wait(Math.ceil(atMs - nowMs)));
    }
    this.#hasShortPolls = false;
  }

  /** Sends one fetch for these reads. Each is resolved, or stays in `#waiting` for another poll. */
  async #poll(reads: readonly Waiting[], maxWaitMs: number): Promise<void> {
    try {
      const fetchedPartitions = await this.#fetch(reads, maxWaitMs);
      const nowMs = performance.now();
      const hasRecords = fetchedPartitions.some(hasBatch);
      for (const [i, read] of reads.entries()) {
        const fetched = fetchedPartitions[i]!;
        if (fetched.errorCode === 0 && !hasBatch(fetched)) {
          // The partition has records, but other partitions have used up the size of the response.
          const isCrowdedOut = hasRecords && fetched.highWatermark > read.position;
          // An empty read may end after half of its wait. So reads end together, and begin again together. With exact
          // waits they would drift apart, and each would soon need a poll of its own.
          const isEarly = nowMs < read.untilMs - read.maxWaitMs / 2;
          if (isCrowdedOut || (isEarly && fetched.highWatermark === read.position)) continue;
        }
        this.#waiting.delete(read);
        read.response.resolve(fetched);
      }
    } catch (error) {
      for (const read of reads) if (this.#waiting.delete(read)) read.response.reject(error);
    }
  }

  /**
   * Returns the partitions in the order of `reads`. A throttled response has no partitions, so the request is repeated.
   * kafkajs holds it back for as long as the broker has asked.
   */
  async #fetch(
    reads: readonly Read[],
    maxWaitMs: number,
    isolationLevel: FetchOptions["isolationLevel"] = READ_UNCOMMITTED,
  ): Promise<readonly FetchedPartition[]> {
    const wantedBytes = reads.reduce((sum, { bytesMax }) => sum + bytesMax, 0);
    for (;;) {
      const maxBytes = Math.min(this.#quota.bytesMax, wantedBytes);
      const options = { maxWaitMs, maxBytes, delayMs: this.#timeoutMs, isolationLevel };
      const response = await exchange(this.#broker, fetchRequest(reads, options));
      this.#quota.recordResponse(maxBytes, response);
      const byKey = new Map(response.partitions.map((each) => [partitionKey(each.topic, each.partition), each]));
      const fetchedPartitions = reads.flatMap(
        ({ topic, partition }) => byKey.get(partitionKey(topic, partition)) ?? [],
      );
      if (fetchedPartitions.length === reads.length) return fetchedPartitions;
      if (response.clientSideThrottleTime === 0)
        throw new VouchError(
          "unavailable",
          `expected ${reads.length} partitions from the broker, got ${fetchedPartitions.length}`,
        );
    }
  }
}

/** A fetch can name a partition only once. */
function onePerPartition(reads: Iterable<Waiting>): readonly Waiting[] {
  return [...Map.groupBy(reads, ({ topic, partition }) => partitionKey(topic, partition)).values()].map(
    ([first]) => first!,
  );
}

/** True if the response has at least one complete batch for this partition. */
function hasBatch({ records }: FetchedPartition): boolean {
  return records.length >= LENGTH_END && records.length >= LENGTH_END + records.readInt32BE(LENGTH_AT);
}
