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

/** Backs off from the partition. Only the first of several errors in a row is reported. */
export function recordFetchError(sink: FetchSink, read: ReadPosition, type: string): void {
  if (read.backoffUntilMs === 0) sink.onReadError(read.topic, read.partition, `its broker returns ${type}`);
  read.backoffUntilMs = performance.now() + REFUSED_PAUSE_MS;
}

export function recordFetchSuccess(sink: FetchSink, read: ReadPosition, fetched: FetchedPartition): void {
  const { topic, partition, position } = read;
  if (read.backoffUntilMs > 0) {
    read.backoffUntilMs = 0;
    sink.onReadError(topic, partition, "");
  }
  // Kafka delivers no records behind the beginning of an open transaction.
  const isHeldUp = fetched.lastStable === position && fetched.highWatermark > position;
  if (!isHeldUp && read.blockedSinceMs === 0) return;
  const nowMs = performance.now();
  if (read.blockedSinceMs > 0 && nowMs - read.blockedSinceMs >= TRANSACTION_MS)
    sink.onReadError(topic, partition, isHeldUp ? `a producer's transaction is open since offset ${position}` : "");
  if (!isHeldUp) read.blockedSinceMs = 0;
  else if (read.blockedSinceMs === 0) read.blockedSinceMs = nowMs;
}
