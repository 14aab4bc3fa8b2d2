/** Builds the follow-up commands that our output suggests, quoted so that any task id stays one argument in a shell. */
import { flagName, type OptionTable } from "../../config/option.ts";
import { splitLogin } from "../../admin/requests/node-request.ts";
import { escapeText } from "../../util/escape.ts";
import { askOptions } from "./cell-client.ts";
import { beforeDashes } from "../../config/flags.ts";

/** The flags that select the cell and say how to reach it. Suggested commands repeat them. */
const CONNECTION_FLAGS = new Map<string, "switch" | "has a value">([
  ["--config", "has a value"],
  ...Object.entries(askOptions as OptionTable).flatMap(([key, entry]) => {
    const isSwitch = typeof entry.default === "boolean";
    return key === "json" ? [] : [[`--${flagName(key, entry)}`, isSwitch ? "switch" : "has a value"] as const];
  }),
]);

export type NextCommand = (name: string, positionals: readonly string[], flags?: readonly string[]) => string;

/** Returns a builder of commands that reach the same cell as the current command, whose arguments are `argv`. */
export function nextCommands(argv: readonly string[]): NextCommand {
  const before = beforeDashes(argv);
  const connectionFlags = before
    .filter(
      (word, index) =>
        CONNECTION_FLAGS.has(word.split("=")[0]!) || CONNECTION_FLAGS.get(before[index - 1] ?? "") === "has a value",
    )
    .map(withoutLogin);
  return (name, positionals, flags = []) => {
    const words = positionals.some((word) => word.startsWith("-"))
      ? [...flags, ...connectionFlags, "--", ...positionals]
      : [...positionals, ...flags, ...connectionFlags];
    return ["vouch", name, ...words.map(shellWord)].join(" ");
  };
}

/** Removes the user and password from a URL, because output ends up in tickets and logs. */
function withoutLogin(word: string): string {
  const flag = word.startsWith("--node=") ? "--node=" : "";
  const value = word.slice(flag.length);
  return URL.canParse(value) ? flag + splitLogin(value).url : word;
}

/** A flag and its value as arguments. A value that begins with a dash could be taken for a flag. */
export function flagWith(flag: string, value: string): readonly string[] {
  return value.startsWith("-") ? [`${flag}=${value}`] : [flag, value];
}

/** Quotes a word for a shell if it needs that. A word with control characters gets the form `$'\x0a'`. */
export function shellWord(word: string): string {
  if (/^[\w@%+:,./-][\w@%+:,./=-]*$/.test(word)) return word;
  if (escapeText(word) === word) return `'${word.replaceAll("'", String.raw`'\''`)}'`;
  const bytes = Buffer.from(word).toString("latin1");
  return `$'${bytes.replace(/[^\w .:-]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`)}'`;
}
