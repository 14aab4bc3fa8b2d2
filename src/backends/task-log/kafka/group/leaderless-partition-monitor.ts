/**
 * Reports assigned partitions that have no leader, or that were left out of the last assignment because their leader
 * did not respond. When a left-out partition can be read again, it makes `GroupSession` rejoin to pick it up.
 */

import type ConsumerGroup from "kafkajs/src/consumer/consumerGroup";
import { describeError } from "../../../../util/errors.ts";
import { requestLogBounds, type LeftOutPartition } from "./assignment.ts";
import type { FetchSink } from "../fetch/fetch-sink.ts";
import { createLeaderLookup, NO_LEADER } from "../client/kafkajs-hooks.ts";
import { partitionKey, type PartitionPositions } from "../../partition-positions.ts";

const EVERY_MS = 1_000;

export class LeaderlessPartitionMonitor {
  readonly #positions: PartitionPositions;
  readonly #sink: Pick<FetchSink, "onReadError">;
  #leftOut: readonly LeftOutPartition[] = [];
  readonly #leaderless = new Set<string>();
  #polledAtMs = Number.NEGATIVE_INFINITY;
  #isPolling = false;
  #mustJoin = false;

  constructor(positions: PartitionPositions, sink: Pick<FetchSink, "onReadError">) {
    this.#positions = positions;
    this.#sink = sink;
  }

  joined(leftOut: readonly LeftOutPartition[]): void {
    this.#leftOut = leftOut;
    this.#leaderless.clear();
    this.#mustJoin = false;
    for (const { topic, partition, why } of leftOut) this.#sink.onReadError(topic, partition, why);
  }

  /** Returns true if a partition that was left out of the last join can be read now. */
  poll(group: ConsumerGroup): boolean {
    const nowMs = performance.now();
    if (this.#isPolling || nowMs - this.#polledAtMs < EVERY_MS) return this.#mustJoin;
    this.#polledAtMs = nowMs;
    this.#pollLeaders(group);
    if (this.#leftOut.length > 0 || this.#leaderless.size > 0) void this.#probeLeaders(group);
    return this.#mustJoin;
  }

  #pollLeaders({ cluster }: ConsumerGroup): void {
    const leaderOf = createLeaderLookup(cluster);
    for (const { topic, partition } of this.#positions.all()) {
      const key = partitionKey(topic, partition);
      const hasLeader = leaderOf(topic, partition) !== NO_LEADER;
      const hadLeader = !this.#leaderless.has(key);
      if (hasLeader === hadLeader) continue;
      if (hasLeader) this.#leaderless.delete(key);
      else this.#leaderless.add(key);
      this.#sink.onReadError(topic, partition, hasLeader ? "" : "it has no leader");
    }
  }

  /** Refreshes the metadata, and tests whether the leaders of the left-out partitions respond now. */
  async #probeLeaders({ cluster }: ConsumerGroup): Promise<void> {
    this.#isPolling = true;
    const asked = this.#leftOut;
    try {
      await cluster.refreshMetadata();
      const { bounds } = await requestLogBounds(cluster, asked);
      if (bounds.size > 0 && asked === this.#leftOut) this.#mustJoin = true;
    } catch (error) {
      for (const { topic, partition } of asked) this.#sink.onReadError(topic, partition, describeError(error));
    }
    this.#isPolling = false;
  }
}
