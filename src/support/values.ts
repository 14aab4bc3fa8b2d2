/** Tests and describes values that come from outside. */
import { escapedJson } from "./escape.ts";
import { isRawNumber } from "./exact-numbers.ts";

const SHOWN_MAX = 80;

/** For the "got …" of an error. Does not descend: a value can be nested deeper than the stack. */
export function shown(value: unknown): string {
  if (typeof value === "string")
    return value.length <= SHOWN_MAX ? escapedJson(value) : `a text of ${value.length} characters`;
  if (typeof value === "bigint") return "a BigInt";
  if (typeof value === "function" || typeof value === "symbol") return `a ${typeof value}`;
  if (typeof value !== "object" || value === null) return String(value);
  if (isRawNumber(value)) return value.rawJSON.slice(0, SHOWN_MAX);
  if (Array.isArray(value)) return "a list";
  const kind = kindOf(value);
  if (kind === "Date" && Number.isNaN(Number(value))) return "an invalid Date";
  return `${/^[AEIO]/.test(kind) ? "an" : "a"} ${kind === "Object" ? "object" : kind}`;
}

/** For a field that may be missing, or a list of the wrong length. */
export function shownField(value: unknown): string {
  if (Array.isArray(value)) return `a list of ${value.length}`;
  return value === undefined ? "nothing" : shown(value);
}

/** Unlike `instanceof`, this knows objects of another realm, as in Jest. */
export function kindOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

/** Not a Date, a Map or bytes, which JSON does not write by their fields. */
export function isJsonObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return kindOf(value) === "Object" && !isRawNumber(value);
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** What is no object has no fields. */
export function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return isObject(value) ? value : {};
}

/** Empty if the text is no JSON object. The parser's error is dropped, because it quotes the text. */
export function objectIn(text: string): Readonly<Record<string, unknown>> {
  try {
    return fieldsOf(JSON.parse(text));
  } catch {
    return {};
  }
}
