/** Sets up this process's environment variables at its start, and gives the command that runs this program again. */
import { existsSync } from "node:fs";
import { loadEnvFiles, WITHOUT_ENV_FILES } from "../config/env-files.ts";
import { restartWithoutInspector, restartWithVariables } from "../config/bun-variables.ts";
import { standardLogger } from "../util/log.ts";
import { describeError } from "../util/errors.ts";
import { escapeText } from "../util/escape.ts";
import { ExitCode } from "../util/exit-code.ts";
import { builtInModules } from "./built-in.ts";

const ENV_FILE_IS_IGNORED = "an executable does not load .env; to do: add --env-file .env, or --env-file /dev/null";

/** The commands that import the user's task modules. Only they warn about `.env` files. */
export const LOAD_MODULES: readonly string[] = ["run", "dev", "rehearse", "doctor", "build"];

/**
 * The command line that starts this program as a child. The child keeps the variables it is given: it loads no `.env`.
 * The executable cannot take `bunFlags`.
 */
export function ownCommand(bunFlags: readonly string[] = []): readonly string[] {
  return Bun.isStandaloneExecutable ? [process.execPath] : [process.execPath, WITHOUT_ENV_FILES, ...bunFlags, Bun.main];
}

/**
 * Applies the `.env` files to `process.env`. For `run` and `dev`, it may restart the process, because Bun reads some
 * variables only at its start. After an error it exits. `node.ts` in the repository's root calls it before it imports
 * the rest of the program.
 */
export function prepareProcess([command = "", ...argv]: readonly string[], mayRestart: boolean): void {
  try {
    const { changed, warnings } = loadEnvFiles(argv);
    const err = (text: string): void => void process.stderr.write(text);
    if (LOAD_MODULES.includes(command)) warnAtStart(command, warnings, err);
    if (mayRestart && command === "run") restartWithVariables(changed.length > 0);
    if (mayRestart && command === "dev") restartWithoutInspector();
    if (LOAD_MODULES.includes(command) && ignoresEnvFile(argv)) warnAtStart(command, [ENV_FILE_IS_IGNORED], err);
  } catch (error) {
    process.stderr.write(`${describeError(error).split("\n").map(escapeText).join("\n")}\n`);
    process.exit(ExitCode.usage);
  }
}

/** `vouch run` would have loaded the file, and a build takes its place. */
function ignoresEnvFile(argv: readonly string[]): boolean {
  const isNamedOrChild = argv.some((each) => each.startsWith("--env-file") || each.startsWith("vouch:"));
  return builtInModules() !== null && !isNamedOrChild && existsSync(".env");
}

/** Prints warnings. For `vouch run` they go through the logger, so that all output of a node has one format. */
export function warnAtStart(command: string, warnings: readonly string[], err: (text: string) => void): void {
  for (const warning of warnings) {
    if (command === "run") standardLogger("warn").log("warn", warning);
    else err(`warning: ${escapeText(warning)}\n`);
  }
}
