/** What the tests that also run in Node.js use of `bun:test` and of `Bun`. See `bundle.ts`. */
import { spawn as spawnProcess } from "node:child_process";
import { existsSync } from "node:fs";
import { basename, join } from "node:path";
import { describe as nodeDescribe, test as nodeTest } from "node:test";
import { inspect, isDeepStrictEqual } from "node:util";
import { expect as jestExpect } from "expect";
import { Bun } from "../../../src/sdk/nodejs/stand-ins/globals.ts";
import { loadHashes } from "../../../src/sdk/nodejs/stand-ins/hashes.ts";

export { after as afterAll, afterEach, before as beforeAll } from "node:test";

type Body = (...row: unknown[]) => Promise<void> | void;
type Declare = (title: string, body: () => Promise<void> | void) => unknown;

function withEach(declare: Declare) {
  const one = (title: string, body: Body): void => void declare(title, () => body());
  const each = (rows: readonly unknown[]) => (title: string, body: Body) => {
    for (const row of rows.map((given) => (Array.isArray(given) ? given : [given]))) {
      const left = [...row];
      const fill = (mark: string): string => (mark === "%s" ? String(left.shift()) : inspect(left.shift()));
      one(title.replaceAll(/%[sdjp]/g, fill), () => body(...row));
    }
  };
  return Object.assign(one, { each });
}

export const describe = withEach(nodeDescribe);
export const test = Object.assign(withEach(nodeTest), {
  concurrent: withEach(nodeTest),
  skipIf: (skips: boolean) => withEach(skips ? nodeTest.skip : nodeTest),
});

/** Jest's `expect` takes no message. */
export const expect = Object.assign((value: unknown) => jestExpect(value), jestExpect, {
  unreachable(message: string): never {
    throw new Error(message);
  },
});

const realNow = Date.now;

export function setSystemTime(ms?: number): void {
  Date.now = ms === undefined ? realNow : () => ms;
}

jestExpect.extend({
  toBeWithin: (value: number, first: number, end: number) => ({
    pass: value >= first && value < end,
    message: () => `expected a number from ${first} to below ${end}, got ${value}`,
  }),
  toStartWith: (text: string, start: string) => ({
    pass: text.startsWith(start),
    message: () => `expected a text that starts with ${start}, got ${text}`,
  }),
});

interface SpawnOptions {
  readonly cmd?: string[];
  readonly ipc?: (message: unknown) => void;
  readonly stdin?: "pipe" | "ignore";
}

function spawn(first: string[] | SpawnOptions, options = first as SpawnOptions): object {
  // The source file of a child stands for its bundle, which lies beside this one.
  const toBundle = (word: string): string =>
    word.endsWith("-child.ts") ? join(import.meta.dirname, `${basename(word, ".ts")}.mjs`) : word;
  const [program, ...argv] = (options.cmd ?? (first as string[])).map(toBundle);
  const stdio = options.ipc === undefined ? "pipe" : ["ignore", "inherit", "inherit", "ipc"];
  const child = spawnProcess(program!, argv, { stdio: stdio as "pipe" });
  if (options.ipc !== undefined) child.on("message", options.ipc);
  if (child.stdin !== null) Object.assign(child.stdin, { flush() {} });
  return Object.assign(child, { exited: new Promise((resolve) => child.on("exit", resolve)) });
}

Object.assign(Bun, {
  spawn,
  inspect,
  deepEquals: isDeepStrictEqual,
  nanoseconds: () => Number(process.hrtime.bigint()),
  which: (name: string) =>
    process.env["PATH"]!.split(":")
      .map((folder) => join(folder, name))
      .find(existsSync) ?? null,
});
await loadHashes();
