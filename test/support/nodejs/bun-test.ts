/** What the shared tests of the backends use of `bun:test` and of `Bun`, for Node.js. See `bundle.ts`. */
import { spawn as spawnProcess } from "node:child_process";
import { existsSync } from "node:fs";
import { basename, join } from "node:path";
import { test as nodeTest } from "node:test";
import { format, isDeepStrictEqual } from "node:util";
import { expect } from "expect";
import { Bun } from "../../../src/sdk/nodejs/stand-ins/globals.ts";
import { loadHashes } from "../../../src/sdk/nodejs/stand-ins/hashes.ts";

export { after as afterAll, before as beforeAll, describe } from "node:test";
export { expect };

type Body = (...row: unknown[]) => Promise<void> | void;

export const test = (title: string, body: Body): void => void nodeTest(title, () => body());
test.each = (rows: readonly unknown[][]) => (title: string, body: Body) => {
  for (const row of rows) test(format(title, ...row.slice(0, title.split("%").length - 1)), () => body(...row));
};

expect.extend({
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
  return Object.assign(child, { exited: new Promise((resolve) => child.on("exit", resolve)) });
}

Object.assign(Bun, {
  spawn,
  deepEquals: isDeepStrictEqual,
  nanoseconds: () => Number(process.hrtime.bigint()),
  which: (name: string) =>
    process.env["PATH"]!.split(":")
      .map((folder) => join(folder, name))
      .find(existsSync) ?? null,
});
await loadHashes();
