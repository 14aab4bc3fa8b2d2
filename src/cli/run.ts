/** `vouch run`: loads the options and the task modules, and runs a node until it ends. */
import { restartIfNeeded } from "../config/bun-variables.ts";
import type { NodeConfig } from "../config/option-table.ts";
import type { TaskType } from "../tasks/definition/task-type.ts";
import { resolveTasks } from "../tasks/loading/resolve.ts";
import { standardLogger } from "../util/log.ts";
import { preflight } from "../node/lifecycle/preflight.ts";
import { runNode } from "../node/process/run-node.ts";
import type { CliContext, Command } from "./command.ts";
import { DEMO_MODULE } from "./demo/cell.ts";
import { demoTasks } from "./demo/tasks.ts";
import type { ExitCode } from "../util/exit-code.ts";
import { loadRunConfig, loadTasks, runOptions, TASK_POSITIONALS, type TaskSource } from "./task-source.ts";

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
  return runNode(config, tasks, { logger });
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
