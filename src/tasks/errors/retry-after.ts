/** Reads the header `Retry-After` (RFC 9110, section 10.2.3). */

/** One day. A longer pause is almost certainly a wrong unit. */
const PAUSE_MAX_MS = 86_400_000;

const SECONDS = /^\d+(?:\.\d+)?$/;
const HTTP_DATE = /^[A-Z][a-z]{2,8},? [\w -]{6,11} \d\d:\d\d:\d\d (?:GMT|\d{4})$/;

/** Returns `ms` rounded up and cut to one day, or null if it is not a number of at least 0. */
export function clampPauseMs(ms: unknown): number | null {
  return typeof ms === "number" && ms >= 0 ? Math.min(Math.ceil(ms), PAUSE_MAX_MS) : null;
}

/** `headers`: a `Headers` or a plain object. Returns null if the header is missing or cannot be read. */
export function parseRetryAfter(headers: unknown): number | null {
  const text = readHeader(headers, "retry-after");
  if (SECONDS.test(text)) return clampPauseMs(Number(text) * 1_000);
  // The service's clock may differ from this node's.
  const now = parseHttpDate(readHeader(headers, "date")) || Date.now();
  return clampPauseMs(Math.max(0, parseHttpDate(text) - now));
}

/** Returns NaN for anything but an HTTP date. Its oldest form names no zone, and means GMT. */
function parseHttpDate(text: string): number {
  if (!HTTP_DATE.test(text)) return Number.NaN;
  return Date.parse(text.endsWith("GMT") ? text : `${text} GMT`);
}

function readHeader(headers: unknown, name: string): string {
  if (typeof headers !== "object" || headers === null) return "";
  try {
    const value: unknown =
      "get" in headers && typeof headers.get === "function"
        ? headers.get(name)
        : Object.entries(headers).find(([key]) => key.toLowerCase() === name)?.[1];
    const first: unknown = Array.isArray(value) ? value[0] : value;
    return typeof first === "string" || typeof first === "number" ? String(first).trim() : "";
  } catch {
    return ""; // the headers are a proxy, or have a getter that throws
  }
}
