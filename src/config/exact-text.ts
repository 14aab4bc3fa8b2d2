/**
 * Finds arguments and environment variables that were not valid UTF-8. Bun decodes them before this program sees them,
 * and replaces invalid bytes with U+FFFD. On Linux, /proc has the original bytes, so such a replacement can be
 * distinguished from a U+FFFD that the user wrote. Elsewhere, each U+FFFD counts as a replacement.
 */
import { isUtf8 } from "node:buffer";
import { readFileSync } from "node:fs";
import { REPLACEMENT } from "../util/utf8.ts";

export function isExactArgument(argument: string): boolean {
  if (!argument.includes(REPLACEMENT)) return true;
  const bytes = readProcSelf("cmdline");
  return bytes !== null && (isUtf8(bytes) || bytes.includes(`\0${argument}\0`));
}

export function isExactVariable(name: string, value: string): boolean {
  return !value.includes(REPLACEMENT) || readProcSelf("environ")?.includes(`${name}=${value}\0`) === true;
}

function readProcSelf(file: "cmdline" | "environ"): Buffer | null {
  try {
    return readFileSync(`/proc/self/${file}`);
  } catch {
    return null;
  }
}
