/** How the command and a worker end. */
import { codeOf, ConfigurationError, describeError, listed, TaskModuleError, VouchError } from "../../util/errors.ts";
import { escapeText } from "../../util/escape.ts";
import { ExitCode } from "../../util/exit-code.ts";

/** The codes of a `VouchError` that mean that the user's input is wrong. */
const USAGE_CODES: ReadonlySet<string> = new Set(["configuration", "data-dir", "task-module", "usage"]);
/** For the output that is still queued, and for signal listeners that return no promise. */
const LINGER_MS = 1_000;

export function exitCodeOf(error: unknown): ExitCode {
  return error instanceof VouchError && USAGE_CODES.has(error.code) ? ExitCode.usage : ExitCode.gaveUp;
}

export function failureText(error: unknown): string {
  if (error instanceof ConfigurationError) return listed("configuration", error.violations.map(escapeText));
  // The errors of a task module can quote lines of its code.
  if (error instanceof TaskModuleError) return describeError(error).split("\n").map(escapeText).join("\n");
  // `node --permission` names the flag that is missing, but not the path.
  const path: unknown = codeOf(error) === "ERR_ACCESS_DENIED" && Object(error).resource;
  return escapeText(describeError(error) + (typeof path === "string" && path !== "" ? ` (${path})` : ""));
}

/** A task module may have left timers or connections open. They must not keep the process alive. */
export function exitSoon(code: ExitCode): void {
  process.exitCode = code;
  setTimeout(() => process.exit(), LINGER_MS).unref();
}
