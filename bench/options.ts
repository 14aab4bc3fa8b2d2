/** Values of a benchmark's options. */

/** Ends a benchmark with its message alone. */
export class UsageError extends Error {}

export function wholeNumber(option: string, text: string | undefined, byDefault: number): number {
  const value = Number(text ?? byDefault);
  if (Number.isSafeInteger(value) && value > 0) return value;
  throw new UsageError(`--${option}: expected a whole number above 0, got ${JSON.stringify(text)}`);
}

/** The option may be repeated, and may have several names with commas between them. */
export function chosen<Named extends { readonly name: string }>(
  option: string,
  texts: readonly string[] | undefined,
  all: readonly Named[],
): readonly Named[] {
  if (texts === undefined) return all;
  const names = texts.flatMap((text) => text.split(",")).map((name) => name.trim());
  const unknown = names.find((name) => !all.some((each) => each.name === name));
  if (unknown === undefined) return all.filter(({ name }) => names.includes(name));
  const known = all.map(({ name }) => name).join(", ");
  throw new UsageError(`--${option}: expected some of ${known}; got ${JSON.stringify(unknown)}`);
}
