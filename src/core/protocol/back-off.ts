/** The waits after a failure: the delays of a definition's `retry`, and the back-off of what Vouch repeats by itself. */
import type { TopicSettings } from "./settings.ts";

export type RetryDelays = Pick<TopicSettings, "retryDelaysMs">;

export const BACKOFF_MIN_MS = 200;
export const BACKOFF_MAX_MS = 10_000;
/** The jitter of a back-off is from half of it up to this factor. */
export const JITTER_MAX = 1.5;
/** A minute for the jitter of a delay, and one for the attempts themselves and the moves between them. */
const SLACK_MS = 120_000;

/** The delay of `retry` after this many failures, without its jitter. The last one repeats. */
export function retryDelayMs(delaysMs: readonly number[], failures: number): number {
  return delaysMs[Math.min(failures, delaysMs.length) - 1] ?? 0;
}

/** The sum of the delays between a task's first attempt and its last, without jitter. */
export function retriesLastMs({
  retryDelaysMs,
  attemptsMax,
}: Pick<TopicSettings, "retryDelaysMs" | "attemptsMax">): number {
  let sum = 0;
  for (let failures = 1; failures < attemptsMax; failures++) sum += retryDelayMs(retryDelaysMs, failures);
  return sum;
}

/** The wait before an uncounted retry, without its jitter. It doubles with each failure. */
export function backoffAfterMs(failures: number): number {
  return Math.min(BACKOFF_MAX_MS, BACKOFF_MIN_MS * 2 ** Math.min(failures - 1, 64));
}

/** The longest wait that `isOwnDelay` accepts, or that a back-off can have. */
export function longestOwnWaitMs({ retryDelaysMs }: RetryDelays): number {
  return Math.max(JITTER_MAX * BACKOFF_MAX_MS, ...retryDelaysMs) + SLACK_MS;
}

/**
 * Whether the definition's own delay explains that a retry is due `waitMs` after the task's last failure. If not, its
 * service has asked for that time. Only reports depend on this.
 */
export function isOwnDelay({ retryDelaysMs }: RetryDelays, attempts: number, waitMs: number): boolean {
  return waitMs <= retryDelayMs(retryDelaysMs, attempts) + SLACK_MS;
}
