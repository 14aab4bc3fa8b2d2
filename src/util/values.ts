/** Tests values that come from users or peers, and describes them for error messages. */
import { escapedJson } from "./escape.ts";
import { isRawNumber } from "./exact-numbers.ts";

const SHOWN_MAX = 80;

/**
 * Describes a value for the "got …" of an error. It does not look inside: a value can be nested deeper than the stack.
 */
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

/** Like `shown`, but says "nothing" for a missing field, and gives the length of a list. */
export function shownField(value: unknown): string {
  if (Array.isArray(value)) return `a list of ${value.length}`;
  return value === undefined ? "nothing" : shown(value);
}

/**
 * Returns "Object", "Date", "Map" and so on. Unlike `instanceof`, it works for objects of another realm, as in Jest.
 */
export function kindOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

/** Also true for an error of another realm. */
export function isError(value: unknown): value is Error {
  if (typeof value !== "object" || value === null) return false;
  try {
    return value instanceof Error || kindOf(value) === "Error" || kindOf(value) === "DOMException";
  } catch {
    return false; // a proxy whose traps throw
  }
}

/** True for an object that JSON writes by its fields. False for a list, a Date, a Map or bytes. */
export function isJsonObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return kindOf(value) === "Object" && !isRawNumber(value);
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** False for an instance of a class. Also true for an object of another realm, such as Jest's. */
export function isPlainObject(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Returns the value if it is an object, and otherwise an empty one, so that the caller can read fields safely. */
export function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return isObject(value) ? value : {};
}

/** Empty if the text is no JSON object. The parser's error is dropped, because it quotes the text. */
export function parseObjectOrEmpty(text: string): Readonly<Record<string, unknown>> {
  try {
    return fieldsOf(JSON.parse(text));
  } catch {
    return {};
  }
}
