/**
 * The command line: finds the command, shows help, and turns errors into exit codes. `node.ts` in the repository's root
 * calls `runCli`. To add a command, put it into `commands.ts` and `examples.ts`.
 */
import packageJson from "../../package.json" with { type: "json" };
import { beforeDashes, suggestClosest, withoutFlagsOf } from "../config/flags.ts";
import { loadOptions, variableWarnings } from "../config/load.ts";
import { nodeOptions } from "../config/option-table.ts";
import { exitCodeOf, failureText } from "../node/process/ending.ts";
import { escapeText } from "../util/escape.ts";
import { builtInModules } from "./built-in.ts";
import type { CliContext, Command } from "./command.ts";
import { COMMAND_NAMES, loadCommand, loadCommandGroups } from "./commands.ts";
import { withDevFolder } from "./dev-folder.ts";
import { ExitCode } from "../util/exit-code.ts";
import { fullHelp, shortHelp } from "./help.ts";
import { warnAtStart } from "./own-process.ts";

/** The git commit that the executable was built from. Undefined if the program runs from its sources. */
declare const VOUCH_COMMIT: string | undefined;

const HELP = new Set(["help", "--help", "-h"]);

const SCRIPT_ADVICE =
  "process.execPath is Vouch's executable. Start a script with child_process.fork.\n" +
  'For a task module, use "vouch run FILE".\n';

/** Whether the caller seems to expect a JavaScript runtime. */
function isTakenForBun(firstArgument: string): boolean {
  return Bun.isStandaloneExecutable && /\.[cm]?[jt]s$/.test(firstArgument);
}

/** Never throws: each error becomes an exit code. */
export async function runCli(context: CliContext): Promise<ExitCode> {
  const [name, ...argv] = context.argv;
  if (name === undefined) {
    context.err(await overviewText());
    return ExitCode.usage;
  }
  if (HELP.has(name) && argv.length === 0) {
    context.out(await overviewText());
    return ExitCode.done;
  }
  if (name === "--version") {
    context.out(`${versionText()}\n`);
    return ExitCode.done;
  }
  const wanted = HELP.has(name) ? argv[0]! : name;
  const command = await loadCommand(wanted);
  if (command === undefined) {
    const hint = suggestClosest(wanted, COMMAND_NAMES);
    const help = isTakenForBun(name) ? SCRIPT_ADVICE : await overviewText();
    context.err(`"${escapeText(wanted)}" is no command${hint === "" ? "." : hint}\n\n${help}`);
    return ExitCode.usage;
  }
  const flags = beforeDashes(argv);
  if (HELP.has(name) || flags.some((argument) => argument === "--help" || argument === "-h")) {
    context.out(argv.at(-1) === "all" ? fullHelp(command) : shortHelp(command));
    return ExitCode.done;
  }
  return execute(command, { ...context, argv });
}

/** `context.argv` begins after the command's name. Never throws. */
export async function execute(command: Command, context: CliContext): Promise<ExitCode> {
  // `vouch dev` and `vouch rehearse` start this program again with a "vouch:…" argument. The parent has already logged
  // the warnings, so the child does not repeat them.
  const isOwnChild = context.argv[0]?.startsWith("vouch:") === true;
  if (!isOwnChild) warnAtStart(command.name, variableWarnings(command.options, context.environment), context.err);
  try {
    const given = withoutNodeFlags(command, withDevFolder(command, context));
    return await command.run({
      ...given,
      load: (options, warn) => loadOptions(options, { ...given, positionals: command.positionals, warn }),
      warn: (message) => context.err(`${escapeText(message)}\n`),
    });
  } catch (error) {
    return reportFailure(context, command, error);
  }
}

/**
 * A command may be given the flags of a node, as it may run in a node's environment. It names those that it ignores,
 * because someone may expect an effect of them, as in `rerun --concurrency 5`.
 */
function withoutNodeFlags(command: Command, context: CliContext): CliContext {
  if (command.startsOwnCell === true) return context;
  const { argv, removed } = withoutFlagsOf(nodeOptions, command.options, context.argv);
  if (removed.length > 0)
    context.err(`ignoring ${removed.join(", ")}: only a node uses ${removed.length === 1 ? "it" : "them"}\n`);
  return { ...context, argv };
}

function reportFailure(context: CliContext, command: Command, error: unknown): ExitCode {
  context.err(`${failureText(error)}\n`);
  const code = exitCodeOf(error);
  if (code === ExitCode.usage) context.err(`("vouch ${command.name} --help" lists the options.)\n`);
  return code;
}

function versionText(): string {
  const commit = typeof VOUCH_COMMIT === "string" ? VOUCH_COMMIT : "";
  return commit === "" ? packageJson.version : `${packageJson.version} (${commit})`;
}

async function overviewText(): Promise<string> {
  const isBuilt = builtInModules() !== null;
  const hasSources = !isBuilt && !Bun.isStandaloneExecutable;
  const isOffered = ({ name }: Command): boolean => (name === "build" ? hasSources : name !== "rehearse" || !isBuilt);
  const width = Math.max(...COMMAND_NAMES.map((name) => name.length));
  const lines = (await loadCommandGroups()).flatMap(({ heading, commands }) => [
    `${heading}:`,
    ...commands.filter(isOffered).map(({ name, summary }) => `  ${name.padEnd(width)}  ${summary}`),
    "",
  ]);
  return [
    `vouch ${versionText()}: runs each task of a Kafka topic once`,
    "",
    "Usage: vouch <command> [options]",
    ...(hasSources ? ["From the sources: bun run node.ts <command> [options]"] : []),
    "",
    ...lines,
    '"vouch <command> --help" shows examples and the main options of a command.',
    "",
  ].join("\n");
}
