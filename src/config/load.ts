/**
 * Loads options. Flags and options in code win over the environment, the environment wins over the file, and the file
 * wins over the defaults. The values of secrets never appear in an error message.
 */
import { describeError } from "../util/errors.ts";
import { JsonScanner } from "./json-scanner.ts";
import { type SecretSource, SecretVariable } from "../util/files/secret-source.ts";
import { LineError, NOT_UTF8, readSettingsFile } from "../util/files/text-file.ts";
import { REMOVED_OPTIONS } from "../util/removed-options.ts";
import { isJsonObject } from "../util/values.ts";
import { isExactVariable } from "./exact-text.ts";
import { suggestClosest, type Flags, type Raw, type RawByKey, readFlags, readSecretFile, REFUSED } from "./flags.ts";
import {
  type Option,
  type OptionTable,
  type OptionValues,
  environmentName,
  environmentNames,
  flagName,
  prefixed,
} from "./option.ts";
import { nodeOptions } from "./option-table.ts";
import { nodeUrl } from "./option-types.ts";
import { postOptions } from "./post-options.ts";

export interface Sources {
  readonly argv: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly inCode?: Readonly<Record<string, unknown>>;
  readonly positionals?: readonly string[];
  /** Is told of values that are accepted, but probably not meant. */
  readonly warn?: ((message: string) => void) | undefined;
}

/** Where an option can be given, in the order of precedence. */
const ORIGINS = ["flag", "code", "environment", "file"] as const;
export type OptionOrigin = (typeof ORIGINS)[number];

export interface WithSecretVariables {
  /** By option, such as `adminTokenFile`: the variable that holds the secret. That option's value is then "". */
  readonly secretVariables?: ReadonlyMap<string, SecretVariable>;
}

/** Returns the variable or the file that has the secret of this option; "" if neither is given. */
export function secretSource<Key extends string>(
  config: Readonly<Record<NoInfer<Key>, string>> & WithSecretVariables,
  key: Key,
): SecretSource {
  return config.secretVariables?.get(key) ?? config[key];
}

export interface Loaded<Table> extends Pick<Flags, "positionals" | "hasStrayFlag">, WithSecretVariables {
  readonly values: OptionValues<Table>;
  readonly given: ReadonlySet<string>;
  /** Where each given option was found. */
  readonly origins: ReadonlyMap<string, OptionOrigin>;
  readonly violations: readonly string[];
}

/** Kubernetes gives each container such variables for every Service of its namespace. They are not options. */
const SERVICE_LINK = /_SERVICE_(HOST|PORT)(_.*)?$|_PORT_\d+_(TCP|UDP|SCTP)(_.*)?$|^VOUCH_PORT$/;
/**
 * `VOUCH_HTTP_PORT` can come from a Service "vouch-http", or be a misspelt option. A value like `tcp://…` shows which.
 */
const SERVICE_URL = /^(tcp|udp|sctp):\/\//;

const CONFIG_ENVIRONMENT = "VOUCH_CONFIG";
const REMOVED_VARIABLES = new Map([...REMOVED_OPTIONS].map(([key, refusal]) => [environmentName(key), refusal]));
const SHOWN_MAX = 200;

/**
 * True for the options that commands like `vouch status` share. A node ignores them, because they are often in the same
 * shell or file as its own. A `node` that is not an address is not ignored: it is more likely a misspelt `nodeId`.
 */
function isCommandOption(name: string, value: unknown): boolean {
  if (name === "node" || name === "VOUCH_NODE") return value === "" || nodeUrl.parse(value).ok;
  return ["json", "VOUCH_JSON", "timeoutMs", "VOUCH_TIMEOUT_MS"].includes(name);
}

const NUMBER = /^[\d_]+$/;
const ANY = /^/;
/**
 * The variables that only some commands read. The others ignore them, so that one environment serves all. With another
 * form of value something else is meant: `VOUCH_NODES=http://…` is a misspelt `VOUCH_NODE`.
 */
const COMMAND_VARIABLES: ReadonlyMap<string, RegExp> = new Map([
  ...["nodes", "tasks", "partitions", "seed", "count", "batch", "limit"].map(
    (key) => [environmentName(key), NUMBER] as const,
  ),
  ...["faults", "details", "idPrefix", "at", "topic", "ready", "since", "until", "outcome", "pauses"].map(
    (key) => [environmentName(key), ANY] as const,
  ),
]);

function isCommandVariable(name: string, value = ""): boolean {
  const form = COMMAND_VARIABLES.get(name);
  return form === undefined ? isCommandOption(name, value) : value === "" || form.test(value);
}

function withoutServiceLinks(environment: Sources["environment"]): Sources["environment"] {
  const isLink = (name: string, value = ""): boolean =>
    SERVICE_LINK.test(name) || (name.endsWith("_PORT") && SERVICE_URL.test(value));
  return Object.fromEntries(Object.entries(environment).filter(([name, value]) => !isLink(name, value)));
}

/**
 * Accepts all options of a node in the environment and in the file, even if `table` does not have them: other commands
 * often run with the settings of a node.
 */
export function loadOptions<Table extends OptionTable>(table: Table, sources: Sources): Loaded<Table> {
  const settable = withoutFlagOnly(table);
  const known: OptionTable = { ...nodeOptions, ...postOptions, ...settable };
  const violations: string[] = [];
  const flags = readFlags(table, sources.argv, sources.positionals ?? [], violations);
  const code = readCode(table, sources.inCode ?? {}, violations);
  const environment = readEnvironment(table, withoutServiceLinks(sources.environment), violations);
  const path = flags.config ?? (sources.environment[CONFIG_ENVIRONMENT] || undefined);
  const file = path === undefined ? new Map<string, Raw>() : readFile(path, settable, known, violations);

  const values: Record<string, unknown> = {};
  const found = { flag: flags.raw, code, environment, file };
  const origins = new Map<string, OptionOrigin>();
  const secretVariables = new Map<string, SecretVariable>();
  for (const [key, entry] of Object.entries(table)) {
    values[key] = entry.default;
    const origin = ORIGINS.find((each) => found[each].has(key));
    if (origin === undefined) continue;
    origins.set(key, origin);
    const raw = found[origin].get(key)!;
    if (raw.variable !== undefined) secretVariables.set(key, raw.variable);
    const warning = raw.isSecretFile ? secretFileWarning(entry, String(raw.value)) : "";
    if (warning !== "") sources.warn?.(`${raw.source}: ${warning}`);
    // A value that equals the default is not parsed, so "" can mean "none". That does not hold for pure flags:
    // `--error "$UNSET"` must be refused, and not count as "no filter".
    const isDefault = raw.value === entry.default && entry.flagOnly !== true;
    const value = entry.followsFile === true && raw.file !== undefined ? { file: raw.file } : raw.value;
    const parsed = isDefault || raw === REFUSED ? ({ ok: true, value: raw.value } as const) : entry.type.parse(value);
    if (parsed.ok) values[key] = parsed.value;
    else violations.push(`${raw.source}: expected ${parsed.expected}, got ${redacted(entry, raw.value)}`);
  }
  const given = new Set(origins.keys());
  const { positionals, hasStrayFlag } = flags;
  return {
    values: values as OptionValues<Table>,
    positionals,
    hasStrayFlag,
    given,
    origins,
    secretVariables,
    violations,
  };
}

/** A secret is never trimmed, because its server may have got the same bytes from the same file. */
function secretFileWarning({ ifEmpty }: Option<unknown>, secret: string): string {
  if (secret === "" && ifEmpty !== undefined) return `the file is empty, so ${ifEmpty}`;
  return secret === secret.trimEnd() ? "" : "the file ends in blank lines or spaces, which count as part of the secret";
}

function redacted(entry: Option<unknown>, value: unknown): string {
  if (entry.secret === true) return "a value that is not shown";
  const text = Array.isArray(value)
    ? `[${value.slice(0, SHOWN_MAX).map(redactedItem).join(",")}]`
    : redactedItem(value);
  return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text;
}

/** Describes a value for an error. Objects and the part of an address before `@` are hidden: they can hold a secret. */
export function redactedItem(value: unknown): string {
  if (typeof value === "string") return `"${value.replace(/^(\w+:\/\/)?.*@/s, "$1…@")}"`;
  return typeof value === "object" && value !== null ? kindOf(value) : String(value);
}

function kindOf(value: unknown): string {
  if (typeof value === "object") return value === null ? "null" : Array.isArray(value) ? "a list" : "an object";
  return typeof value === "string" ? "a text" : `a ${typeof value}`;
}

function readCode(table: OptionTable, inCode: Readonly<Record<string, unknown>>, violations: string[]): RawByKey {
  const raw: RawByKey = new Map();
  for (const [key, value] of Object.entries(inCode)) {
    if (value === undefined) continue;
    if (Object.hasOwn(table, key)) raw.set(key, { value, source: key });
    else if (REMOVED_OPTIONS.has(key)) violations.push(`${key}: ${REMOVED_OPTIONS.get(key)}`);
    else violations.push(`${key}: no such option${suggestClosest(key, Object.keys(table))}`);
  }
  return raw;
}

function readEnvironment(table: OptionTable, environment: Sources["environment"], violations: string[]): RawByKey {
  const raw: RawByKey = new Map();
  for (const [key, entry] of Object.entries(withoutFlagOnly(table))) {
    const plain = environmentName(key, entry);
    const name = environmentNames(key, entry).some((form) => environment[prefixed(form)]) ? prefixed(plain) : plain;
    // "" counts as not given, because Compose files set a variable to "" to leave it out.
    const value = environment[name] || undefined;
    const path = entry.secret === true ? environment[`${name}_FILE`] || undefined : undefined;
    const { secretVariable = "" } = entry;
    const secret = environment[secretVariable] || undefined;
    if (value !== undefined && (path ?? secret) !== undefined) {
      const pair = secret === undefined ? `${name} and ${name}_FILE` : `${secretVariable} and ${name}`;
      violations.push(`${pair}: expected one of them, got both`);
      raw.set(key, REFUSED);
    } else if (secret !== undefined)
      raw.set(key, { value: "", source: secretVariable, variable: new SecretVariable(secretVariable, secret) });
    else if (path !== undefined) readSecretFile(raw, key, `${name}_FILE`, path, violations);
    else if (value !== undefined && !isExactVariable(name, value)) violations.push(`${name}: ${NOT_UTF8}`);
    else if (value !== undefined) raw.set(key, { value, source: name });
  }
  for (const [name, refusal] of REMOVED_VARIABLES) if (environment[name]) violations.push(`${name}: ${refusal}`);
  for (const { name, hint } of unknownVariables(table, environment))
    if (hint !== "") violations.push(`${name}: no such option in the environment${hint}`);
  return raw;
}

/** Lists the `VOUCH_` variables that are not options. `hint` suggests a similar option; it is "" if there is none. */
function unknownVariables(table: OptionTable, environment: Sources["environment"]): { name: string; hint: string }[] {
  const known = Object.entries<Option<unknown>>({ ...nodeOptions, ...postOptions, ...withoutFlagOnly(table) });
  const names = [CONFIG_ENVIRONMENT, ...known.flatMap(([key, entry]) => environmentNames(key, entry).map(prefixed))];
  const asFlag = new Map(
    Object.entries(table).map(([key, entry]) => [
      environmentName(key, entry),
      `; it is only a flag: --${flagName(key, entry)}`,
    ]),
  );
  return Object.entries(environment)
    .filter(([name, value]) => name.startsWith("VOUCH_") && !names.includes(name) && !isCommandVariable(name, value))
    .filter(([name]) => !REMOVED_VARIABLES.has(name))
    .map(([name]) => ({ name, hint: asFlag.get(name) ?? suggestClosest(name, names) }));
}

/**
 * Returns a warning for each `VOUCH_` variable that `loadOptions` ignores: the application's own, and another command's
 * that looks as if it set a flag of this one, as `VOUCH_AT` of `produce` does for `trigger --at`.
 */
export function variableWarnings(table: OptionTable, environment: Sources["environment"]): string[] {
  const unknown = unknownVariables(table, withoutServiceLinks(environment))
    .filter(({ hint }) => hint === "")
    .map(({ name }) => `${name} is ignored: no such option in the environment`);
  const namesakes = Object.entries(table).flatMap(([key, { flagOnly, type }]) => {
    const name = environmentName(key);
    const isNamesake = flagOnly === true && type.placeholder !== "" && COMMAND_VARIABLES.has(name);
    return isNamesake && environment[name]
      ? `${name} is ignored: this command has only the flag --${flagName(key)}`
      : [];
  });
  return [...unknown, ...namesakes];
}

/** Returns the options that the environment and the file can set. */
function withoutFlagOnly(table: OptionTable): OptionTable {
  return Object.fromEntries(Object.entries(table).filter(([, entry]) => entry.flagOnly !== true));
}

/** No error shows a part of the file, which can have secrets. */
function objectInFile(path: string): object {
  const scanner = new JsonScanner({ opensLists: false });
  const [first, second] = [...scanner.scan(readSettingsFile(path)), ...scanner.end()];
  const content: unknown = first === undefined ? undefined : JSON.parse(first.text);
  const got = first === undefined ? "nothing" : kindOf(content);
  if (!isJsonObject(content))
    throw new LineError(first?.line ?? 1, `expected a JSON object with option names as keys, got ${got}`);
  if (second !== undefined) throw new LineError(second.line, "expected one JSON object, got more after it");
  return content;
}

function readFile(path: string, table: OptionTable, known: OptionTable, violations: string[]): RawByKey {
  const raw: RawByKey = new Map();
  let content: object;
  try {
    content = objectInFile(path);
  } catch (error) {
    violations.push(`--config ${path}: ${describeError(error)}`);
    return raw;
  }
  for (const [name, value] of Object.entries(content)) {
    const key = name.endsWith("File") && known[name.slice(0, -4)]?.secret === true ? name.slice(0, -4) : name;
    const source = `${name} in ${path}`;
    if (!Object.hasOwn(known, key) && isCommandOption(name, value)) continue;
    if (REMOVED_OPTIONS.has(key)) violations.push(`${source}: ${REMOVED_OPTIONS.get(key)}`);
    else if (!Object.hasOwn(known, key))
      violations.push(`${source}: no such option${suggestClosest(name, Object.keys(known))}`);
    else if (!Object.hasOwn(table, key)) continue;
    else if (raw.has(key)) violations.push(`${source}: expected ${key} or ${key}File, got both`);
    else if (key === name) raw.set(key, { value, source });
    else readSecretFile(raw, key, source, value, violations);
  }
  return raw;
}
