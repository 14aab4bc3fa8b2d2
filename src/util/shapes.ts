/** Checks of the shape of parsed JSON or msgpack, from which the decoders of stored records are put together. */
import { isObject } from "./values.ts";

export type Check = (value: unknown) => boolean;
export type Guard<T> = (value: unknown) => value is T;
/** The type that a check proves. With it, a stored record is described once: by its check. */
export type Checked<C> = C extends Guard<infer T> ? T : unknown;

export const isText = (value: unknown): value is string => typeof value === "string";
export const isName = (value: unknown): value is string => isText(value) && value !== "";
export const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && Number(value) >= 0;
export const listOf =
  <C extends Check>(check: C) =>
  (value: unknown): value is readonly Checked<C>[] =>
    Array.isArray(value) && value.every(check);
export const areCounts = listOf(isCount);
export const areTexts = listOf(isText);
export const namedRows = <C extends Check>(check: C) =>
  listOf((row): row is readonly [string, Checked<C>] => Array.isArray(row) && isName(row[0]) && check(row[1]));
export const valuesOf =
  <C extends Check>(check: C) =>
  (value: unknown): value is Readonly<Record<string, Checked<C>>> =>
    isObject(value) && Object.values(value).every(check);
/** A later version may add items at the end. */
export const tupleOf =
  (...checks: readonly Check[]): Check =>
  (value) =>
    Array.isArray(value) && checks.every((check, i) => check(value[i]));
export const isOneOf =
  <const Word>(...words: readonly Word[]) =>
  (value: unknown): value is Word =>
    words.includes(value as Word);
export const orAbsent =
  <C extends Check>(check: C) =>
  (value: unknown): value is Checked<C> | undefined =>
    value === undefined || check(value);

/** Ignores unknown fields: a later version may have written them. */
export function isShaped<T>(checks: { readonly [Name in keyof Required<T>]: Check }): (value: unknown) => value is T {
  const fields = Object.entries<Check>(checks);
  return (value): value is T => isObject(value) && fields.every(([name, check]) => check(value[name]));
}

type OptionalNames<Checks> = {
  [Name in keyof Checks]: undefined extends Checked<Checks[Name]> ? Name : never;
}[keyof Checks];
type Fields<Checks> = { readonly [Name in keyof Checks]: Checked<Checks[Name]> };
/** The object that these checks describe. A field that may be absent is optional. */
export type Shape<Checks> = Omit<Fields<Checks>, OptionalNames<Checks>> & Partial<Fields<Checks>>;

/** Like `isShaped`, for a record whose type follows from its checks. */
export function objectOf<Checks extends Record<string, Check>>(checks: Checks): Guard<Shape<Checks>> {
  return isShaped<object>(checks) as Guard<Shape<Checks>>;
}
