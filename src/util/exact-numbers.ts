/** Reads and writes JSON without changing the digits of its numbers, for payloads that Vouch only passes on. */

/** `JSON.rawJSON` is not in TypeScript's library yet. */
const RAW = JSON as unknown as {
  readonly rawJSON: (text: string) => unknown;
  readonly isRawJSON: (value: unknown) => boolean;
};

/**
 * `JSON.stringify` writes each number of the result as it stood in `text`. Otherwise the digits of
 * `12345678901234567890` and `1.10` would change. Such a number is an object, for which `isRawNumber` is true.
 */
export function parseKeepingDigits(text: string): unknown {
  return JSON.parse(text, keepDigits);
}

export function isRawNumber(value: unknown): value is { readonly rawJSON: string } {
  return RAW.isRawJSON(value);
}

/** Makes a bigint something that `JSON.stringify` writes as a number with all its digits. */
export function asDigits(value: unknown): unknown {
  return typeof value === "bigint" ? RAW.rawJSON(String(value)) : value;
}

function keepDigits(_name: string, value: unknown, context?: { readonly source: string }): unknown {
  if (typeof value !== "number") return value;
  const { source } = context!;
  return source === String(value) && Math.abs(value) <= Number.MAX_SAFE_INTEGER ? value : RAW.rawJSON(source);
}
