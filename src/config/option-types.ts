/**
 * The types of options. A type parses a text (flag, environment) or a JSON value (file). If the value is wrong, it
 * returns what it expected instead of throwing, so that all errors can be reported at once.
 */
import { isIP } from "node:net";
import { type Address, formatAddress } from "../util/address.ts";
import { parseIsoTime } from "../util/iso-time.ts";
import { parseByteCount, parseDurationMs, parseRatePerSecond, parseWholeNumber } from "./quantities.ts";

export type Parsed<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly expected: string };

export interface OptionType<T> {
  /** For the help, such as `N` or `HOST:PORT`. "" marks a switch, which takes no value. */
  readonly placeholder: string;
  /** The placeholder of a value that a switch may take after `=`, as in `--inspect[=ADDRESS]`. */
  readonly optionalValue?: string;
  /** The accepted numbers, for the reference. */
  readonly range?: string;
  parse(raw: unknown): Parsed<T>;
  /** Writes a default for the help, where `String` would not do. */
  format?(value: T): string;
}

const accept = <T>(value: T): Parsed<T> => ({ ok: true, value });
const reject = (expected: string): Parsed<never> => ({ ok: false, expected });

/** Removes the spaces and quotes around a value. `docker --env-file` and Windows' `set` keep them in it. */
function stripQuotes(value: string): string {
  return value
    .trim()
    .replace(/^(["'])((?:(?!\1).)*)\1$/s, "$2")
    .trim();
}

/** The text in lower case, or "" if `raw` is no text. */
function keyword(raw: unknown): string {
  return typeof raw === "string" ? stripQuotes(raw).toLowerCase() : "";
}

/** Returns the items of a list, also of one that is written as JSON in a text. A trailing separator is ignored. */
function splitItems(raw: unknown): readonly string[] {
  if (Array.isArray(raw)) return raw.map((item: unknown) => (typeof item === "string" ? stripQuotes(item) : ""));
  if (typeof raw !== "string") return [];
  const list = stripQuotes(raw).replace(/^\[\s*(["'].*)\]$/s, "$1");
  const items = list.split(/[,;]|(?<=:\d{1,5})\s+(?=[^\s,;])/).map(stripQuotes);
  return items.at(-1) === "" ? items.slice(0, -1) : items;
}

export function integer(min: number, max: number = Number.MAX_SAFE_INTEGER): OptionType<number> {
  const hasMax = max < Number.MAX_SAFE_INTEGER;
  const expected = hasMax ? `a whole number between ${min} and ${max}` : `a whole number of at least ${min}`;
  return {
    placeholder: "N",
    range: hasMax ? `${min} to ${max}` : `from ${min}`,
    parse(raw) {
      const value = typeof raw === "string" ? parseWholeNumber(stripQuotes(raw)) : raw;
      const isValid = typeof value === "number" && Number.isSafeInteger(value) && value >= min && value <= max;
      return isValid ? accept(value) : reject(expected);
    },
  };
}

function withUnit(plain: OptionType<number>, read: (text: string) => number, example: string): OptionType<number> {
  return {
    ...plain,
    parse(raw) {
      const amount = typeof raw === "string" ? read(stripQuotes(raw)) : Number.NaN;
      const parsed = plain.parse(Number.isNaN(amount) ? raw : amount);
      return parsed.ok ? parsed : reject(`${parsed.expected} ${example}`);
    },
  };
}

export function milliseconds(min: number, max: number): OptionType<number> {
  return withUnit(integer(min, max), parseDurationMs, "(ms, or with a unit such as 30s)");
}

export function byteCount(min: number, max: number): OptionType<number> {
  return withUnit(integer(min, max), parseByteCount, "(bytes, or with a unit such as 256MB or 256MiB)");
}

/** `30/min` gives 0.5. */
export function perSecond(max: number): OptionType<number> {
  const plain = integer(1, max);
  return {
    ...plain,
    range: `above 0, up to ${max}`,
    parse(raw) {
      const rate = typeof raw === "string" ? parseRatePerSecond(stripQuotes(raw)) : Number.NaN;
      const parsed = rate > 0 && rate <= max ? accept(rate) : plain.parse(raw);
      return parsed.ok ? parsed : reject(`${parsed.expected} (per second, or with a unit such as 30/min)`);
    },
  };
}

/** Like `perSecond`, but also reads `0.5`. */
export function decimalPerSecond(max: number): OptionType<number> {
  const whole = perSecond(max);
  return {
    ...whole,
    parse(raw) {
      const rate = /^\d*\.\d+$/.test(String(raw)) ? Number(raw) : Number.NaN;
      const parsed = rate > 0 && rate <= max ? accept(rate) : whole.parse(raw);
      return parsed.ok ? parsed : reject(`a number above 0 and up to ${max}, such as 10, 0.5 or 30/min`);
    },
  };
}

export function fraction(min: number, max: number): OptionType<number> {
  return {
    placeholder: "NUMBER",
    range: `above ${min}, below ${max}`,
    parse(raw) {
      const value = typeof raw === "string" && stripQuotes(raw) !== "" ? Number(stripQuotes(raw)) : raw;
      const isValid = typeof value === "number" && value > min && value < max;
      return isValid ? accept(value) : reject(`a number between ${min} and ${max}, both excluded`);
    },
  };
}

export function text(placeholder: string, pattern: RegExp = /^/, expected: string = "a text"): OptionType<string> {
  return {
    placeholder,
    parse: (raw) => (typeof raw === "string" && pattern.test(raw) ? accept(raw) : reject(expected)),
  };
}

export const filePath: OptionType<string> = text("FILE", /\S/, "the path of a file");

/** Like `text`, but removes spaces and quotes around the value. Use it only with a pattern that allows neither. */
export function name(placeholder: string, pattern: RegExp, expected: string): OptionType<string> {
  const type = text(placeholder, pattern, expected);
  return { ...type, parse: (raw) => type.parse(typeof raw === "string" ? stripQuotes(raw) : raw) };
}

export const toggle: OptionType<boolean> = {
  placeholder: "",
  parse(raw) {
    if (raw === true || raw === 1 || /^(true|yes|on|1)$/.test(keyword(raw))) return accept(true);
    if (raw === false || raw === 0 || /^(false|no|off|0)$/.test(keyword(raw))) return accept(false);
    return reject("true or false");
  },
};

function isWord(raw: unknown, word: string): boolean {
  return keyword(raw).replaceAll("_", "-") === word.toLowerCase().replaceAll("_", "-");
}

export function choice<const W extends string>(
  words: readonly W[],
  synonyms: Readonly<Record<string, NoInfer<W>>> = {},
): OptionType<W> {
  const meanings = [...words.map((word) => [word, word] as const), ...Object.entries(synonyms)];
  return {
    placeholder: words.join("|"),
    parse(raw) {
      const word = meanings.find(([spelling]) => isWord(raw, spelling))?.[1];
      return word === undefined ? reject(`one of ${words.join(", ")}`) : accept(word);
    },
  };
}

/** One or more of the words, separated by commas. */
export function choices<const W extends string>(words: readonly W[]): OptionType<readonly W[]> {
  return {
    placeholder: "WORD,…",
    parse(raw) {
      const given = splitItems(raw);
      const found = words.filter((word) => given.some((item) => isWord(item, word)));
      return found.length === given.length && found.length > 0 ? accept(found) : reject(`some of ${words.join(",")}`);
    },
  };
}

/** About 3,000 years. */
const DURATION_MS_MAX = 1e14;

/** Returns milliseconds since 1970, or null if the text is not a time. `15m` is 15 minutes ago. Without a zone: UTC. */
export function parsePastMoment(text: string, nowMs: number): number | null {
  return parseTimeOrDuration(stripQuotes(text).replace(/(?<=[a-z]) ago$/i, ""), nowMs, -1);
}

/** Like `parsePastMoment`, but `15m` is 15 minutes from now. */
export function parseFutureMoment(text: string, nowMs: number): number | null {
  return parseTimeOrDuration(stripQuotes(text).replace(/^(in |\+)(?=[\d.]+ ?[a-z])/i, ""), nowMs, 1);
}

function parseTimeOrDuration(text: string, nowMs: number, direction: 1 | -1): number | null {
  if (text.toLowerCase() === "now") return nowMs;
  if (/^\d{13}$/.test(text)) return Number(text);
  const durationMs = parseDurationMs(text);
  if (durationMs <= DURATION_MS_MAX) return nowMs + direction * Math.round(durationMs);
  const ms = /^\w/.test(text) ? parseIsoTime(text) : Number.NaN; // only years of four digits
  return Number.isNaN(ms) ? null : ms;
}

function momentType(read: typeof parsePastMoment): OptionType<string> {
  return {
    placeholder: "SPAN|TIME",
    parse(raw) {
      if (typeof raw === "string" && read(raw, 0) !== null) return accept(raw);
      const isDate = typeof raw === "string" && /^\d{4}-\d\d-\d\d/.test(raw);
      if (isDate && /\d (?!UTC|GMT)[A-Z]{2,5}$/i.test(raw))
        return reject("a time of 24 hours, in UTC or with an offset such as +01:00");
      return reject(`90s, 15m, 1h or 7d, or a time${isDate ? " that exists," : ""} such as 2026-12-23T21:40 (UTC)`);
    },
  };
}

/** A text that `parsePastMoment` can read. */
export const moment: OptionType<string> = momentType(parsePastMoment);
/** A text that `parseFutureMoment` can read. */
export const futureMoment: OptionType<string> = momentType(parseFutureMoment);

/** Reads `host:port` or `[ipv6]:port`. */
export function parseAddress(value: string): Address | null {
  const match = /^(?:\[([0-9A-Fa-f:.]+)\]|([^\s:[\]/]+)):(\d{1,5})$/.exec(value);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  return host === undefined || port > 65_535 ? null : { host, port };
}

function isAddress(raw: unknown): raw is Address {
  return typeof raw === "object" && raw !== null && "host" in raw && typeof raw.host === "string" && "port" in raw;
}

export const listenAddress: OptionType<Address> = {
  placeholder: "HOST:PORT",
  parse(raw) {
    const given = isAddress(raw) ? formatAddress(raw) : typeof raw === "string" ? stripQuotes(raw) : "";
    // As in other servers, `:7400` is that port on every address of the machine.
    const address = parseAddress(given.replace(/^:/, "0.0.0.0:"));
    return address === null ? reject("host:port with a port between 0 and 65535") : accept(address);
  },
  format: formatAddress,
};

export const listenAddressOrOff: OptionType<Address | null> = {
  placeholder: "HOST:PORT|off",
  parse(raw) {
    if (/^(off|false|none)$/.test(keyword(raw)) || raw === false || raw === null) return accept(null);
    const parsed = listenAddress.parse(
      typeof raw === "string" ? stripQuotes(raw).replace(/^http:\/\/(.*?)\/?$/i, "$1") : raw,
    );
    return parsed.ok ? parsed : reject(`${parsed.expected}, or off`);
  },
  format: (value) => (value === null ? "off" : formatAddress(value)),
};

/** An IPv6 address may stand in brackets. */
export const hostName: OptionType<string> = {
  placeholder: "HOST",
  parse(raw) {
    const host = typeof raw === "string" ? stripQuotes(raw).replace(/^\[(.+)\]$/, "$1") : null;
    const isValid = host !== null && (/^[\p{L}\d_.-]*$/u.test(host) || (isIP(host) === 6 && !host.includes("%")));
    return isValid ? accept(host) : reject("one host name or IP address, without a port");
  },
};

const SERVERS = "host:port, with more of them after commas";
const HOST_ALONE = /^(?!\d+$)([\w.-]+|\[[\dA-Fa-f:.]+\])$/;
const KAFKA_PORT = 9092;

function isServer(address: string): boolean {
  return (parseAddress(address)?.port ?? 0) > 0;
}

/** Kafka brokers. */
export const addressList: OptionType<readonly string[]> = {
  placeholder: "HOST:PORT,…",
  parse(raw) {
    if (Array.isArray(raw) && raw.length === 0) return accept([]);
    const items = splitItems(raw);
    // Such a scheme is refused. Ignoring it would connect without the encryption or login that it asks for.
    if (items.some((item) => /^[\w+]*(ssl|sasl|tls)\w*:\/\//i.test(item)))
      return reject("host:port without SSL:// or SASL_…://, because TLS and SASL have options of their own");
    const addresses = items
      .map((item) => item.replace(/^(?:plaintext|kafka|tcp):\/\/(.*?)\/?$/i, "$1"))
      .map((item) => (HOST_ALONE.test(item) ? `${item}:${KAFKA_PORT}` : item));
    return addresses.length > 0 && addresses.every(isServer) ? accept(addresses) : reject(SERVERS);
  },
};

/** The format of ZooKeeper's own clients: `host:port,host:port/path`. */
export const connectString: OptionType<string> = {
  placeholder: "HOST:PORT,…[/PATH]",
  parse(raw) {
    const items = splitItems(raw).map((item) => item.replace(/^(zk|zookeeper|tcp):\/\//i, ""));
    const [, list = "", path = ""] = /^([^/]*)(\/[^\s,]*)?$/.exec(items.join(",")) ?? [];
    const isValid = list.split(",").every((server) => HOST_ALONE.test(server) || isServer(server));
    return isValid ? accept(list + path) : reject(`${SERVERS} and perhaps a path`);
  },
};

/** By default a node speaks plain HTTP, so `host:port` is enough. Port 443 is a proxy's, and needs its scheme. */
export const nodeUrl: OptionType<string> = {
  placeholder: "URL",
  parse(raw) {
    const given = typeof raw === "string" ? stripQuotes(raw) : "";
    if (/^https?:\/\/\S+$/i.test(given)) return accept(given);
    const isPlain = isServer(given) && !given.endsWith(":443");
    return isPlain ? accept(`http://${given}`) : reject("a URL such as http://127.0.0.1:7480");
  },
};
