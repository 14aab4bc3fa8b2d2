/** The names that are no longer accepted, each with its refusal, which says what to write instead. */

function replacedByRetry(instead: string): string {
  return `was removed; give the task definition ${instead}. The default is 30 attempts in over two hours`;
}

/** Keys of a task definition. */
export const REMOVED_KEYS: ReadonlyMap<string, string> = new Map([
  ["attemptsMax", replacedByRetry("its attempts, as in retry: { attempts: 5, delaysMs: [1000, 10000] }")],
  ["retryBackoffMs", replacedByRetry("its waits, as in retry: { delaysMs: [200, 400, 800, 1600] }")],
  [
    "retryBackoffMaxMs",
    replacedByRetry("its waits, of which the last repeats, as in retry: { attempts: 30, delaysMs: [1000, 10000] }"),
  ],
  ["outageMaxMs", replacedByRetry("waits that outlast an outage, as in retry: { attempts: 61, delaysMs: [60000] }")],
  [
    "checkRetryMs",
    "was removed; leave it out. A check that throws is asked for as long as the task definition's retry lasts, " +
      "and in an outage for up to a day",
  ],
]);

/** Options of a node. Their flags and variables are refused too. */
export const REMOVED_OPTIONS: ReadonlyMap<string, string> = new Map([
  ...[...REMOVED_KEYS].map(
    ([key, text]) => [key, `${text}. To change it for --post, use a module with httpTasks`] as const,
  ),
  ...["filterCapacity", "filterGenerations"].map(
    (key) =>
      [key, "was removed, and had no effect; leave it out. --remember sets how many task ids a node keeps"] as const,
  ),
]);
