/** Splits a command line into flags and positional arguments, by an option table. `load.ts` parses the values. */
import { statSync } from "node:fs";
import { describeError } from "../util/errors.ts";
import { isContent, NOT_A_PATH, withoutPath } from "../util/files/followed-file.ts";
import type { SecretVariable } from "../util/files/secret-source.ts";
import { LineError, NOT_UTF8, readSettingsFile } from "../util/files/text-file.ts";
import { REMOVED_OPTIONS } from "../util/removed-options.ts";
import { isExactArgument } from "./exact-text.ts";
import { environmentName, flagName, type OptionTable } from "./option.ts";

/**
 * An option's value before it is parsed. `source` says where it was given, such as `--lease-ms`, for error messages.
 */
export interface Raw {
  readonly value: unknown;
  readonly source: string;
  readonly isSecretFile?: true;
  /** The file of a secret, unless it is a pipe, which can be read only once. */
  readonly file?: string | undefined;
  /** Holds the secret in place of the file that the option would name. */
  readonly variable?: SecretVariable;
}

export type RawByKey = Map<string, Raw>;

export interface Flags {
  readonly raw: RawByKey;
  readonly positionals: readonly string[];
  readonly config: string | undefined;
  /** Whether an argument begins with a dash, and resembles no option. */
  readonly hasStrayFlag: boolean;
}

/** What one flag sets. */
interface Target {
  readonly key: string;
  readonly takesValue: boolean;
  readonly secret?: boolean | undefined;
  readonly negated?: true;
  /** The error message for a flag that is never accepted, such as a password in plain text. */
  readonly refusal?: string;
}

/** No option can have this key, because the names of options have no dashes. */
const CONFIG = "--config";
/** It may be repeated. Its files are in the environment before any option is read. */
export const ENV_FILE = "--env-file";
const SECRET_NAME = /pas+w|pass|pwd|secret|token|auth|jaas/i;

const REMOVED_FLAGS: ReadonlyMap<string, Target> = new Map(
  [...REMOVED_OPTIONS].map(([key, refusal]) => [`--${flagName(key)}`, { key, takesValue: true, refusal }]),
);

/** A flag with its value, or a positional argument. */
export interface Argument {
  /** Such as `--lease-ms`; "" for a positional argument. */
  readonly flag: string;
  readonly value: string | undefined;
  /** As they were typed: two for `--name value`, and otherwise one. */
  readonly words: readonly string[];
}

/** Reads `--name value`, `--name=value` and `--switch`. All words after a `--` become one item with that flag. */
export function splitArguments(argv: readonly string[], takesValue: (flag: string) => boolean): Argument[] {
  const found: Argument[] = [];
  for (let index = 0; index < argv.length; index += found.at(-1)!.words.length) {
    const [word, next] = [argv[index]!, argv[index + 1]];
    const [flag = "", value] = word.split(/=(.*)/s);
    if (word === "--") found.push({ flag, value, words: argv.slice(index) });
    else if (!word.startsWith("-") || word === "-") found.push({ flag: "", value: word, words: [word] });
    else if (value === undefined && takesValue(flag) && next?.startsWith("--") === false)
      found.push({ flag, value: next, words: [word, next] });
    else found.push({ flag, value, words: [word] });
  }
  return found;
}

/** Also reads `--no-switch`. `usage` lists the arguments without a dash: `<topic>`, `[file]`, `[more…]`. */
export function readFlags(
  table: OptionTable,
  argv: readonly string[],
  usage: readonly string[],
  violations: string[],
): Flags {
  for (const [index, argument] of argv.entries())
    if (!isExactArgument(argument)) violations.push(`argument ${index + 1} of the command: ${NOT_UTF8}`);
  const targets = flagTargets(table);
  const raw: RawByKey = new Map();
  const positionals: string[] = [];
  let hasStrayFlag = false;
  // An unknown flag that looks like a secret's takes its value too. Otherwise the password after a misspelt flag would
  // be shown in the error "one argument too many".
  const takesValue = (flag: string): boolean => targets.get(flag)?.takesValue ?? SECRET_NAME.test(flag);
  for (const { flag, value, words } of splitArguments(argv, takesValue)) {
    const target = targets.get(flag);
    if (target !== undefined) takeFlag(raw, target, flag, value, violations);
    else if (flag === "") positionals.push(value!);
    else if (words[0] === "--") positionals.push(...words.slice(1));
    else {
      const known = [...targets.keys()].filter((each) => !REMOVED_FLAGS.has(each));
      const suggestion = suggestClosest(flag, known);
      violations.push(`${flag}: no such option${suggestion}`);
      hasStrayFlag ||= suggestion === "";
    }
  }
  checkPositionals(positionals, usage, violations);
  const config = raw.get(CONFIG)?.value;
  return { raw, positionals, config: typeof config === "string" ? config : undefined, hasStrayFlag };
}

/**
 * Removes the flags that `others` has and `own` lacks, with their values. `removed` has their names. A flag stays if
 * `others` would refuse its value, because then something else was meant: `produce --start-at 2030-01-01` is a slip for
 * `--run-at`, and its task must not run today.
 */
export function withoutFlagsOf(
  others: OptionTable,
  own: OptionTable,
  argv: readonly string[],
): { readonly argv: readonly string[]; readonly removed: readonly string[] } {
  const [otherTargets, ownTargets] = [flagTargets(others), flagTargets(own)];
  const otherTarget = (flag: string): Target | undefined => (ownTargets.has(flag) ? undefined : otherTargets.get(flag));
  const all = splitArguments(argv, (flag) => otherTarget(flag)?.takesValue === true);
  const { kept = [], removed = [] } = Object.groupBy(all, ({ flag, value }) => {
    const target = otherTarget(flag);
    return target !== undefined && acceptsValue(others, target, value) ? "removed" : "kept";
  });
  return { argv: kept.flatMap(({ words }) => words), removed: removed.map(({ flag }) => flag) };
}

/** The file of a secret is not read, because it may exist only on the nodes. */
function acceptsValue(table: OptionTable, { key, takesValue, secret, refusal }: Target, value?: string): boolean {
  if (refusal !== undefined) return false;
  if (value === undefined) return !takesValue;
  const entry = table[key]!;
  return secret === true || value === entry.default || entry.type.parse(value).ok;
}

function flagTargets(table: OptionTable): Map<string, Target> {
  const targets = new Map(REMOVED_FLAGS);
  for (const key of [CONFIG, ENV_FILE]) targets.set(key, { key, takesValue: true });
  for (const [key, entry] of Object.entries(table)) {
    const flag = flagName(key, entry);
    const takesValue = entry.type.placeholder !== "";
    targets.set(`--${flag}`, { key, takesValue, secret: entry.secret });
    const variable = entry.secret === true ? environmentName(key, entry) : entry.secretVariable;
    if (variable !== undefined) {
      const refusal = `a secret does not belong on the command line: expected --${flag} or ${variable}`;
      targets.set(`--${flag.slice(0, -"-file".length)}`, { key, takesValue, refusal });
    }
    if (!takesValue) targets.set(`--no-${flag}`, { key, takesValue, negated: true });
  }
  return targets;
}

function takeFlag(raw: RawByKey, target: Target, flag: string, value: string | undefined, violations: string[]): void {
  if (target.refusal !== undefined) violations.push(`${flag}: ${target.refusal}`);
  else if (raw.has(target.key) && flag !== ENV_FILE) violations.push(`${flag}: given more than once`);
  else if (target.takesValue && value === undefined) violations.push(`${flag}: expected a value, got none`);
  else if (target.negated && value !== undefined) violations.push(`${flag}: expected no value, got "${value}"`);
  else if (target.secret) readSecretFile(raw, target.key, flag, value, violations);
  else raw.set(target.key, { value: value ?? !target.negated, source: flag });
}

export const ONE_TOO_MANY = "one argument too many";

function checkPositionals(positionals: readonly string[], usage: readonly string[], violations: string[]): void {
  const required = usage.filter((name) => !name.startsWith("["));
  for (const name of required.slice(positionals.length)) violations.push(`the argument ${name} is missing`);
  if (usage.at(-1)?.endsWith("…]") === true) return;
  for (const extra of positionals.slice(usage.length)) violations.push(`"${extra}": ${ONE_TOO_MANY}`);
}

/** The largest edit distance at which a known name is suggested. */
const TYPOS_MAX = 2;

/** Returns "; did you mean --lease-ms?" if a known name is similar. Otherwise returns "". */
export function suggestClosest(name: string, known: readonly string[]): string {
  const near = known
    .map((each) => ({ each, slips: beginsLike(each, name) ? 0 : editDistance(name, each) }))
    .filter(({ slips }) => slips <= TYPOS_MAX)
    .sort((a, b) => a.slips - b.slips);
  return near[0] === undefined ? "" : `; did you mean ${near[0].each}?`;
}

function beginsLike(full: string, start: string): boolean {
  return full.startsWith(start) && /^[-_A-Z]/.test(full.slice(start.length));
}

function editDistance(one: string, other: string): number {
  let row = Array.from({ length: other.length + 1 }, (_, index) => index);
  for (let i = 0; i < one.length; i++) {
    const next = [i + 1];
    for (let j = 0; j < other.length; j++) {
      const replaced = (row[j] ?? 0) + (one[i] === other[j] ? 0 : 1);
      next.push(Math.min(replaced, (row[j + 1] ?? 0) + 1, (next[j] ?? 0) + 1));
    }
    row = next;
  }
  return row.at(-1) ?? 0;
}

/** The value of an option whose error is already listed. It counts as given, so it is not also reported as missing. */
export const REFUSED: Raw = { value: "(refused)", source: "" };

export function readSecretFile(raw: RawByKey, key: string, source: string, path: unknown, violations: string[]): void {
  const refuse = (why: string): void => {
    violations.push(`${source}: ${why}`);
    raw.set(key, REFUSED);
  };
  if (typeof path !== "string") return refuse("expected the path of a file");
  if (isContent(path)) return refuse(NOT_A_PATH);
  try {
    const value = readSettingsFile(path).replace(/\r?\n$/, "");
    raw.set(key, { value, source, isSecretFile: true, file: statSync(path).isFile() ? path : undefined });
  } catch (error) {
    refuse(error instanceof LineError ? `${path}: ${error.why}` : (withoutPath(path, error) ?? describeError(error)));
  }
}

/** After `--`, no word is a flag. */
export function beforeDashes(argv: readonly string[]): readonly string[] {
  return argv.includes("--") ? argv.slice(0, argv.indexOf("--")) : argv;
}
