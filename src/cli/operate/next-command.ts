/** Builds the follow-up commands that our output suggests. */
import { flagName, type OptionTable } from "../../config/option.ts";
import { splitLogin } from "../../admin/requests/node-request.ts";
import { commandText } from "../../util/shell.ts";
import { askOptions } from "./cell-client.ts";
import { splitArguments } from "../../config/flags.ts";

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
  const connectionFlags = splitArguments(argv, (flag) => CONNECTION_FLAGS.get(flag) === "has a value")
    .flatMap(({ flag, words }) => (CONNECTION_FLAGS.has(flag) ? words : []))
    .map(withoutLogin);
  return (name, positionals, flags = []) => commandText(name, positionals, [...flags, ...connectionFlags]);
}

/** Removes the user and password from a URL, because output ends up in tickets and logs. */
function withoutLogin(word: string): string {
  const flag = word.startsWith("--node=") ? "--node=" : "";
  const value = word.slice(flag.length);
  return URL.canParse(value) ? flag + splitLogin(value).url : word;
}
