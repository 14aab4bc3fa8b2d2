/** Writes metrics in Prometheus's text format. The node counts them itself, so it needs no registry. */
import type { HistogramCounts } from "../../../core/histogram.ts";
import type { MetricRow } from "./metric-rows.ts";

export const CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

/** Rows with the same name and labels are added up. A name that ends in `_total` is a counter, and any other a gauge. */
export function rowsText(rows: readonly MetricRow[]): string[] {
  return [...Map.groupBy(rows, ({ name }) => name)].map(([name, family]) => {
    const series = Map.groupBy(family, ({ labels }) => labelsText(labels));
    const lines = [...series].map(([labels, equal]) => `${name}${labels} ${sumText(equal)}`);
    return familyText(name, family[0]!.help, name.endsWith("_total") ? "counter" : "gauge", lines);
  });
}

export function histogramText(
  name: string,
  help: string,
  boundsMs: readonly number[],
  series: readonly (HistogramCounts & { readonly topic?: string })[],
): string {
  const lines = series.flatMap(({ topic, counts, sumMs }) => {
    const own = topic === undefined ? {} : { topic };
    let cumulated = 0;
    const buckets = counts.map((count, bucket) => {
      const bound = boundsMs[bucket];
      cumulated += count;
      return `${name}_bucket${labelsText({ ...own, le: bound === undefined ? "+Inf" : String(bound / 1_000) })} ${cumulated}`;
    });
    return [
      ...buckets,
      `${name}_sum${labelsText(own)} ${sumMs / 1_000}`,
      `${name}_count${labelsText(own)} ${cumulated}`,
    ];
  });
  return familyText(name, help, "histogram", lines);
}

function familyText(name: string, help: string, kind: string, lines: readonly string[]): string {
  return [`# HELP ${name} ${help}`, `# TYPE ${name} ${kind}`, ...lines, ""].join("\n");
}

function labelsText(labels: Readonly<Record<string, string | undefined>>): string {
  const escape = (text = ""): string => text.replaceAll(/["\\]/g, "\\$&").replaceAll("\n", "\\n");
  const pairs = Object.entries(labels).map(([label, value]) => `${label}="${escape(value)}"`);
  return pairs.length === 0 ? "" : `{${pairs.join(",")}}`;
}

function sumText(rows: readonly MetricRow[]): string {
  return String(rows.reduce((sum, { value }) => sum + value, 0)).replace("Infinity", "Inf");
}
