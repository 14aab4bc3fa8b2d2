/** Writes the commands that Vouch suggests, so that any task id or name stays one argument when it is pasted into a shell. */
import { escapeText } from "./escape.ts";

/** `name` is the subcommand. A positional that begins with a dash would be taken for a flag, so it follows `--`. */
export function commandText(name: string, positionals: readonly string[], flags: readonly string[] = []): string {
  const words = positionals.some((word) => word.startsWith("-"))
    ? [...flags, "--", ...positionals]
    : [...positionals, ...flags];
  return ["vouch", name, ...words.map(shellWord)].join(" ");
}

/** A flag and its value as arguments. A value that begins with a dash could be taken for a flag. */
export function flagWith(flag: string, value: string): readonly string[] {
  return value.startsWith("-") ? [`${flag}=${value}`] : [flag, value];
}

/** Quotes a word for a shell if it needs that. A word with control characters gets the form `$'\x0a'`. */
export function shellWord(word: string): string {
  if (/^[\w@%+:,./-][\w@%+:,./=-]*$/.test(word)) return word;
  if (escapeText(word) === word) return `'${word.replaceAll("'", String.raw`'\''`)}'`;
  const bytes = Array.from(new TextEncoder().encode(word), (byte) => String.fromCharCode(byte)).join("");
  return `$'${bytes.replace(/[^\w .:-]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`)}'`;
}
