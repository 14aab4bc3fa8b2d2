/**
 * Runs a test file a second time, in Node.js. There `bun:test` is `bun-test.ts`, the package's entry points are those in
 * `lib`, and the rest of `src` has the stand-ins of a node. The examples, and the modules that a test writes, are loaded
 * as they are, and have no `Bun`.
 */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { temporaryProject } from "../project.ts";
import { startProcess } from "../servers/processes.ts";
import { bundleTestFile } from "./bundle.ts";

/** As one suite, so that no test or hook starts while the file still awaits something. */
const MAIN = `import { describe } from "node:test"; describe("Node.js:", () => import(process.argv[2]));`;

/**
 * Call it at the end of the file, with `import.meta.path`. If the file is slow, `inGate` matches the titles that the gate
 * runs in Node.js, or is "none". A long test then runs them all.
 */
export function alsoInNodejs(file: string, inGate?: RegExp | "none"): void {
  if (inGate === undefined) return test("these tests pass in Node.js", () => expectPasses(file));
  test("these tests pass in Node.js [long]", () => expectPasses(file));
  if (inGate === "none") return;
  const filter = [`--test-name-pattern=${inGate.source}`, String.raw`--test-skip-pattern=\[long\]`];
  test("some of these tests pass in Node.js", () => expectPasses(file, ...filter));
}

async function expectPasses(file: string, ...filter: string[]): Promise<void> {
  await using project = await temporaryProject("vouch-in-nodejs");
  const [main, tests] = [join(project.path, "main.mjs"), join(project.path, `${basename(file, ".ts")}.mjs`)];
  writeFileSync(main, MAIN);
  writeFileSync(tests, await bundleTestFile(file));
  const flags = ["--test-reporter=spec", "--test-force-exit", ...filter];
  await using run = startProcess("Node.js", ["node", ...flags, main, tests]);
  expect(await run.exited, run.output()).toBe(0);
  expect(run.output()).toMatch(/pass [1-9]/);
}
