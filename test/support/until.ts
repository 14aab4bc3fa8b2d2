import { waitUntil } from "./servers/processes.ts";

/** `waitUntil` for a condition that needs no description: the error quotes its source. */
export function until(
  condition: () => boolean | Promise<boolean>,
  { timeoutMs = 120_000, everyMs = 5 } = {},
): Promise<void> {
  return waitUntil(() => String(condition), condition, timeoutMs, everyMs);
}
