/**
 * `runWorker`, for both runtimes. It does for the user's program what `node.ts` in the repository's root does for
 * `vouch run`. Node.js loads the node's code later than this file, so that is a parameter, and is not imported here.
 */
import { resolve } from "node:path";
import { loadEnvFiles } from "../../config/env-files.ts";
import type { Tasks } from "../../tasks/definition/define.ts";
import { VouchError } from "../../util/errors.ts";
import { ExitCode } from "../../util/exit-code.ts";
import { shownField } from "../../util/values.ts";
import { exitCodeOf, exitSoon, failureText } from "./ending.ts";
import type { runProgramNode, StartNodeOptions } from "./program-node.ts";
import { takeOverProcess } from "./take-over.ts";

/** A function that imports a task module or returns its definitions, or else the definitions. */
export type WorkerTasks = Tasks | (() => Tasks | Promise<Tasks | { readonly default: unknown }>);

const EXAMPLE = 'runWorker(() => import("./tasks.ts"))';
/** `vouch run` restarts itself to hand its variables to the runtime. A worker cannot, because its program has begun. */
const READ_AT_START = /^(NODE_(EXTRA_CA_CERTS|OPTIONS|USE_ENV_PROXY|USE_SYSTEM_CA)|UV_THREADPOOL_SIZE)$/;

let isWorker = false;

export async function runAsWorker(
  tasks: WorkerTasks,
  options: StartNodeOptions,
  loadRunner: () => Promise<typeof runProgramNode>,
): Promise<void> {
  if (isWorker) return refuseSecondCall();
  isWorker = true;
  takeOverProcess();
  try {
    if (Object(tasks) !== tasks || tasks instanceof URL)
      throw new VouchError("usage", `runWorker: expected a function, as in ${EXAMPLE}, got ${shownField(tasks)}`);
    const warnings = loadEnvironment(tasks);
    const loadTasks = typeof tasks === "function" ? tasks : () => tasks;
    const run = await loadRunner();
    exitSoon(await run(loadTasks, options, warnings));
  } catch (error) {
    process.stderr.write(`${failureText(error)}\n`);
    exitSoon(exitCodeOf(error));
  }
}

/** Reads `.env` into the environment, and returns the warnings. */
function loadEnvironment(tasks: WorkerTasks): string[] {
  const { changed, warnings } = loadEnvFiles(process.argv.slice(2));
  const areImported = typeof tasks !== "function" && !("then" in tasks);
  const forRuntime = changed.filter((name) => READ_AT_START.test(name)).map(startVariableWarning);
  const forModules = areImported && changed.length > 0 ? [lateVariablesWarning(changed)] : [];
  return [...permissionWarnings(), ...warnings, ...forRuntime, ...forModules];
}

/** Two workers would take each other's signals, and the first to end would cut off the other's tasks. Never resolves. */
function refuseSecondCall(): Promise<void> {
  process.stderr.write(
    "runWorker: expected one call in a process, got a second; give the first a list of all definitions\n",
  );
  process.once("exit", () => (process.exitCode = ExitCode.usage));
  process.kill(process.pid, "SIGTERM"); // the first node may be running tasks, so it must drain
  return new Promise(() => {});
}

/** Under `node --permission`, a file that may not be read looks like one that does not exist. */
function permissionWarnings(): string[] {
  if (process.permission?.has("fs.read", resolve(".env")) !== false) return [];
  return ["node --permission does not let this worker look for .env; if it has one, add --allow-fs-read=.env"];
}

function startVariableWarning(name: string): string {
  return `${name} in .env comes too late for this worker, whose runtime has started; to do: set it where you start the process`;
}

function lateVariablesWarning(names: readonly string[]): string {
  return (
    `the tasks were imported before ${names.join(", ")} got ${names.length === 1 ? "its value" : "their values"} from .env, ` +
    `so code at the top level of a module has read something else; to do: pass a function, as in ${EXAMPLE}`
  );
}
