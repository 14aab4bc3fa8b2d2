/** Finds the error with which most attempts have failed in the last minute, over all nodes. */
import { escapeText } from "../../util/escape.ts";
import type { CellFacts } from "./cell-facts.ts";
import { recentSamples } from "./samples.ts";

const MINUTE_MS = 60_000;

/** Returns "" if no node has reported an error of these topics. */
export function commonestError(topics: readonly string[], { histories }: CellFacts): string {
  const counts = new Map<string, number>();
  for (const history of histories) {
    for (const { topic, error, share } of history.errors ?? []) {
      if (!topics.includes(topic)) continue;
      const failures = recentSamples(history, topic, MINUTE_MS).reduce((sum, { failed }) => sum + failed, 0);
      if (failures > 0) counts.set(error, (counts.get(error) ?? 0) + share * failures);
    }
  }
  const [commonest] = [...counts].sort(([, a], [, b]) => b - a);
  return escapeText(commonest?.[0] ?? "");
}
