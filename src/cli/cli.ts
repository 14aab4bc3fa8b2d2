/**
 * The command line: finds the command, shows help, and turns errors into exit codes. `node.ts` in the repository's root
 * calls `runCli`. To add a command, put it into `COMMAND_GROUPS`; the help and the reference page are made from it.
 */
import packageJson from "../../package.json" with { type: "json" };
import { beforeDashes, suggestClosest } from "../config/flags.ts";
import { variableWarnings } from "../config/load.ts";
import { ConfigurationError, describeError, listed, TaskModuleError, VouchError } from "../util/errors.ts";
import { TERMINAL_COLUMNS, wrap } from "../text/layout.ts";
import { escapeText } from "../util/escape.ts";
import type { CliContext, Command } from "./command.ts";
import { demoCommand } from "./demo.ts";
import { devCommand } from "./dev/dev.ts";
import { withDevFolder } from "./dev-folder.ts";
import { doctorCommand } from "./doctor/doctor.ts";
import { ExitCode } from "./exit-code.ts";
import { actionCommands } from "./operate/actions.ts";
import { failedCommand } from "./operate/failed.ts";
import { healthCommand } from "./operate/health.ts";
import { optionHelp } from "./help.ts";
import { historyCommand } from "./operate/history.ts";
import { listCommand } from "./operate/list.ts";
import { moveCellCommand } from "./move/command.ts";
import { warnAtStart } from "./own-process.ts";
import { produceCommand } from "./produce/produce.ts";
import { rehearseCommand } from "./rehearse/rehearse.ts";
import { runCommand } from "./run.ts";
import { statusCommand } from "./operate/status.ts";
import { taskCommand } from "./operate/task.ts";

/** By their headings in the help, in the order in which a new user needs them. */
const COMMAND_GROUPS: Readonly<Record<string, readonly Command[]>> = {
  "Try it, and write tasks": [demoCommand, devCommand, produceCommand, rehearseCommand],
  "Run a cell (a cluster of nodes)": [runCommand, doctorCommand, healthCommand, moveCellCommand],
  "Look at a cell and its tasks": [statusCommand, taskCommand, listCommand, historyCommand, failedCommand],
  "Act on tasks and topics": actionCommands,
};

export const COMMANDS: readonly Command[] = Object.values(COMMAND_GROUPS).flat();

/** The git commit that the executable was built from. Undefined if the program runs from its sources. */
declare const VOUCH_COMMIT: string | undefined;

const HELP = new Set(["help", "--help", "-h"]);

const SCRIPT_ADVICE =
  "child_process.fork and process.execPath start Vouch's executable. It runs a script if the child has the variable\n" +
  'BUN_BE_BUN=1: fork(file, { env: { ...process.env, BUN_BE_BUN: "1" } }). For a task module, use "vouch run FILE".\n';

/** Whether the caller seems to expect a JavaScript runtime. A child of `fork` has `process.send`. */
function isTakenForBun(firstArgument: string): boolean {
  return Bun.isStandaloneExecutable && (process.send !== undefined || /\.[cm]?[jt]s$/.test(firstArgument));
}

/** Never throws: each error becomes an exit code. */
export async function runCli(context: CliContext): Promise<ExitCode> {
  const [name, ...argv] = context.argv;
  if (name === undefined) {
    context.err(overviewText());
    return ExitCode.usage;
  }
  if (HELP.has(name) && argv.length === 0) {
    context.out(overviewText());
    return ExitCode.done;
  }
  if (name === "--version") {
    context.out(`${versionText()}\n`);
    return ExitCode.done;
  }
  const wanted = HELP.has(name) ? argv[0] : name;
  const command = COMMANDS.find((candidate) => candidate.name === wanted);
  if (command === undefined) {
    const names = COMMANDS.map((candidate) => candidate.name);
    const hint = suggestClosest(wanted ?? "", names);
    const help = isTakenForBun(name) ? SCRIPT_ADVICE : overviewText();
    context.err(`"${escapeText(wanted ?? "")}" is no command${hint === "" ? "." : hint}\n\n${help}`);
    return ExitCode.usage;
  }
  const flags = beforeDashes(argv);
  if (HELP.has(name) || flags.some((argument) => argument === "--help" || argument === "-h")) {
    context.out(commandHelp(command, argv.at(-1) === "all"));
    return ExitCode.done;
  }
  // `vouch dev` and `vouch rehearse` start this program again with a "vouch:…" argument. The parent has already logged
  // the warnings, so the child does not repeat them.
  const isOwnChild = argv[0]?.startsWith("vouch:") === true;
  if (!isOwnChild) warnAtStart(command.name, variableWarnings(command.options, context.environment), context.err);
  try {
    return await command.run(withDevFolder(command, { ...context, argv }));
  } catch (error) {
    return reportFailure(context, command, error);
  }
}

/** The codes of a `VouchError` that mean that the user's input is wrong. They end the process with `ExitCode.usage`. */
const USAGE_CODES: ReadonlySet<string> = new Set(["configuration", "data-dir", "task-module", "usage"]);

function reportFailure(context: CliContext, command: Command, error: unknown): ExitCode {
  context.err(`${errorText(error)}\n`);
  if (!(error instanceof VouchError) || !USAGE_CODES.has(error.code)) return ExitCode.gaveUp;
  context.err(`("vouch ${command.name} --help" lists the options.)\n`);
  return ExitCode.usage;
}

function errorText(error: unknown): string {
  if (error instanceof ConfigurationError) return listed("configuration", error.violations.map(escapeText));
  // The errors of a task module can quote lines of its code.
  if (error instanceof TaskModuleError) return describeError(error).split("\n").map(escapeText).join("\n");
  return escapeText(describeError(error));
}

function versionText(): string {
  const commit = typeof VOUCH_COMMIT === "string" ? VOUCH_COMMIT : "";
  return commit === "" ? packageJson.version : `${packageJson.version} (${commit})`;
}

function overviewText(): string {
  const width = Math.max(...COMMANDS.map((command) => command.name.length));
  const lines = Object.entries(COMMAND_GROUPS).flatMap(([heading, commands]) => [
    `${heading}:`,
    ...commands.map(({ name, summary }) => `  ${name.padEnd(width)}  ${summary}`),
    "",
  ]);
  return [
    `vouch ${versionText()}: runs each task of a Kafka topic once`,
    "",
    "Usage: vouch <command> [options]",
    "From the sources: bun run node.ts <command> [options]",
    "",
    ...lines,
    '"vouch <command> --help" lists the options of a command.',
    "",
  ].join("\n");
}

function commandHelp({ name, summary, details, positionals, options, mainOptions }: Command, all: boolean): string {
  const usage = ["vouch", name, ...positionals, "[options]"].join(" ");
  const about = `This command ${summary}. ${details ?? ""}`.trim();
  const shown = all ? undefined : mainOptions;
  const more = shown === undefined ? "" : `\n"vouch ${name} --help all" lists every option.\n`;
  return `Usage: ${usage}\n\n${wrap(about, TERMINAL_COLUMNS, "")}\n\n${optionHelp(options, shown)}\n${more}`;
}
