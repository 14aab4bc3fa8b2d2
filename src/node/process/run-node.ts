/**
 * Runs a node in a process that belongs to it, for `vouch run` and `runWorker`. It handles what concerns the whole
 * process: signals, uncaught errors, and a handler that calls `process.exit`.
 */
import type { NodeConfig } from "../../config/option-table.ts";
import type { TaskType } from "../../tasks/definition/task-type.ts";
import { ExitCode } from "../../util/exit-code.ts";
import type { Logger } from "../../util/log.ts";
import { runtimeOptions, startWithApps } from "../lifecycle/node.ts";
import { hasDrained } from "../lifecycle/running-node.ts";
import { withPausingClock } from "./pausing-clock.ts";
import { StopSignals } from "./stop-signals.ts";
import { UnexpectedExit } from "./unexpected-exit.ts";
import { stopSignalWarning } from "./waiting-shell.ts";

export interface RunOptions {
  readonly logger: Logger;
  /** Stops the node, as a signal to the process does. */
  readonly signal?: AbortSignal | undefined;
  /** Only for a node whose tasks no other node can get. */
  readonly pausesAtBreakpoints?: boolean;
}

/** Resolves when the node has ended. Rejects if it cannot start, or if an error has stopped it. */
export function runNode(config: NodeConfig, tasks: readonly TaskType[], options: RunOptions): Promise<ExitCode> {
  const { logger, pausesAtBreakpoints = false } = options;
  const signalWarning = stopSignalWarning(process.env);
  if (signalWarning !== null) logger.log("warn", signalWarning);
  return runStoppable(logger, stopMsMax(config, tasks), async (stopping, exit) => {
    const signal = options.signal === undefined ? stopping : AbortSignal.any([stopping, options.signal]);
    const usual = runtimeOptions(config, tasks, { logger, signal });
    const node = await startWithApps(pausesAtBreakpoints ? withPausingClock(usual) : usual).catch((error: unknown) => {
      // The signal came before the node had joined the cell, so there is nothing to drain.
      if (signal.aborted) return null;
      throw error;
    });
    if (node === null) return ExitCode.done;
    exit.node = node;
    const end = await node.ended;
    if (end.error !== null) throw end.error;
    const clean = hasDrained(end);
    logger.log(clean ? "info" : "error", clean ? "drained" : `stopped, not drained: ${end.reason}`, {
      node: config.nodeId,
    });
    return clean ? ExitCode.done : ExitCode.gaveUp;
  });
}

/**
 * Runs `work`, which starts a node and waits for its end. A signal to the process aborts `stopping`. `vouch dev` uses
 * this too. `stopMsMax` is not enforced: it only appears in the log line that announces the drain.
 */
export async function runStoppable(
  logger: Logger,
  stopMsMax: number,
  work: (stopping: AbortSignal, exit: UnexpectedExit) => Promise<ExitCode>,
): Promise<ExitCode> {
  const stopping = new AbortController();
  const exit = new UnexpectedExit(logger);
  const signals = new StopSignals({
    logger,
    stopMsMax,
    stop: () => stopping.abort(),
    beforeExit: () => exit.allowExit(),
  });
  let code: ExitCode = ExitCode.gaveUp;
  try {
    code = await work(stopping.signal, exit);
  } finally {
    exit.allowExit();
    await signals.runDeferredListeners(code);
    // After a signal, both stay until the process ends, because the modules' listeners may still be at work. One sends
    // the signal again. Another closes a pool that `close` has closed already, and leaves the rejection behind.
    if (!stopping.signal.aborted) for (const each of [exit, signals]) each[Symbol.dispose]();
  }
  return code;
}

/**
 * The longest that a stop can take. First the handlers end or are aborted. Then the drain may take `drainTimeoutMs`,
 * and the application's `close` as long again.
 */
function stopMsMax({ drainTimeoutMs }: NodeConfig, tasks: readonly TaskType[]): number {
  const closeMs = tasks.some(({ app }) => app?.definition.close !== undefined) ? drainTimeoutMs : 0;
  return Math.max(...tasks.map((task) => task.handlerTimeoutMs + task.abortGraceMs)) + drainTimeoutMs + closeMs;
}
