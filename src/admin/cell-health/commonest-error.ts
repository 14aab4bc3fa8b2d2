/** Finds the errors that the overview quotes: the commonest one of the latest attempts, and that of a check. */
import { escapeText } from "../../util/escape.ts";
import { type CellFacts, type Census, answeredHistories } from "./cell-facts.ts";
import { KEPT_MS, MINUTE_MS, recentSamples } from "./samples.ts";

/** Returns "" if no node has reported an error of the topic. Between two retries, a minute can have no attempt. */
export function commonestError(topic: string, facts: CellFacts): string {
  return commonestWithin(MINUTE_MS, topic, facts) || commonestWithin(KEPT_MS, topic, facts);
}

function commonestWithin(ms: number, topic: string, { histories }: CellFacts): string {
  const counts = new Map<string, number>();
  for (const history of histories) {
    for (const { topic: failing, error, share } of history.errors ?? []) {
      if (failing !== topic) continue;
      const failures = recentSamples(history, topic, ms).reduce((sum, { failed }) => sum + failed, 0);
      if (failures > 0) counts.set(error, (counts.get(error) ?? 0) + share * failures);
    }
  }
  const [commonest] = [...counts].sort(([, a], [, b]) => b - a);
  return escapeText(commonest?.[0] ?? "");
}

/** Returns `The check of … fails with "…"`, or "" if its last call on each node gave an answer. */
export function checkErrorText(topic: string, census: Census): string {
  const errors = answeredHistories(census).flatMap(({ checkErrors = [] }) => checkErrors);
  const found = errors.find((each) => each.topic === topic);
  return found === undefined ? "" : `The check of ${topic} fails with "${escapeText(found.error)}"`;
}
