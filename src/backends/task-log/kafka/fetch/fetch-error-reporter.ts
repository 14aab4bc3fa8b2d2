/**
 * Reports when a partition cannot be read for the moment, and when it can be read again (with the text ""). There are
 * two such cases: the broker returns an error for it, or an open transaction blocks it. Used by `PartitionFetcher`.
 */
import type { FetchedPartition } from "./fetch-response.ts";
import type { FetchSink } from "./fetch-sink.ts";
import type { ReadPosition } from "../../partition-positions.ts";

const REFUSED_PAUSE_MS = 1_000;
/** An open transaction is reported once it has blocked a partition for this long. */
const TRANSACTION_MS = 10_000;

export class FetchErrorReporter {
  readonly #sink: Pick<FetchSink, "onReadError">;

  constructor(sink: Pick<FetchSink, "onReadError">) {
    this.#sink = sink;
  }

  /** Backs off from the partition. Only the first of several errors in a row is reported. */
  recordError(read: ReadPosition, type: string): void {
    if (read.backoffUntilMs === 0) this.#report(read, `its broker returns ${type}`);
    read.backoffUntilMs = performance.now() + REFUSED_PAUSE_MS;
  }

  recordSuccess(read: ReadPosition, fetched: FetchedPartition): void {
    if (read.backoffUntilMs > 0) {
      read.backoffUntilMs = 0;
      this.#report(read, "");
    }
    this.#lookForTransaction(read, fetched);
  }

  /** Kafka delivers no records behind the beginning of an open transaction. */
  #lookForTransaction(read: ReadPosition, { lastStable, highWatermark }: FetchedPartition): void {
    const isHeldUp = lastStable === read.position && highWatermark > lastStable;
    if (!isHeldUp && read.blockedSinceMs === 0) return;
    const nowMs = performance.now();
    const isLong = read.blockedSinceMs > 0 && nowMs - read.blockedSinceMs >= TRANSACTION_MS;
    if (isLong) this.#report(read, isHeldUp ? `a producer's transaction is open since offset ${read.position}` : "");
    if (!isHeldUp) read.blockedSinceMs = 0;
    else if (read.blockedSinceMs === 0) read.blockedSinceMs = nowMs;
  }

  #report({ topic, partition }: ReadPosition, what: string): void {
    this.#sink.onReadError(topic, partition, what);
  }
}
