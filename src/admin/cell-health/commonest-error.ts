/** Finds the errors that the overview quotes: the commonest one of the latest attempts, and that of a check. */
import { escapeText } from "../../util/escape.ts";
import { type CellFacts, type Census, answeredHistories, type NodeHistory } from "./cell-facts.ts";
import { KEPT_MS, MINUTE_MS, recentSamples } from "./samples.ts";

/**
 * Returns "" if no node has reported an error of the topic. Between two retries, a minute can have no attempt. Then it
 * takes the error that is stored with a retry. Ordered tasks wait in memory: for them, the last failures in `withinMs`.
 */
export function commonestError(topic: string, { histories }: CellFacts, withinMs: number = KEPT_MS): string {
  const failuresOf = (history: NodeHistory): number =>
    recentSamples(history, topic, MINUTE_MS).reduce((sum, { failed }) => sum + failed, 0);
  // The difference of the two uptimes is the age of what a node that is gone has last reported.
  const hasFailed = ({ failedTasks = [], uptimeMs, status }: NodeHistory): boolean =>
    failedTasks.some((each) => each.topic === topic && each.agoMs + uptimeMs - status.uptimeMs <= withinMs);
  const isPresent = ({ uptimeMs, status }: NodeHistory): boolean => uptimeMs - status.uptimeMs < MINUTE_MS;
  const commonest = (field: "errors" | "retryErrors", weightOf: (history: NodeHistory) => number | boolean): string => {
    const counts = new Map<string, number>();
    for (const history of histories)
      for (const { topic: failing, error, share } of history[field] ?? []) {
        const count = failing === topic ? share * Number(weightOf(history)) : 0;
        if (count > 0) counts.set(error, (counts.get(error) ?? 0) + count);
      }
    return [...counts].sort(([, a], [, b]) => b - a)[0]?.[0] ?? "";
  };
  return escapeText(
    commonest("errors", failuresOf) || commonest("retryErrors", isPresent) || commonest("errors", hasFailed),
  );
}

/** Returns `The check of … fails with "…"`, or "" if its last call on each node gave an answer. */
export function checkErrorText(topic: string, census: Census): string {
  const errors = answeredHistories(census).flatMap(({ checkErrors = [] }) => checkErrors);
  const found = errors.find((each) => each.topic === topic);
  return found === undefined ? "" : `The check of ${topic} fails with "${escapeText(found.error)}"`;
}
