/** A node whose options and tasks come from the user's program: that of `startNode`, and that of `runWorker`. */
import { loadOptions, variableWarnings } from "../../config/load.ts";
import { type ConfigDraft, namesInCode } from "../../config/node-config.ts";
import type { NodeOptions } from "../../config/node-options.ts";
import { nodeOptions } from "../../config/option-table.ts";
import { draftStartConfig } from "../../config/start-config.ts";
import type { TaskLogger, Tasks } from "../../tasks/definition/define.ts";
import { loadExport } from "../../tasks/loading/load.ts";
import { resolveTasks } from "../../tasks/loading/resolve.ts";
import { ConfigurationError } from "../../util/errors.ts";
import type { ExitCode } from "../../util/exit-code.ts";
import { isInspected } from "../../util/inspector.ts";
import { type Logger, loggerTo, standardLogger } from "../../util/log.ts";
import { shownField } from "../../util/values.ts";
import { NO_NAME } from "../lifecycle/cell-name.ts";
import { startNode } from "../lifecycle/node.ts";
import { preflight } from "../lifecycle/preflight.ts";
import { observeRejections } from "../lifecycle/rejections.ts";
import type { RunningNode } from "../lifecycle/running-node.ts";
import { runNode } from "./run-node.ts";

/** The options of the command line in camel case, for example `kafkaBrokers`, and some that only a program can give. */
export interface StartNodeOptions extends NodeOptions {
  /** An abort stops the node, as `stop()` does. A node that is still starting gives up. */
  readonly signal?: AbortSignal;
  /** Receives the node's log lines, for example `console`. Default: standard error, as JSON or for a terminal. */
  readonly logger?: TaskLogger;
  /**
   * The variables for missing options: `KAFKA_BROKERS`, `VOUCH_CELL` and so on. Default: `process.env` for `runWorker`,
   * and none for `startNode`.
   */
  readonly environment?: Readonly<Record<string, string | undefined>>;
}

const DEBUGGED =
  "the inspector is open, so this node waits at breakpoints, and nothing kills it when a handler hangs. " +
  "Start no second node on its data directory, which could run a paused task again";

export async function startProgramNode(options: StartNodeOptions, tasks: Tasks): Promise<RunningNode> {
  const { draft, warnings } = readOptions("startNode(options, …)", options, {});
  const { config } = draft;
  const sources = [{ name: "startNode(…, tasks)", exported: tasks }];
  const types = await preflight(draft, () => resolveTasks(sources, config), namesInCode);
  const logger = openLogger(options, draft);
  for (const warning of warnings) logger.log("warn", warning);
  const observer = observeRejections();
  const node = await startNode(config, types, { logger, signal: options.signal }).catch((error: unknown) => {
    observer[Symbol.dispose]();
    throw withNamesInCode(error);
  });
  void node.ended.then(() => observer[Symbol.dispose]());
  return node;
}

/** `load` gives a task module or its definitions. `envWarnings` are about the `.env` files. */
export async function runProgramNode(
  load: () => unknown,
  options: StartNodeOptions,
  envWarnings: readonly string[],
): Promise<ExitCode> {
  const { draft, warnings } = readOptions("runWorker(…, options)", options, process.env);
  const { config } = draft;
  const logger = openLogger(options, draft);
  // They come first, because they may explain why the module does not load.
  for (const warning of [...envWarnings, ...warnings]) logger.log("warn", warning);
  const loadTasks = async () =>
    resolveTasks([{ name: "runWorker(tasks)", ...(await loadExport(load, process.cwd())) }], config);
  const tasks = await preflight(draft, loadTasks, namesInCode);
  const isAlone = config.singleNode && config.kafkaBrokers.length === 0 && config.zookeeper === "";
  const pausesAtBreakpoints = isAlone && isInspected();
  if (pausesAtBreakpoints) logger.log("warn", DEBUGGED);
  return runNode(config, tasks, { logger, signal: options.signal, pausesAtBreakpoints }).catch((error: unknown) => {
    throw withNamesInCode(error);
  });
}

function readOptions(
  call: string,
  options: StartNodeOptions,
  defaultEnvironment: NonNullable<StartNodeOptions["environment"]>,
): { readonly draft: ConfigDraft; readonly warnings: readonly string[] } {
  if (Object(options) !== options)
    throw new ConfigurationError([`${call}: expected an object, got ${shownField(options)}`]);
  const { signal: _, logger: __, environment = defaultEnvironment, ...inCode } = options;
  const warnings = variableWarnings({}, environment);
  const warn = (warning: string): void => void warnings.push(warning);
  return { draft: draftStartConfig(loadOptions(nodeOptions, { argv: [], environment, inCode, warn })), warnings };
}

/** A program has no flags. Of the refusals after `preflight`, only that of a cell without a name has some. */
function withNamesInCode(error: unknown): unknown {
  const lacksName = error instanceof ConfigurationError && error.violations[0]?.startsWith(NO_NAME) === true;
  return lacksName ? new ConfigurationError(error.violations.map(namesInCode)) : error;
}

function openLogger({ logger }: StartNodeOptions, { config }: ConfigDraft): Logger {
  return logger === undefined ? standardLogger(config.logLevel) : loggerTo(config.logLevel, writerTo(logger));
}

function writerTo(logger: TaskLogger): Parameters<typeof loggerTo>[1] {
  // Otherwise the `catch` below would hide that every line is lost.
  const missing = (["info", "warn", "error"] as const).find((level) => typeof logger?.[level] !== "function");
  if (missing !== undefined)
    throw new ConfigurationError([`logger.${missing}: expected a function, got ${shownField(logger?.[missing])}`]);
  return (level, message, fields) => {
    try {
      logger[level === "debug" ? "info" : level](message, fields);
    } catch {
      // An error in the application's logger must not affect a task.
    }
  };
}
