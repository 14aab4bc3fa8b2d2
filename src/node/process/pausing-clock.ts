/**
 * The clock of a lone node under a debugger. It stands still while the event loop does, so a breakpoint uses up
 * neither the node's lease nor a handler's time limit. No limit is raised: a handler that waits too long still times
 * out, and the node after a crash waits no longer than usual.
 *
 * A process is not told of its pauses. So a timer reads the clock often, and a long gap between two readings counts as
 * one tick. Readings at 0, 20, 90,000 and 90,020 ms give the times 0, 20, 40 and 60. The first reading after a pause
 * already leaves it out, which matters because the handler goes on, and may test its signal, before any timer fires.
 *
 * This would break R12 in a cell whose other nodes take over. So it is only for `vouch dev`, and for a worker
 * with `singleNode` on the embedded log.
 */
import type { TaskType } from "../../tasks/definition/task-type.ts";
import { openEmbeddedCoordinator } from "../../backends/coordinator/embedded/embedded-coordinator.ts";
import type { RuntimeOptions } from "../lifecycle/options.ts";

const TICK_MS = 20;
const PAUSE_MS_MIN = 200;

export function withPausingClock(options: RuntimeOptions): RuntimeOptions {
  const { dataDir, cell, sessionMs } = options;
  const { openKernelTimer: _, ...self } = options.self;
  const now = installPausingClock();
  return {
    ...options,
    self,
    // By the other clocks, the node would take a pause for a sleep of the machine, and count it.
    clocks: { monotonicMs: now, wallMs: now, uptimeMs: now },
    coordinator: openEmbeddedCoordinator({ directory: dataDir, cell, sessionMs, survivesPauses: true }),
    tasks: options.tasks.map((type) => ({
      ...type,
      execute: debugged(type.execute),
      check: type.check && debugged(type.check),
    })),
    watchdog: { kills: false },
  };
}

function debugged(call: TaskType["execute"]): TaskType["execute"] {
  return (task, context) => call(task, Object.assign(context, { isDebugged: true }));
}

/** Replaces `performance.now`, because other deadlines go by it too, such as that of a `context.send` under way. */
function installPausingClock(): () => number {
  const realMs = performance.now.bind(performance);
  let readAtMs = realMs();
  let pausedMs = 0;
  const now = (): number => {
    const gapMs = realMs() - readAtMs;
    readAtMs += gapMs;
    if (gapMs >= PAUSE_MS_MIN) pausedMs += gapMs - TICK_MS;
    return readAtMs - pausedMs;
  };
  setInterval(now, TICK_MS).unref();
  performance.now = now;
  return now;
}
