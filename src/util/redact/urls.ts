/**
 * Cuts URLs out of the text of an error. The path goes too, because a webhook's secret is its path.
 *
 * | an error says                                        | Vouch keeps                         |
 * | ---------------------------------------------------- | ----------------------------------- |
 * | `POST https://me:pw@hooks.example/T1/x7?key=k1: 500` | `POST https://hooks.example/…: 500` |
 * | `bad target https%3A%2F%2Fhooks.example%2FT1%2Fx7`   | `bad target https://hooks.example/…` |
 * | `Cannot GET /orders/4711?api_key=k1`                 | `Cannot GET /orders/4711?…`         |
 * | `Cannot POST /services/T1/x7`                        | `Cannot POST /services/…`           |
 *
 * Without an origin, only its path says which request has failed. So that is kept as far as it has only words and ids.
 */

/** What follows a URL's scheme. Some JSON escapes its slashes. `file:///…` has no host, so it does not match. */
const AFTER_SCHEME = /(?<=[a-z\d]:(?:\/\/|\\\/\\\/))[^\s"<>`/][^\s"<>`]*/gi;
/** A URL from its scheme's colon on, with that colon or a slash percent-encoded once or twice. */
const ENCODED_URL = /(?:%(?:25)?3a(?:\/|%(?:25)?2f)|:%(?:25)?2f)[^\s"<>`]*/gi;
/** `#`, `/`, `:`, `?`, `@`, `[` and `]`. */
const ENCODED_DELIMITER = /%(?:25)?(23|2f|3a|3f|40|5b|5d)/gi;
const HOST_AND_PORT = /^(?:\[[\da-f:.]+\]|[^:]*)(?::\d*)?$/i;
/** At the end of a URL, these belong to the sentence around it. */
const PUNCTUATION = ".,:;!?')}\\";
/** The query of a URL that is quoted without its origin. */
const QUERY = /(?:\?[\w.%[\]-]{1,100}=|%3[Ff][\w.-]{1,100}%3[Dd])[^\s"<>`]*/g;
/** How Node.js and Bun quote a text that is no URL, such as "undefined/hooks/x7". */
const INVALID_URL = /(?<=Failed to parse URL from )\S.*|(?<=^").*(?=" cannot be parsed as a URL)/g;

/** A server quotes a path after its method (Express, Fastify), in a field of its JSON (Nest, Spring), or in words. */
const REQUEST_PATH =
  /(\b(?:GET|HEAD|POST|PUT|PATCH|DELETE)[ :]["'`]?(?=\/)|"(?:path|url|uri|instance)\\?": ?\\?"(?=\\?\/)|requested URL (?=\/)|No static resource )([^\s"<>`?]+)/g;
/** Such as `orders`, `payment_intents`, `v1`, `4711` or `ORD-2027-0042`. */
const PLAIN_SEGMENT = /^(?:|[a-z]{1,15}(?:_[a-z]{1,15})?|v\d{1,2}|(?:[A-Za-z]{1,15}[-_])?\d[\d.-]{0,19})\\?$/;
/** A UUID, or an id such as `ch_3Nk8`. At the end of a POST's path, it may be the secret of a webhook. */
const RANDOM_ID = /^(?:[\da-f]{8}-[\da-f-]{27}|[a-z]{2,4}_[A-Za-z\d]{1,40})\\?$/;
const NO_WEBHOOK = /^(?:GET|HEAD|PUT|PATCH|DELETE)/;

export function redactUrls(text: string): string {
  return text
    .replace(INVALID_URL, "…")
    .replace(ENCODED_URL, decodeDelimiters)
    .replace(AFTER_SCHEME, (rest) => keepingPunctuation(rest, hostOf))
    .replace(QUERY, (query) => keepingPunctuation(query, () => "?…"))
    .replace(REQUEST_PATH, (_, before: string, path: string) => {
      return before + keepingPunctuation(path, (whole) => plainStartOf(whole, !NO_WEBHOOK.test(before)));
    });
}

function decodeDelimiters(encoded: string): string {
  const decoded = encoded.replace(ENCODED_DELIMITER, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)));
  return decoded.startsWith("://") ? decoded : encoded;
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

function plainStartOf(path: string, mayBeWebhook: boolean): string {
  const segments = path.split("/");
  const last = segments.findLastIndex((segment) => segment !== "");
  const cut = segments.findIndex(
    (segment, i) => !PLAIN_SEGMENT.test(segment) && !(RANDOM_ID.test(segment) && !(mayBeWebhook && i === last)),
  );
  return cut < 0 ? path : [...segments.slice(0, cut), "…"].join("/");
}
