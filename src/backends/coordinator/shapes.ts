/** Checks of the shape of parsed JSON, from which the decoders of stored records are put together. */
import { isObject } from "../../util/values.ts";

export type Check = (value: unknown) => boolean;

export const isText: Check = (value) => typeof value === "string";
export const isName: Check = (value) => isText(value) && value !== "";
export const isCount: Check = (value) => Number.isSafeInteger(value) && Number(value) >= 0;
export const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check);
export const areCounts = listOf(isCount);
export const areTexts = listOf(isText);
export const namedRows = (check: Check): Check =>
  listOf((row) => Array.isArray(row) && isName(row[0]) && check(row[1]));
export const isOneOf =
  (...words: readonly unknown[]): Check =>
  (value) =>
    words.includes(value);
export const orAbsent =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value);

/** Ignores unknown fields: a later version may have written them. */
export function isShaped<T>(checks: { readonly [Name in keyof Required<T>]: Check }): Check {
  const fields = Object.entries<Check>(checks);
  return (value) => isObject(value) && fields.every(([name, check]) => check(value[name]));
}
