/** Values of a benchmark's options. */
import { statSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";

/** Ends a benchmark with its message alone. */
export class UsageError extends Error {}

/** A benchmark's help is the comment at the top of its file. */
export async function helpOf(name: string): Promise<string> {
  const source = await Bun.file(join(import.meta.dir, "..", name, "main.ts")).text();
  const comment = source.slice("/**".length, source.indexOf("*/"));
  return comment.replaceAll(/^ \* ?/gm, "").trim();
}

/** The results are written after minutes of measuring. A wrong path must not cost them. */
export function refuseFolders(args: readonly string[]): void {
  const file = { type: "string" } as const;
  const { values } = parseArgs({ args: [...args], options: { json: file, svg: file }, strict: false });
  for (const option of ["json", "svg"]) {
    const path = values[option];
    if (typeof path === "string" && statSync(path, { throwIfNoEntry: false })?.isDirectory() === true)
      throw new UsageError(`--${option}: expected a file, got the folder ${JSON.stringify(path)}`);
  }
}

export function wholeNumber(option: string, text: string | undefined, byDefault: number, above = 0): number {
  const value = Number(text ?? byDefault);
  if (Number.isSafeInteger(value) && value > above) return value;
  throw new UsageError(`--${option}: expected a whole number above ${above}, got ${JSON.stringify(text)}`);
}

export type CoordinatorKind = "zookeeper" | "kafka";

export function coordinatorOf(text = "zookeeper"): CoordinatorKind {
  if (text === "zookeeper" || text === "kafka") return text;
  throw new UsageError(`--coordinator: expected zookeeper or kafka, got ${JSON.stringify(text)}`);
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
