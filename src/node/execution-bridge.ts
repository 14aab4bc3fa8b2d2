import type { CoreEvent } from "../core/protocol/events.ts";
import type { TaskType } from "../api/define.ts";
import { Runner, type RunnerOptions } from "../execution/runner.ts";
import type { WorkGuard } from "../execution/watchdog/watchdog.ts";

interface ExecutionOptions extends Required<Omit<RunnerOptions, `on${string}`>> {
  readonly guard: WorkGuard;
  readonly post: (event: CoreEvent) => void;
}

export function createRunner({ post, ...options }: ExecutionOptions): Runner {
  return new Runner({
    ...options,
    onHang: (partitionId, offset) => post({ type: "handler-hangs", partitionId, offset }),
    onOverdueCheck: (partitionId, change) => post({ type: "overdue-checks", partitionId, change }),
    onResults: post,
    onCheckResult: (partitionId, offset, grantNumber, answer, epoch) =>
      post({ type: "check-result", partitionId, offset, epoch, grantNumber, answer }),
    onSetAside: (partitionId, offset, acknowledged) =>
      post({ type: "set-aside-result", partitionId, offset, acknowledged }),
  });
}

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
