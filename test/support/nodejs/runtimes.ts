/** The two runtimes, for a test with one body for both. */
import { VOUCH } from "../program.ts";
import { NODEJS_COMMAND } from "./program.ts";

export interface Runtime {
  readonly name: "Bun" | "Node.js";
  /** Runs a script. */
  readonly program: string;
  /** Starts a node with `run MODULE… FLAG…`. */
  readonly vouch: readonly string[];
}

export const BUN: Runtime = { name: "Bun", program: process.execPath, vouch: VOUCH };
export const NODEJS: Runtime = { name: "Node.js", program: "node", vouch: NODEJS_COMMAND };

/** Rows for `test.each`. */
export const RUNTIMES = [BUN, NODEJS].map((runtime): [string, Runtime] => [runtime.name, runtime]);
/** The same for a slow test, whose title gets the tag on Node.js. */
export const NODEJS_IS_LONG: [string, Runtime][] = [
  ["Bun", BUN],
  ["Node.js [long]", NODEJS],
];
