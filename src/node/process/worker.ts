/**
 * `runWorker`, for both runtimes. It does for the user's program what `node.ts` in the repository's root does for
 * `vouch run`. Node.js loads the node's code later than this file, so that is a parameter, and is not imported here.
 */
import { resolve } from "node:path";
import { loadEnvFiles } from "../../config/env-files.ts";
import type { Tasks } from "../../tasks/definition/define.ts";
import { VouchError } from "../../util/errors.ts";
import { shownField } from "../../util/values.ts";
import { exitCodeOf, exitSoon, failureText } from "./ending.ts";
import type { runProgramNode, StartNodeOptions } from "./program-node.ts";
import { takeOverProcess } from "./take-over.ts";

/** A function that imports a task module or returns its definitions, or else the definitions. */
export type WorkerTasks = Tasks | (() => Tasks | Promise<Tasks | { readonly default: unknown }>);

const EXAMPLE = 'runWorker(() => import("./tasks.ts"))';

export async function runAsWorker(
  tasks: WorkerTasks,
  options: StartNodeOptions,
  loadRunner: () => Promise<typeof runProgramNode>,
): Promise<void> {
  takeOverProcess();
  try {
    if (Object(tasks) !== tasks || tasks instanceof URL)
      throw new VouchError("usage", `runWorker: expected a function, as in ${EXAMPLE}, got ${shownField(tasks)}`);
    const { changed, warnings } = loadEnvFiles(process.argv.slice(2));
    const isImported = typeof tasks !== "function" && !("then" in tasks);
    const late = isImported && changed.length > 0 ? [lateVariablesWarning(changed)] : [];
    const run = await loadRunner();
    exitSoon(
      await run(typeof tasks === "function" ? tasks : () => tasks, options, [
        ...permissionWarnings(),
        ...warnings,
        ...late,
      ]),
    );
  } catch (error) {
    process.stderr.write(`${failureText(error)}\n`);
    exitSoon(exitCodeOf(error));
  }
}

/** Under `node --permission`, a file that may not be read looks like one that does not exist. */
function permissionWarnings(): string[] {
  if (process.permission?.has("fs.read", resolve(".env")) !== false) return [];
  return ["node --permission does not let this worker look for .env; if it has one, add --allow-fs-read=.env"];
}

function lateVariablesWarning(names: readonly string[]): string {
  return (
    `the tasks were imported before ${names.join(", ")} got ${names.length === 1 ? "its value" : "their values"} from .env, ` +
    `so code at the top level of a module has read something else; to do: pass a function, as in ${EXAMPLE}`
  );
}
