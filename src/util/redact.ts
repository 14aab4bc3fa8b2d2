/**
 * Keeps secrets out of the text of errors. That text goes into the log, the journal, dead letters, spans and HTTP
 * responses, and stays there for years. `errors.ts` applies these functions to all that is thrown.
 *
 * | an error says                                        | Vouch keeps                        |
 * | ---------------------------------------------------- | ---------------------------------- |
 * | `POST https://me:pw@hooks.example/T1/x7?key=k1: 500` | `POST https://hooks.example/…: 500` |
 * | `Cannot GET /pay?api_key=k1`                         | `Cannot GET /pay?…`                |
 * | Drizzle's `Failed query: insert …\nparams: DE89…`    | `Failed query: insert …`           |
 *
 * The path goes too, because a webhook's secret is its path. Every pattern takes linear time.
 */

/** What follows a URL's scheme. Some JSON escapes its slashes. `file:///…` has no host, so it does not match. */
const AFTER_SCHEME = /(?<=[a-z\d]:(?:\/\/|\\\/\\\/))[^\s"<>`/][^\s"<>`]*/gi;
const HOST_AND_PORT = /^(?:\[[\da-f:.]+\]|[^:]*)(?::\d*)?$/i;
/** At the end of a URL, these belong to the sentence around it. */
const PUNCTUATION = ".,:;!?')}\\";
/** The query of a URL that is quoted without its origin. */
const QUERY = /\?[\w.%[\]-]{1,100}=[^\s"<>`]*/g;
/** How Node.js and Bun quote a text that is no URL, such as "undefined/hooks/x7". */
const INVALID_URL = /(?<=Failed to parse URL from )\S.*|(?<=^").*(?=" cannot be parsed as a URL)/g;
/** Drizzle ends its message with the values of the query. */
const PARAMETERS = "\nparams: ";

/** Cuts each URL in a text down to its origin. */
export function redactUrls(text: string): string {
  return text
    .replace(INVALID_URL, "…")
    .replace(AFTER_SCHEME, (rest) => keepingPunctuation(rest, hostOf))
    .replace(QUERY, (query) => keepingPunctuation(query, () => "?…"));
}

function keepingPunctuation(match: string, redact: (text: string) => string): string {
  let end = match.length;
  while (end > 0 && PUNCTUATION.includes(match[end - 1]!)) end--;
  return redact(match.slice(0, end)) + match.slice(end);
}

function hostOf(afterScheme: string): string {
  const [authority = ""] = afterScheme.split(/[/?#\\]/, 1);
  const host = authority.slice(authority.lastIndexOf("@") + 1);
  const rest = afterScheme.slice(authority.length);
  // If a password has a "/", what looks like a host and a port is the user and the start of that password.
  if (rest !== "" && !HOST_AND_PORT.test(host)) return "…";
  return host + (rest.length > 1 ? "/…" : rest);
}

export function withoutQueryParameters(message: string): string {
  const at = message.indexOf(PARAMETERS);
  return at < 0 ? message : message.slice(0, at);
}

/**
 * What to write in place of an object that leads to a request, with its credentials and its body; null for any other.
 * In axios, `response.request` is a stream that keeps the text of its headers, and `response.config` has the options.
 */
export function findPlaceholder(value: object): string | null {
  if ("pipe" in value && typeof value.pipe === "function" && "on" in value) return "[a stream]";
  return isAxiosRequest(value) ? "[a request]" : null;
}

export function isAxiosRequest(value: unknown): value is { readonly baseURL?: unknown; readonly url?: unknown } {
  return typeof value === "object" && value !== null && "validateStatus" in value && "headers" in value;
}
