/**
 * Puts one bug at a time into a copy of the source, and runs the test that must then fail.
 *
 *   bun test/mutations/try.ts            tries all mutations of the list
 *   bun test/mutations/try.ts R3 r9-lease generation  tries those of rule R3, and the one with the id r9-lease generation
 */
import { cp, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Mutation, mutations } from "./list.ts";
import { fileWith } from "./sources.ts";

const ROOT = join(import.meta.dir, "..", "..");
const RUN_MS_MAX = 60_000;

interface Outcome {
  readonly passed: boolean;
  readonly failedTests: readonly string[];
  readonly output: string;
}

async function copySource(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), "vouch-mutation-"));
  for (const name of ["src", "native-ish", "test", "package.json", "bunfig.toml", "tsconfig.json"]) {
    await cp(join(ROOT, name), join(folder, name), { recursive: true });
  }
  await symlink(join(ROOT, "node_modules"), join(folder, "node_modules"));
  return folder;
}

async function runTest(folder: string, file: string, title = ""): Promise<Outcome> {
  const pattern = `${title.replaceAll(" > ", " ").replace(/[^\w ]/g, ".")}$`;
  const command = [process.execPath, "test", "--timeout=30000", `--test-name-pattern=${pattern}`, file];
  const child = Bun.spawn(command, { cwd: folder, stdout: "pipe", stderr: "pipe" });
  const timer = setTimeout(() => child.kill("SIGKILL"), RUN_MS_MAX);
  const [out, err] = await Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text()]);
  const code = await child.exited;
  clearTimeout(timer);
  const output = out + err;
  const failedTests = [...output.matchAll(/^\(fail\) (.+?)(?: \[[\d.]+m?s\])?$/gm)].map((match) => match[1]!);
  return { passed: code === 0, failedTests, output };
}

/** Returns null if the test failed as it must. Otherwise returns what went wrong. */
async function tryMutation(folder: string, { find, replace, test, title }: Mutation): Promise<string | null> {
  const path = join(folder, fileWith(find));
  const source = await readFile(path, "utf8");
  await writeFile(path, source.split(find).join(replace));
  const outcome = await runTest(folder, test, title);
  await writeFile(path, source);
  if (outcome.passed) return `survived: ${test} passes without the rule`;
  if (outcome.failedTests.includes(title)) return null;
  return `"${title}" did not fail; failed: ${outcome.failedTests.join("; ") || outcome.output.slice(-2_000)}`;
}

async function main(wanted: readonly string[]): Promise<number> {
  const chosen = mutations.filter(
    ({ id, rule }) => wanted.length === 0 || wanted.includes(id) || wanted.includes(rule),
  );
  const folder = await copySource();
  let bad = 0;
  try {
    for (const test of new Set(chosen.map((mutation) => mutation.test))) {
      const { passed, failedTests } = await runTest(folder, test);
      if (passed) continue;
      bad++;
      console.log(`FAILS UNMUTATED ${test}: ${failedTests.join("; ")}`);
    }
    for (const mutation of chosen) {
      const problem = await tryMutation(folder, mutation);
      if (problem !== null) bad++;
      console.log(
        `${problem === null ? "killed  " : "SURVIVED"} ${mutation.id}${problem === null ? "" : `: ${problem}`}`,
      );
    }
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
  console.log(`${chosen.length} mutations, ${bad} problems`);
  return bad === 0 ? 0 : 1;
}

if (import.meta.main) process.exitCode = await main(process.argv.slice(2));
