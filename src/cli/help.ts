/**
 * A command's help. `--help` fits on one screen: two examples and the main options. `--help all` has every option, by
 * group, with its environment variables.
 */
import { type Option, type OptionTable, environmentNames, flagName, formatDefault } from "../config/option.ts";
import { TERMINAL_COLUMNS, wrap } from "../admin/text/layout.ts";
import { builtInModules } from "./built-in.ts";
import type { Command } from "./command.ts";
import { EXAMPLES } from "./examples.ts";

const FLAG_COLUMNS = 24;
const INDENT = " ".repeat(FLAG_COLUMNS + 4);
/** The task module in a usage line or an example. */
const MODULE = / \[?tasks\.ts(…\])?/;
const POST_FLAGS = " --topic payments --post http://localhost:8080/payments --on-unknown park";

export function shortHelp(command: Command): string {
  const { name, options, mainOptions = Object.keys(options) } = command;
  const entries = mainOptions.map((key) => {
    const entry = options[key]!;
    const preset = defaultNote(entry).replace(" (default: none)", "");
    return entryLines(flagColumn(key, entry), entry.description + preset);
  });
  const more = `"vouch ${name} --help all" lists every option, with its variable.`;
  return `${[...introduction(command), ["Options:", ...entries].join("\n"), more].join("\n\n")}\n`;
}

export function fullHelp(command: Command): string {
  return `${[...introduction(command), ...optionGroups(command.options)].join("\n\n")}\n`;
}

/** Returns paragraphs. */
function introduction({ name, summary, details = "", positionals }: Command): string[] {
  // An executable from `vouch build` takes no module: it has its own, or is a node for `--post`.
  const modules = builtInModules();
  const fit = (line: string, flags = ""): string => (modules === null ? line : line.replace(MODULE, flags));
  const examples = EXAMPLES[name]!.flatMap(([purpose, commandLine]) => [
    `  # ${purpose}`,
    `  ${fit(commandLine, modules?.length === 0 ? POST_FLAGS : "")}`,
  ]);
  return [
    fit(["Usage: vouch", name, ...positionals, "[options]"].join(" ")),
    wrap(`This command ${summary}. ${details}`.trim(), ""),
    ["Examples:", ...examples].join("\n"),
  ];
}

export function optionGroups(table: OptionTable): string[] {
  const groups = new Map<string, string[]>();
  for (const [key, entry] of Object.entries(table)) {
    const variables = entry.flagOnly === true ? "" : ` [${environmentNames(key, entry).join(", ")}]`;
    const text = entry.description + defaultNote(entry) + variables;
    groups.getOrInsert(entry.group, [`${entry.group}:`]).push(entryLines(flagColumn(key, entry), text));
  }
  const file = entryLines("--config FILE", "JSON object with option names as keys (leaseMs, …) [VOUCH_CONFIG]");
  const variables = entryLines("--env-file FILE", "file with variables, in place of .env; may be repeated");
  return [...groups.values(), ["File:", file, variables]].map((lines) => lines.join("\n"));
}

function flagColumn(key: string, entry: Option<unknown>): string {
  const flag = `--${flagName(key, entry)}`;
  if (entry.secret === true) return `${flag} FILE`;
  if (entry.type.placeholder !== "") return `${flag} ${entry.type.placeholder}`;
  if (entry.type.optionalValue !== undefined) return `${flag}[=${entry.type.optionalValue}]`;
  return entry.default === true ? `--no-${flagName(key, entry)}` : flag;
}

function defaultNote(entry: Option<unknown>): string {
  if (entry.type.placeholder === "") return "";
  const unit = entry.unit === undefined ? "" : ` ${entry.unit}`;
  return ` (default: ${entry.defaultText ?? (formatDefault(entry) || "none") + unit})`;
}

function entryLines(flag: string, text: string): string {
  const lines = wrap(text, "", TERMINAL_COLUMNS - INDENT.length).replaceAll("\n", `\n${INDENT}`);
  return flag.length > FLAG_COLUMNS ? `  ${flag}\n${INDENT}${lines}` : `  ${flag.padEnd(FLAG_COLUMNS)}  ${lines}`;
}
