/**
 * Writes histograms in Prometheus's text format. The node already counts them in buckets, and prom-client would need
 * one call for each value.
 */
import type { HistogramCounts } from "../../../core/histogram.ts";

/** Labels are not escaped, because the name of a topic has no character that would need it. */
export function histogramText(
  name: string,
  help: string,
  boundsMs: readonly number[],
  series: readonly (HistogramCounts & { readonly topic?: string })[],
): string {
  const lines = [`# HELP ${name} ${help}`, `# TYPE ${name} histogram`];
  for (const { topic, counts, sumMs } of series) {
    const own = topic === undefined ? [] : [`topic="${topic}"`];
    let cumulated = 0;
    counts.forEach((count, bucket) => {
      cumulated += count;
      const bound = boundsMs[bucket];
      const labels = [...own, `le="${bound === undefined ? "+Inf" : bound / 1_000}"`];
      lines.push(`${name}_bucket{${labels.join(",")}} ${cumulated}`);
    });
    const labels = own.length === 0 ? "" : `{${own[0]}}`;
    lines.push(`${name}_sum${labels} ${sumMs / 1_000}`, `${name}_count${labels} ${cumulated}`);
  }
  return `${lines.join("\n")}\n`;
}
