/** Checks of the shape of parsed JSON or msgpack, from which the decoders of stored records are put together. */
import { isObject } from "../../util/values.ts";

export type Check = (value: unknown) => boolean;

export const isText: Check = (value) => typeof value === "string";
export const isName: Check = (value) => isText(value) && value !== "";
export const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && Number(value) >= 0;
export const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check);
export const areCounts = listOf(isCount);
export const areTexts = listOf(isText);
export const namedRows = (check: Check): Check =>
  listOf((row) => Array.isArray(row) && isName(row[0]) && check(row[1]));
/** A later version may add items at the end. */
export const tupleOf =
  (...checks: readonly Check[]): Check =>
  (value) =>
    Array.isArray(value) && checks.every((check, i) => check(value[i]));
export const isOneOf =
  (...words: readonly unknown[]): Check =>
  (value) =>
    words.includes(value);
export const orAbsent =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value);

/** Ignores unknown fields: a later version may have written them. */
export function isShaped<T>(checks: { readonly [Name in keyof Required<T>]: Check }): (value: unknown) => value is T {
  const fields = Object.entries<Check>(checks);
  return (value): value is T => isObject(value) && fields.every(([name, check]) => check(value[name]));
}
