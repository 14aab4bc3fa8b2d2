/** The back-off that a task definition asks for: it doubles with each failure, up to a maximum, and has a jitter. */
import type { TopicSettings } from "./settings.ts";

export type BackOff = Pick<TopicSettings, "retryBackoffMs" | "retryBackoffMaxMs" | "retryDelaysMs">;

/** The jitter of a back-off is from half of it up to this factor. */
export const JITTER_MAX = 1.5;
/** A shorter back-off explains no wait of minutes: the task must have failed again and again. */
const LONG_BACKOFF_MS = 30_000;
/** For the attempts themselves, and the moves between them. */
const SLACK_MS = 60_000;

/** The delay of `retry` after this many failures, without its jitter. The last one repeats. */
export function retryDelayMs(delaysMs: readonly number[], failures: number): number {
  return delaysMs[Math.min(failures, delaysMs.length) - 1] ?? 0;
}

export function backoffAfterMs({ retryBackoffMs, retryBackoffMaxMs }: BackOff, failures: number): number {
  return Math.min(retryBackoffMaxMs, retryBackoffMs * 2 ** Math.min(failures - 1, 64));
}

/** The longest wait after a counted failure that `isOwnBackOff` accepts. */
export function longestOwnWaitMs({ retryBackoffMaxMs, retryDelaysMs = [] }: BackOff): number {
  return Math.max(JITTER_MAX * retryBackoffMaxMs, ...retryDelaysMs) + 2 * SLACK_MS;
}

/**
 * Whether the definition's own back-off explains that a retry is due `waitMs` after the task's first uncounted retry, or
 * without any after its last failure. If not, its service has asked for that time, or an outage has set it. Only reports
 * depend on this.
 */
export function isOwnBackOff(backOff: BackOff, attempts: number, uncounted: number | null, waitMs: number): boolean {
  // The second slack is for the jitter of `retry`.
  if (backOff.retryDelaysMs !== undefined && uncounted === null)
    return waitMs <= retryDelayMs(backOff.retryDelaysMs, attempts) + 2 * SLACK_MS;
  const backoffMs = backoffAfterMs(backOff, attempts + (uncounted ?? 0));
  if (uncounted !== null && backoffMs < LONG_BACKOFF_MS) return false;
  return waitMs <= (uncounted || 1) * JITTER_MAX * backoffMs + SLACK_MS;
}
