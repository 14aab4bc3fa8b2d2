/**
 * Bun decodes arguments and variables before this program sees them, and replaces bytes that are not UTF-8. Linux keeps
 * the bytes, so a replacement can be told from a U+FFFD that the user wrote. Elsewhere it counts as a replacement.
 */
import { isUtf8 } from "node:buffer";
import { readFileSync } from "node:fs";
import { REPLACEMENT } from "../support/utf8.ts";

export function isExactArgument(argument: string): boolean {
  if (!argument.includes(REPLACEMENT)) return true;
  const bytes = ownBytes("cmdline");
  return bytes !== null && (isUtf8(bytes) || bytes.includes(`\0${argument}\0`));
}

export function isExactVariable(name: string, value: string): boolean {
  return !value.includes(REPLACEMENT) || ownBytes("environ")?.includes(`${name}=${value}\0`) === true;
}

export function ownBytes(file: "cmdline" | "environ"): Buffer | null {
  try {
    return readFileSync(`/proc/self/${file}`);
  } catch {
    return null;
  }
}
