/** The options of `createClient`, and their validation. The Kafka options are shared with nodes. */
import { type KafkaConfig, kafkaOptions, kafkaViolations } from "../../config/kafka-options.ts";
import type { NodeOptions } from "../../config/node-options.ts";
import { hostName, type OptionType } from "../../config/option-types.ts";
import { ConfigurationError } from "../../util/errors.ts";
import { isJsonObject, shown } from "../../util/values.ts";
import { QUEUE_BYTES_MAX } from "../../tasks/sending/send-queue.ts";

type KafkaOptions = { readonly [Key in keyof Pick<NodeOptions, keyof KafkaConfig>]?: NodeOptions[Key] | undefined };

/** Give `kafkaBrokers`, `node` or both. With both, tasks go to Kafka. Urgent ones and questions go to a node. */
export interface ClientOptions extends KafkaOptions {
  /** The HTTP port of a node, such as `http://127.0.0.1:7480`. Of several, the client uses one that answers. */
  readonly node?: string | URL | readonly (string | URL)[] | undefined;
  /** What the nodes' `--admin-token-file` holds. A function is called for each request, so the token can change. */
  readonly adminToken?: string | (() => string) | undefined;
  /** In place of `adminToken`: what `--client-token-file` holds. It allows only what a client needs. */
  readonly clientToken?: string | (() => string) | undefined;
  /** PEM file with the CAs that sign the nodes' certificates. Changes of it are picked up. Default: the system's. */
  readonly httpCaFile?: string | undefined;
  /** A node's certificate may be for this name instead of the host in `node`. */
  readonly httpServerName?: string | undefined;
  /** How long a call keeps trying. Default: 30,000, and 60,000 for a cancel, which may have to wait for late effects. */
  readonly timeoutMs?: number | undefined;
  /** While sends of this size wait, further sends fail at once. Default: 64 MiB. */
  readonly queueBytesMax?: number | undefined;
}

export type ClientSettings = KafkaConfig & {
  readonly [Name in keyof typeof OWN]: (typeof OWN)[Name]["default"];
} & { readonly cancelTimeoutMs: number };

/** The part of a node's option that a client needs. */
interface Option<T> {
  readonly default: T;
  readonly type: Pick<OptionType<T>, "parse">;
  /** The value can contain a secret, so no message shows it. */
  readonly secret?: boolean;
}

export const TIMEOUT: Option<number> = wholeNumber(30_000, 86_400_000);

/** The cancel of a task that has just failed waits for `effectSettleMs`, which is 30 s by default. */
const CANCEL_TIMEOUT_MS = 60_000;

const TOKEN: Option<string | (() => string)> = {
  ...option("", "a text without spaces, or a function that returns it", (given) =>
    typeof given === "function" ? (given as () => string) : parseToken(given),
  ),
  secret: true,
};

const OWN = {
  node: option<readonly URL[]>([], "a URL like http://127.0.0.1:7480, or a list of them", parseUrls),
  adminToken: TOKEN,
  clientToken: TOKEN,
  httpCaFile: option("", "the path of a file", asText),
  httpServerName: { default: "", type: hostName },
  timeoutMs: TIMEOUT,
  queueBytesMax: wholeNumber(QUEUE_BYTES_MAX, Number.MAX_SAFE_INTEGER),
};

const OPTIONS: Readonly<Record<string, Option<unknown>>> = { ...kafkaOptions, ...OWN };

/** @throws ConfigurationError with every violation */
export function clientSettings(options: unknown): ClientSettings {
  if (!isJsonObject(options))
    throw new ConfigurationError([`createClient: expected { kafkaBrokers } or { node }, got ${safelyShown(options)}`]);
  const violations = Object.keys(options)
    .filter((name) => !Object.hasOwn(OPTIONS, name))
    .map((name) => `unknown option ${shown(name)}; known are ${Object.keys(OPTIONS).join(", ")}`);
  const entries = Object.entries(OPTIONS).map(([name, { type, default: fallback, secret }]) => {
    const given = options[name];
    if (given === undefined || given === fallback) return [name, fallback];
    const parsed = type.parse(given);
    if (parsed.ok) return [name, parsed.value];
    violations.push(`${name}: expected ${parsed.expected}, got ${secret ? "something else" : safelyShown(given)}`);
    return [name, fallback];
  });
  const settings = Object.fromEntries(entries) as ClientSettings;
  if (violations.length === 0) violations.push(...relationViolations(settings, options));
  if (violations.length > 0) throw new ConfigurationError(violations);
  return { ...settings, cancelTimeoutMs: options["timeoutMs"] === undefined ? CANCEL_TIMEOUT_MS : settings.timeoutMs };
}

function relationViolations(settings: ClientSettings, options: Readonly<Record<string, unknown>>): string[] {
  if (settings.kafkaBrokers.length + settings.node.length === 0)
    return ["expected kafkaBrokers, node or both, got neither"];
  if (settings.adminToken !== "" && settings.clientToken !== "")
    return ["expected adminToken or clientToken, got both"];
  return kafkaViolations(settings, new Set(Object.keys(options).filter((key) => options[key] !== undefined)), String);
}

/** `read` returns undefined for a wrong value. */
function option<T>(fallback: NoInfer<T>, expected: string, read: (given: unknown) => T | undefined): Option<T> {
  const parse: OptionType<T>["parse"] = (given) => {
    const value = read(given);
    return value === undefined ? { ok: false, expected } : { ok: true, value };
  };
  return { default: fallback, type: { parse } };
}

/**
 * Returns the trimmed token, or undefined if it is invalid. A token that was read from a file ends with a line break.
 */
export function parseToken(given: unknown): string | undefined {
  const token = asText(given)?.trim();
  return token !== undefined && /^[!-~]*$/.test(token) ? token : undefined;
}

function asText(given: unknown): string | undefined {
  return typeof given === "string" ? given : undefined;
}

/** Describes a value for an error message, without the user and password of a URL. */
function safelyShown(given: unknown): string {
  if (Array.isArray(given)) return `[${given.slice(0, 10).map(safelyShown).join(", ")}]`;
  const value = given instanceof URL ? given.href : given;
  return shown(typeof value === "string" ? value.replace(/[^/]*@/g, "…@") : value);
}

function wholeNumber(byDefault: number, max: number): Option<number> {
  const fits = (given: unknown): given is number =>
    Number.isInteger(given) && Number(given) >= 1 && Number(given) <= max;
  return option(byDefault, `a whole number from 1 to ${max}`, (given) => (fits(given) ? given : undefined));
}

function parseUrls(given: unknown): readonly URL[] | undefined {
  const list: unknown[] = Array.isArray(given) ? given : (asText(given)?.split(",") ?? [given]);
  const urls = list.flatMap((each) => parseUrl(each instanceof URL ? each.href : asText(each)?.trim()) ?? []);
  return urls.length === list.length ? urls : undefined;
}

/** Keeps a path, a user and a password, which a node behind a proxy may need. Returns null for an invalid address. */
function parseUrl(address = ""): URL | null {
  const url = URL.parse(/^[^/]+:\d+$/.test(address) ? `http://${address}` : address);
  if (url === null || !/^https?:$/.test(url.protocol) || url.search !== "") return null;
  url.pathname = url.pathname.replace(/\/*$/, "/");
  return url;
}
