/** Reads JSON without rounding an integer. A JavaScript number has 53 bits; account numbers and nanoseconds have 64. */
import { asDigits } from "../../util/exact-numbers.ts";
import { notUtf8, decodeUtf8Strictly, withoutByteOrderMark } from "../../util/utf8.ts";

const MAY_BE_LARGE = /\d{16}/;
const INTEGER = /^-?\d+$/;
/** The time to read an integer grows with the square of its length. */
const DIGITS_MAX = 1_000;

/**
 * Reads JSON as a definition without `decode` does. An integer beyond ±(2^53 - 1) becomes a bigint, and
 * `JSON.stringify` writes the object or array that has it with the same digits.
 *
 * @throws SyntaxError if `json` is not JSON in UTF-8, TypeError if it is null
 */
export function parseJson<T = unknown>(json: Uint8Array | string | null): T {
  const text = typeof json === "string" ? json : decodeText(json);
  try {
    return (MAY_BE_LARGE.test(text) ? JSON.parse(text, keepExact) : JSON.parse(text)) as T;
  } catch (error) {
    // Node.js quotes the text around the mistake. That would bring a payload into the log, so there is no `cause`. The
    // word "JSON" must stay: `mayHaveLostResponse` recognises an unreadable response by it.
    if (error instanceof SyntaxError && error.message.endsWith(" is not valid JSON"))
      throw new SyntaxError(`${/^Unexpected token '.+?', /s.exec(error.message)?.[0] ?? ""}the text is not valid JSON`);
    throw error;
  }
}

function decodeText(bytes: Uint8Array | null): string {
  if (!ArrayBuffer.isView(bytes))
    throw new TypeError(`parseJson: expected bytes or a text, got ${bytes === null ? "null" : typeof bytes}`);
  const text = decodeUtf8Strictly(bytes);
  if (text === null) throw new SyntaxError(notUtf8(bytes));
  return withoutByteOrderMark(text);
}

/** A reviver for `JSON.parse`: turns an integer that a number cannot hold into a bigint, from its source text. */
function keepExact(this: object, key: string, value: unknown, context?: { readonly source: string }): unknown {
  if (typeof value !== "number" || Math.abs(value) <= Number.MAX_SAFE_INTEGER) return value;
  const field = key === "" ? "the value" : `the field ${JSON.stringify(key.slice(0, 60))}`;
  const { source } = context!;
  if (!INTEGER.test(source)) return value;
  const digits = source.length - (value < 0 ? 1 : 0);
  if (digits > DIGITS_MAX) throw new RangeError(`${field} has ${digits} digits, expected at most ${DIGITS_MAX}`);
  // `JSON.stringify` refuses a bigint, and many handlers pass their payload on.
  if (!Object.hasOwn(this, "toJSON")) Object.defineProperty(this, "toJSON", WITH_DIGITS);
  return BigInt(source);
}

const WITH_DIGITS: PropertyDescriptor = {
  configurable: true,
  writable: true,
  value(this: object): unknown {
    if (Array.isArray(this)) return this.map(asDigits);
    return Object.fromEntries(Object.entries(this).map(([key, value]) => [key, asDigits(value)]));
  },
};
