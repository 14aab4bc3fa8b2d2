/** Finds out whether a debugger can pause this process, in Bun or in Node.js. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { url } from "node:inspector";

const INSPECT_FLAG = /^--inspect(-wait|-brk)?(=|$)/;

/**
 * True if the inspector is open, also while no debugger is attached. In Bun, `url` knows only of `inspector.open`.
 * `BUN_INSPECT_CONNECT_TO` does not count, because an editor sets it in all of its terminals.
 */
export function isInspected(): boolean {
  if (url() !== undefined) return true;
  if (process.versions["bun"] === undefined) return false;
  const { BUN_INSPECT = "", BUN_OPTIONS = "" } = process.env;
  return (
    BUN_INSPECT !== "" || `${BUN_OPTIONS} ${readCommandLine()}`.split(/[\s\0]/).some((word) => INSPECT_FLAG.test(word))
  );
}

/** The flag of `bun test --inspect` is neither in `process.execArgv` nor in `process.argv`. */
function readCommandLine(): string {
  try {
    return readFileSync("/proc/self/cmdline", "utf8");
  } catch {
    return spawnSync("ps", ["-ww", "-o", "args=", "-p", String(process.pid)], { encoding: "utf8" }).stdout ?? "";
  }
}
