/** The variables of this process, and how it starts its own program again. */
import { envChanges } from "../config/env-files.ts";
import { restartWithVariables } from "../config/bun-variables.ts";
import { standardLogger } from "../support/log.ts";
import { describeError } from "../support/errors.ts";
import { escapeText } from "../support/escape.ts";
import { ExitCode } from "./exit-code.ts";

const LOAD_MODULES = ["run", "dev", "rehearse", "doctor"];

/** The child gets the variables that it is given, and loads no file over them. */
export function ownCommand(): readonly string[] {
  return Bun.isStandaloneExecutable ? [process.execPath] : [process.execPath, "--no-env-file", Bun.main];
}

/** Call this before the rest of the program is loaded. It may restart the process, or end it. */
export function prepareProcess([command = "", ...argv]: readonly string[], mayRestart: boolean): void {
  try {
    const { changes, warnings, lastingWarnings } = envChanges(argv);
    for (const [name, value] of changes) {
      if (value === undefined) delete process.env[name];
      else process.env[name] = value;
    }
    const warn = (texts: readonly string[]): void => {
      if (LOAD_MODULES.includes(command)) warnAtStart(command, texts, (text) => process.stderr.write(text));
    };
    warn(warnings);
    if (mayRestart && command === "run") restartWithVariables(changes.size > 0);
    warn(lastingWarnings);
  } catch (error) {
    process.stderr.write(`${describeError(error).split("\n").map(escapeText).join("\n")}\n`);
    process.exit(ExitCode.usage);
  }
}

/** All lines of a node have the format of its log. */
export function warnAtStart(command: string, warnings: readonly string[], err: (text: string) => void): void {
  for (const warning of warnings) {
    if (command === "run") standardLogger("warn").log("warn", warning);
    else err(`warning: ${escapeText(warning)}\n`);
  }
}
