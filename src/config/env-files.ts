/**
 * Loads the `.env` files and those of `--env-file` into `process.env`, for the command and for a worker.
 *
 * Bun's own loader replaces `$name` even in single quotes, which damages passwords. So `bin/vouch` and the images start
 * Bun with `--no-env-file`, and this module loads the files in its place. `node --env-file` expands nothing, and takes
 * a byte order mark for a part of the first name. So this module reads those files again.
 */
import { accessSync, constants, readFileSync, statSync } from "node:fs";
import { parseEnv } from "node:util";
import { ConfigurationError, describeError } from "../util/errors.ts";
import { readSettingsFile } from "../util/files/text-file.ts";
import { ENV_FILE, splitArguments } from "./flags.ts";

/** A flag of Bun for a process that has its variables already. With it, neither Bun nor this module loads `.env`. */
export const WITHOUT_ENV_FILES = "--env-file=/dev/null";

interface Entry {
  readonly path: string;
  readonly name: string;
  readonly text: string;
  /** The value is in single quotes, so a `$` in it must not be expanded. */
  readonly isLiteral: boolean;
  /** Its quotes end elsewhere than they seem to, as in `A="{"a":1}"` or `B='dir\'`. */
  readonly isMisquoted: boolean;
}

export interface EnvFiles {
  /** The names of the variables that are new or have changed. */
  readonly changed: readonly string[];
  /** No warning shows a variable's value. */
  readonly warnings: readonly string[];
}

const IS_BUN = process.versions["bun"] !== undefined;
const OPTIONAL_ENV_FILE = "--env-file-if-exists";
const REFERENCE = /\\\$|\$(\w+)|\$\{(\w*)(?::-((?:\$\{[^}]*\}|[^}])*))?\}/g;
/** The name and the opening quote of a value. If that quote is closed, also the rest of the line on which it is. */
const QUOTED = /^[ \t]*(?:export\s+)?([\w.-]+)\s*[=:]\s*(['"`])(?:(?:\\[^]|(?!\2)[^\\])*\2(.*))?/gm;
const QUOTING_ADVICE = "put a value in a kind of quotes that it does not contain, or in none if it ends in a backslash";

/** @throws ConfigurationError if a file cannot be read, or Bun has loaded it wrongly */
export function loadEnvFiles(argv: readonly string[]): EnvFiles {
  // The runtime has refused a missing file already, unless it is optional. A pipe cannot be read again.
  const ofRuntime = namedPaths(process.execArgv).filter(isReadableFile);
  const [ofBun, ofNodejs] = IS_BUN ? [ofRuntime, []] : [[], ofRuntime];
  const given = [...ofNodejs, ...namedPaths(argv)];
  const isLoadedByBun = IS_BUN && !process.execArgv.includes("--no-env-file");
  const usual = usualPaths(isLoadedByBun);
  if (usual.length > 0 && isLoadedByBun) return { changed: [], warnings: checkBunsVariables(usual, given) };
  if (ofBun.length > 0 && given.length === 0) return { changed: [], warnings: checkBunsVariables(ofBun, given) };
  const before = { ...process.env };
  const entries = (given.length > 0 ? given : usual).flatMap(readEntries);
  for (const path of ofNodejs) unloadFromNodejs(path);
  const lastByName = new Map(entries.map((entry) => [entry.name, entry]));
  const effective = entries.filter(
    (entry) => lastByName.get(entry.name) === entry && variableOf(entry.name) === undefined,
  );
  // After its restart, the process has all variables, and has given the warnings.
  if (effective.length === 0) return { changed: [], warnings: [] };
  const warnings = [...quoteWarnings(entries), ...(given.length > 0 ? [] : overrideWarnings(entries, effective))];
  const variables = expandValues(effective, ({ path, name }) =>
    warnings.push(`${path}: ${name} loses a part, because a $ in it names no variable; single quotes keep the text`),
  );
  for (const [name, value] of variables) process.env[name] = value;
  const changed = [...variables].flatMap(([name, value]) => (before[name] === value ? [] : name));
  return { changed, warnings: [...new Set(warnings)] };
}

function namedPaths(argv: readonly string[]): string[] {
  const namesFile = (flag = ""): boolean => flag === ENV_FILE || flag === OPTIONAL_ENV_FILE;
  return splitArguments(argv, namesFile).flatMap(({ flag, value }) => (namesFile(flag) ? (value ?? []) : []));
}

/** Removes the variables that `node --env-file` has taken from this file. One with another value is the process's own. */
function unloadFromNodejs(path: string): void {
  for (const [name, text] of Object.entries(parseEnv(readFileSync(path, "utf8"))))
    if (process.env[name] === text) delete process.env[name];
}

/** In Bun, `TZ` and a few other names are in `process.env` even while they are not set. */
function variableOf(name: string): string | undefined {
  return Object.hasOwn(process.env, name) ? process.env[name] : undefined;
}

/** Returns Bun's settings for the working directory, and none in Node.js. */
export function readBunfig(): { readonly preload?: unknown; readonly env?: boolean | { readonly file?: boolean } } {
  try {
    return IS_BUN ? Bun.TOML.parse(readFileSync("bunfig.toml", "utf8")) : {};
  } catch {
    return {};
  }
}

/** Returns the files that count without `--env-file`. A later one wins. */
function usualPaths(isLoadedByBun: boolean): string[] {
  if ((IS_BUN && Bun.isStandaloneExecutable) || process.execArgv.some((flag) => flag.startsWith(ENV_FILE))) return [];
  const { env } = readBunfig();
  if ((typeof env === "object" ? env.file : env) === false) return [];
  const { BUN_ENV, NODE_ENV } = process.env;
  const mode = ["production", "test"].find((each) => each === (BUN_ENV ?? NODE_ENV)) ?? "development";
  const paths = [".env", `.env.${mode}`, ...(mode === "test" ? [] : [".env.local"]), `.env.${mode}.local`];
  // If NODE_ENV has come from one of the files, Bun has chosen them without it.
  if (isLoadedByBun) paths.push(".env.development", ".env.local", ".env.development.local");
  return [...new Set(paths)].filter(isReadableFile);
}

/** A `.env` can also be a folder of Python, or another user's file. */
function isReadableFile(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

/** For a start like `bun node.ts`, in which Bun has loaded the `usual` files. That cannot be undone. Returns warnings. */
function checkBunsVariables(usual: readonly string[], given: readonly string[]): string[] {
  const entries = usual.flatMap(readEntries);
  const damaged = entries
    .filter(({ isLiteral, name, text }) => isLiteral && text.includes("$") && (process.env[name] ?? text) !== text)
    .map(({ name }) => name);
  const wide = usual.filter((path) => readFileSync(path).includes(0));
  if (given.length === 0 && damaged.length === 0)
    return [
      ...wide.map((path) => `${path}: expected UTF-8, got UTF-16, which Bun misreads`),
      ...quoteWarnings(entries),
    ];
  const harm =
    given.length > 0
      ? `they would override ${ENV_FILE}:`
      : `has expanded the $ in ${damaged.join(", ")}: write \\$ in double quotes, or`;
  throw new ConfigurationError([
    `Bun has loaded the variables of ${usual.join(", ")} by itself, and ${harm} start Bun with --no-env-file`,
  ]);
}

function readEntries(path: string): Entry[] {
  try {
    const content = readSettingsFile(path).replaceAll(/\r\n?/g, "\n");
    const quoted = new Map(content.matchAll(QUOTED).map(([, name, quote, rest]) => [name, { quote, rest }]));
    return Object.entries(parseEnv(content)).map(([name, text = ""]) => {
      const { quote, rest } = quoted.get(name) ?? { rest: "" };
      return { path, name, text, isLiteral: quote === "'", isMisquoted: rest === undefined || /^\s*[^\s#]/.test(rest) };
    });
  } catch (error) {
    throw new ConfigurationError([`${path}: ${describeError(error)}`]);
  }
}

/** Expands the `$name` references. As in Bun, a value can refer to its own file, and to the files that win over it. */
function expandValues(entries: readonly Entry[], onUnset: (entry: Entry) => void): Map<string, string> {
  const values = new Map<string, string>();
  const expand = (text: string, entry: Entry): string =>
    text.replaceAll(REFERENCE, (_, bare?: string, braced?: string, fallback?: string) => {
      const name = bare ?? braced;
      if (name === undefined) return "$";
      const value = values.get(name) ?? variableOf(name);
      if (value === undefined && fallback === undefined) onUnset(entry);
      return value ?? expand(fallback ?? "", entry);
    });
  for (const file of [...Map.groupBy(entries, ({ path }) => path).values()].reverse()) {
    for (const { name, text } of file) values.set(name, text);
    for (const entry of file) if (!entry.isLiteral) values.set(entry.name, expand(entry.text, entry));
  }
  return values;
}

function quoteWarnings(entries: readonly Entry[]): string[] {
  return entries
    .filter(({ isMisquoted }) => isMisquoted)
    .map(({ path, name }) => `${path}: the quotes of ${name} do not end where its line does; ${QUOTING_ADVICE}`);
}

function overrideWarnings(entries: readonly Entry[], effective: readonly Entry[]): string[] {
  const plain = new Map(entries.filter(({ path }) => path === ".env").map(({ name, text }) => [name, text]));
  const overriding = effective.filter(({ name, text }) => (plain.get(name) ?? text) !== text);
  return [...Map.groupBy(overriding, ({ path }) => path)].map(
    ([path, own]) =>
      `${path} overrides ${own.map(({ name }) => name).join(", ")} of .env; to load only .env, add ${ENV_FILE} .env`,
  );
}
