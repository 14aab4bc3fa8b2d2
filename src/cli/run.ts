/**
 * `vouch run`: loads the options and the task modules, starts a node, and waits until it ends. It also handles what
 * concerns the whole process: signals, uncaught errors, and a handler that calls `process.exit`.
 */
import { writeSync } from "node:fs";
import { restartIfNeeded } from "../config/bun-variables.ts";
import type { NodeConfig } from "../config/option-table.ts";
import { classOf, codeOf, describeError, formatStack } from "../util/errors.ts";
import type { TaskType } from "../api/task-type.ts";
import { resolveTasks } from "../task-types/resolve.ts";
import { type Logger, standardLogger } from "../util/log.ts";
import { logExitingTask, type RunningNode, startNode } from "../node/node.ts";
import type { CliContext, Command } from "./command.ts";
import { DEMO_MODULE } from "./demo/cell.ts";
import { demoTasks } from "./demo/tasks.ts";
import { ExitCode } from "./exit-code.ts";
import { StopSignals } from "./stop-signals.ts";
import { loadRunConfig, loadTasks, runOptions, TASK_POSITIONALS, type TaskSource } from "./task-source.ts";

export const runCommand: Command = {
  name: "run",
  summary: "runs tasks on this machine, as one node of a cell",
  details: "SIGTERM, SIGINT and SIGHUP let the node finish what it runs. A second signal after 2 s ends it at once.",
  positionals: TASK_POSITIONALS,
  options: runOptions,
  mainOptions: [
    "nodeId",
    "cell",
    "peerListen",
    "cellSecretFile",
    "insecure",
    "httpListen",
    "advertiseHost",
    "dataDir",
    "kafkaBrokers",
    "kafkaGroupId",
    "coordinator",
    "zookeeper",
    "concurrency",
    "attemptsMax",
    "handlerTimeoutMs",
    "singleNode",
    "drainTimeoutMs",
    "topic",
    "post",
    "check",
    "onUnknown",
  ],
  run,
};

async function run(context: CliContext): Promise<ExitCode> {
  const { argv, environment } = context;
  const warn = (warning: string): void => standardLogger("warn").log("warn", warning);
  const { config, source } = loadRunConfig({ argv, environment, warn });
  // Bun reads its limit of concurrent HTTP requests only at its start, so raising it restarts the process.
  restartIfNeeded(config.concurrency + config.checkConcurrency);
  const logger = standardLogger(config.logLevel);
  const tasks = await loadTasksOrDemo(source, config, environment);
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
  const { clean, reason, error } = await node.ended;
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

/**
 * Watches for ends of the process that are no orderly stop of the node. After `process.exit(0)` in a handler, a
 * supervisor such as systemd would not restart the node. This class logs such an end, and makes the exit code nonzero.
 */
class UnexpectedExit implements Disposable {
  node: RunningNode | null = null;
  readonly #logger: Logger;
  /**
   * While `node.ts` in the repository's root awaits this command, Bun by itself would print an uncaught error and go
   * on. But the core's state may be half changed, so the process must end.
   */
  readonly #onException = (thrown: unknown): void => {
    // The error came from a handler or a check, and the node has dealt with it.
    if (this.node?.blame(thrown) === true) return;
    this.#logger.error(`an error was thrown that nobody caught: ${describeError(thrown)}`, {
      stack: formatStack(thrown),
    });
    if (!isAbortByTimeout(thrown)) process.exit(ExitCode.gaveUp);
  };
  /**
   * Only logs the error. It usually comes from a promise that a handler did not await, so all other tasks can go on.
   */
  readonly #onRejection = (thrown: unknown): void => {
    this.#logger.error(
      `a promise was rejected and nobody awaited it: ${describeError(thrown)}; to do: await every promise in the handler that makes it`,
      { stack: formatStack(thrown) },
    );
  };
  readonly #onExit = (code: number): void => {
    const busyWith = this.node?.busyWith() ?? "";
    const ran = busyWith === "" ? "" : ` while ${busyWith} ran`;
    const ends =
      busyWith === ""
        ? ""
        : " What ran ends unknown: another node asks its check, and after --unknown-max such ends it is parked.";
    const why = "process.exit() was called, or something was thrown that nobody caught";
    const cure = "if a task cannot be done, throw in its handler, also when a callback or a timer fails";
    try {
      logExitingTask();
      writeSync(2, `vouch: this process ends${ran}, and nobody stopped the node: ${why}.${ends} To do: ${cure}\n`);
    } catch {
      // standard error is closed
    }
    if (code === ExitCode.done) process.exitCode = ExitCode.gaveUp;
  };

  constructor(logger: Logger) {
    this.#logger = logger;
    process.on("exit", this.#onExit);
    process.on("uncaughtException", this.#onException);
    process.on("unhandledRejection", this.#onRejection);
  }

  [Symbol.dispose](): void {
    process.off("exit", this.#onExit);
    process.off("uncaughtException", this.#onException);
    process.off("unhandledRejection", this.#onRejection);
  }
}

/**
 * True for the error that a child process or a stream emits when a handler's own `AbortSignal.timeout` fires. Bun runs
 * that timer without an async context, so no task can be blamed. But no code of the node was interrupted either.
 */
function isAbortByTimeout(thrown: unknown): boolean {
  return codeOf(thrown) === "ABORT_ERR" && classOf((thrown as Error).cause) === "TimeoutError";
}
