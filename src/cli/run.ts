/**
 * `vouch run`: loads the options and the task modules, starts a node, and waits until it ends. It also handles what
 * concerns the whole process: signals, uncaught errors, and a handler that calls `process.exit`.
 */
import { restartIfNeeded } from "../config/bun-variables.ts";
import type { NodeConfig } from "../config/option-table.ts";
import type { TaskType } from "../tasks/definition/task-type.ts";
import { resolveTasks } from "../tasks/loading/resolve.ts";
import { type Logger, standardLogger } from "../util/log.ts";
import { startNode } from "../node/lifecycle/node.ts";
import { hasDrained } from "../node/lifecycle/running-node.ts";
import { preflight } from "../node/lifecycle/preflight.ts";
import type { CliContext, Command } from "./command.ts";
import { DEMO_MODULE } from "./demo/cell.ts";
import { demoTasks } from "./demo/tasks.ts";
import { ExitCode } from "../util/exit-code.ts";
import { StopSignals } from "./stop-signals.ts";
import { loadRunConfig, loadTasks, runOptions, TASK_POSITIONALS, type TaskSource } from "./task-source.ts";
import { UnexpectedExit } from "./unexpected-exit.ts";
import { stopSignalWarning } from "./waiting-shell.ts";

export const runCommand: Command = {
  name: "run",
  summary: "runs tasks on this machine, as one node of a cell",
  details: "SIGTERM, SIGINT and SIGHUP let the node finish what it runs. A second signal after 2 s ends it at once.",
  positionals: TASK_POSITIONALS,
  options: runOptions,
  mainOptions: [
    "kafkaBrokers",
    "kafkaGroupId",
    "coordinator",
    "zookeeper",
    "dataDir",
    "singleNode",
    "peerListen",
    "cellSecretFile",
    "httpListen",
    "concurrency",
  ],
  run,
};

async function run(context: CliContext): Promise<ExitCode> {
  const { argv, environment } = context;
  const warn = (warning: string): void => standardLogger("warn").log("warn", warning);
  const { config, violations, source } = loadRunConfig({ argv, environment, warn });
  // Bun reads its limit of concurrent HTTP requests only at its start, so raising it restarts the process.
  if (violations.length === 0) restartIfNeeded(config.concurrency + config.checkConcurrency);
  const logger = standardLogger(config.logLevel);
  const tasks = await preflight({ config, violations }, () => loadTasksOrDemo(source, config, environment));
  const signalWarning = stopSignalWarning(environment);
  if (signalWarning !== null) logger.log("warn", signalWarning);
  return runStoppable(logger, stopMsMax(config, tasks), (signal, exit) =>
    runNode(config, tasks, { logger, signal }, exit),
  );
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
  using signals = new StopSignals({
    logger,
    stopMsMax,
    stop: () => stopping.abort(),
    beforeExit: () => exit[Symbol.dispose](),
  });
  let code: ExitCode = ExitCode.gaveUp;
  try {
    code = await work(stopping.signal, exit);
  } finally {
    exit[Symbol.dispose]();
    await signals.runDeferredListeners(code);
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

async function runNode(
  config: NodeConfig,
  tasks: readonly TaskType[],
  use: { readonly logger: Logger; readonly signal: AbortSignal },
  exit: UnexpectedExit,
): Promise<ExitCode> {
  const node = await startNode(config, tasks, use).catch((error: unknown) => {
    // The signal came before the node had joined the cell, so there is nothing to drain.
    if (use.signal.aborted) return null;
    throw error;
  });
  if (node === null) return ExitCode.done;
  exit.node = node;
  const end = await node.ended;
  const { reason, error } = end;
  const clean = hasDrained(end);
  if (error !== null) throw error;
  use.logger.log(clean ? "info" : "error", clean ? "drained" : `stopped, not drained: ${reason}`, {
    node: config.nodeId,
  });
  return clean ? ExitCode.done : ExitCode.gaveUp;
}

/** The demo's tasks have a special name, because the compiled executable has no file for them. */
async function loadTasksOrDemo(
  source: TaskSource,
  config: NodeConfig,
  environment: CliContext["environment"],
): Promise<readonly TaskType[]> {
  if (source.modules.length !== 1 || source.modules[0] !== DEMO_MODULE) return loadTasks(source, config);
  return resolveTasks([{ name: DEMO_MODULE, exported: demoTasks(environment) }], config);
}
