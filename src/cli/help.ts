/** Formats a command's options for `--help`: by group, each with its default and its environment variable. */
import { type Option, type OptionTable, environmentNames, flagName } from "../config/option.ts";
import { TERMINAL_COLUMNS, wrap } from "../text/layout.ts";

const FLAG_COLUMNS = 26;
const INDENT = " ".repeat(FLAG_COLUMNS + 4);

function flagColumn(key: string, entry: Option<unknown>): string {
  const flag = `--${flagName(key, entry)}`;
  if (entry.secret === true) return `${flag} FILE`;
  if (entry.type.placeholder !== "") return `${flag} ${entry.type.placeholder}`;
  if (entry.type.optionalValue !== undefined) return `${flag}[=${entry.type.optionalValue}]`;
  return entry.default === true ? `--no-${flagName(key, entry)}` : flag;
}

function formatDefault(entry: Option<unknown>): string {
  if (entry.defaultText !== undefined) return entry.defaultText;
  const value = entry.type.format(entry.default) || "none";
  return entry.unit === undefined ? value : `${value} ${entry.unit}`;
}

function describe(key: string, entry: Option<unknown>): string {
  const names = environmentNames(key, entry).join(", ");
  const preset = entry.type.placeholder === "" ? "" : ` (default: ${formatDefault(entry)})`;
  return `${entry.description}${preset}${entry.flagOnly === true ? "" : ` [${names}]`}`;
}

function entryLines(flag: string, text: string): string {
  const lines = wrap(text, TERMINAL_COLUMNS - INDENT.length, "").replaceAll("\n", `\n${INDENT}`);
  return flag.length > FLAG_COLUMNS ? `  ${flag}\n${INDENT}${lines}` : `  ${flag.padEnd(FLAG_COLUMNS)}  ${lines}`;
}

export function optionHelp(table: OptionTable, only?: readonly string[]): string {
  const groups = new Map<string, string[]>();
  for (const [key, entry] of Object.entries(table)) {
    if (only !== undefined && !only.includes(key)) continue;
    groups.getOrInsert(entry.group, [`${entry.group}:`]).push(entryLines(flagColumn(key, entry), describe(key, entry)));
  }
  const file = entryLines("--config FILE", "JSON object with option names as keys (leaseMs, …) [VOUCH_CONFIG]");
  const variables = entryLines("--env-file FILE", "file with variables, in place of .env; may be repeated");
  return [...groups.values(), ["File:", file, variables]].map((lines) => lines.join("\n")).join("\n\n");
}
