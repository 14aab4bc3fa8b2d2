/** Validates single fields of a task definition. Each function returns its error messages; a missing field has none. */
import { shownField } from "../../util/values.ts";

export function unknownKeyViolations(prefix: string, given: object, known: readonly string[]): string[] {
  const advice = `known ${known.length === 1 ? "is" : "are"} ${known.join(", ")}`;
  const unknown = Object.keys(given).filter((key) => !known.includes(key));
  return unknown.map((key) => `${prefix}unknown key ${shownField(key)}; ${advice}`);
}

export function choiceViolations(name: string, given: unknown, words: readonly string[]): string[] {
  if (given === undefined || words.includes(given as string)) return [];
  const expected = words.map((word) => `"${word}"`).join(", ");
  return [`${name}: expected ${expected.replace(/, (?=[^,]*$)/, " or ")}, got ${shownField(given)}`];
}

export function integerViolations(name: string, given: unknown, min: number, max: number): string[] {
  if (given === undefined || (Number.isInteger(given) && isBetween(given, min, max))) return [];
  return [`${name}: expected a whole number from ${min} to ${max}, got ${shownField(given)}`];
}

export function isBetween(value: unknown, min: number, max: number): boolean {
  return typeof value === "number" && value >= min && value <= max;
}
