/**
 * Computes the median and the 99th percentile of a topic's waits and runs, for the whole cell. The nodes' samples have
 * the buckets of their histograms, and buckets can be added up, while percentiles cannot.
 */
import { RUN_BOUNDS_MS, WAIT_BOUNDS_MS } from "../../core/histogram.ts";
import type { Percentiles, TimeRange, TopicTimes } from "../api/overview.ts";
import type { NodeHistory } from "./cell-facts.ts";
import { type BucketCounts, KEPT_MS } from "./samples.ts";

interface Sums {
  readonly waits: Float64Array;
  readonly runs: Float64Array;
}

/** Adds up the samples once, and returns a function that gives the times of any topic. */
export function topicTimes(histories: readonly NodeHistory[]): (topic: string) => TopicTimes {
  const byTopic = new Map<string, Sums>();
  let periodMs = 0;
  for (const { uptimeMs, samples } of histories)
    for (const { fromMs, toMs, topics } of samples) {
      if (uptimeMs - toMs >= KEPT_MS) continue;
      periodMs = Math.min(KEPT_MS, Math.max(periodMs, Math.round(uptimeMs - fromMs)));
      for (const { topic, waits, runs } of topics) {
        const sums = byTopic.getOrInsertComputed(topic, emptySums);
        add(sums.waits, waits);
        add(sums.runs, runs);
      }
    }
  return (topic) => {
    const { waits, runs } = byTopic.get(topic) ?? emptySums();
    return {
      periodMs,
      waits: percentiles(waits, WAIT_BOUNDS_MS),
      runs: percentiles(runs, RUN_BOUNDS_MS),
    };
  };
}

function emptySums(): Sums {
  const waits = new Float64Array(WAIT_BOUNDS_MS.length + 1);
  return { waits, runs: new Float64Array(RUN_BOUNDS_MS.length + 1) };
}

function add(sums: Float64Array, counts: BucketCounts): void {
  for (const [bucket, count] of counts) sums[bucket]! += count;
}

function percentiles(counts: Float64Array, boundsMs: readonly number[]): Percentiles | null {
  const count = counts.reduce((sum, each) => sum + each, 0);
  const rangeOf = (share: number): TimeRange => {
    let below = 0;
    const bucket = counts.findIndex((each) => (below += each) >= share * count);
    return { fromMs: boundsMs[bucket - 1] ?? 0, toMs: boundsMs[bucket] ?? null };
  };
  return count === 0 ? null : { count, median: rangeOf(0.5), p99: rangeOf(0.99) };
}
