import type { TaskType } from "../api/define.ts";

const WATCHDOG_LATE_MS = 100;
const CLOCK_DRIFT = 0.01;

/**
 * How long aborted handlers may run before the watchdog kills the process. The kill must come before another node may
 * run their tasks (R12).
 */
export function killDelayMs(
  tasks: readonly TaskType[],
  times: { readonly leaseMs: number; readonly isolationGraceMs: number; readonly quarantineMarginMs: number },
): number {
  const grace = Math.max(0, ...tasks.map((task) => task.abortGraceMs));
  const guarded = times.leaseMs + times.isolationGraceMs;
  return Math.max(0, Math.min(grace, times.quarantineMarginMs - guarded * CLOCK_DRIFT - WATCHDOG_LATE_MS));
}
