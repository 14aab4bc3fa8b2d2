/** Runs the shell blocks of an example's README, with free ports, shorter times, and waits instead of each `sleep`. */
import { readdir, readFile } from "node:fs/promises";
import { spawn } from "node:child_process";
import { join, resolve } from "node:path";
import { childEnvironment, freePorts } from "../../../src/cli/demo/cell.ts";
import { DEMO_TIMING } from "../../../src/cli/demo/plan.ts";
import { environmentName } from "../../../src/config/option.ts";
import { nodeOptions } from "../../../src/config/option-table.ts";
import { blocks } from "../docs/markdown.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { BUN, type Runtime } from "../../support/nodejs/runtimes.ts";

export const ROOT = resolve(import.meta.dir, "../../..");
const README_MS = 100_000;

export interface Followed {
  readonly code: number;
  readonly out: string;
  readonly err: string;
  readonly leftOver: boolean;
  dataFolder(): Promise<string>;
  lines(file: string): Promise<string[]>;
  [Symbol.asyncDispose](): Promise<void>;
}

interface FollowOptions {
  /** Runs the nodes and the service. */
  readonly runtime?: Runtime;
  readonly environment?: Readonly<Record<string, string>>;
  readonly mutate?: (script: string) => string;
}

/** Each `sleep` in the README becomes a call of settled.ts. `waits` has the arguments of these calls, in order. */
export async function followReadme(
  example: string,
  waits: readonly string[],
  { mutate = (script: string): string => script, environment = {}, runtime = BUN }: FollowOptions = {},
): Promise<Followed> {
  const folder = await temporaryFolder(`vouch-example-${example}`);
  const readme = await readFile(join(ROOT, "examples", example, "README.md"), "utf8");
  const script = onRuntime(mutate(onFreePorts(blocks(readme, "sh").join("\n"))), runtime);
  const prelude = [
    `waits=(${waits.map((wait) => `"${wait}"`).join(" ")}) waited=0`,
    `sleep() { "${process.execPath}" test/project/examples/settled.ts \${waits[waited]} && waited=$((waited + 1)); }`,
  ].join("\n");
  const ownSession = { detached: true }; // so that `endGroup` ends the script's processes and no others
  const child = spawn("bash", ["-eu", "-o", "pipefail", "-c", `${prelude}\n${script}\nwait`], {
    ...ownSession,
    cwd: ROOT,
    env: childEnvironment({ ...timing(), ...environment, TMPDIR: folder.path, NODE_ENV: "production" }),
    stdio: ["ignore", "pipe", "pipe"],
  });
  const late = setTimeout(() => endGroup(child.pid!), README_MS);
  const [out, err, code] = await Promise.all([
    textOf(child.stdout),
    textOf(child.stderr),
    new Promise<number>((done) => child.on("exit", (status) => done(status ?? -1))),
  ]);
  clearTimeout(late);
  const leftOver = endGroup(child.pid!);
  const dataFolder = async (): Promise<string> => join(folder.path, (await readdir(folder.path))[0]!);
  const lines = async (file: string): Promise<string[]> =>
    (await readFile(join(await dataFolder(), file), "utf8")).split("\n").filter((line) => line !== "");
  return { code, out, err, leftOver, dataFolder, lines, [Symbol.asyncDispose]: () => folder.remove() };
}

export function lastReport(out: string, firstRow: string): Record<string, number> {
  const rows = [...out.slice(out.lastIndexOf(`${firstRow} `)).matchAll(/^(\S.*?) {2,}(\d+)$/gm)];
  return Object.fromEntries(rows.map(([, name, value]) => [name!, Number(value)]));
}

function timing(): Record<string, string> {
  const entries = Object.entries(DEMO_TIMING) as [keyof typeof DEMO_TIMING, number][];
  return Object.fromEntries(entries.map(([key, ms]) => [environmentName(key, nodeOptions[key]), String(ms)]));
}

/** A README starts its nodes on Bun, and its other programs on Node.js. */
export function onRuntime(script: string, runtime: Runtime): string {
  if (runtime === BUN) return script.replaceAll(/^node /gm, "bun ");
  return script.replaceAll("bun run node.ts run examples/", `${runtime.vouch.join(" ")} run "$PWD"/examples/`);
}

function onFreePorts(script: string): string {
  const named = [...new Set([...script.matchAll(/127\.0\.0\.1:([1-9]\d{3,4})/g)].map((match) => match[1]!))];
  const free = freePorts(named.length);
  return named.reduce((text, port, i) => text.replaceAll(`127.0.0.1:${port}`, `127.0.0.1:${free[i]}`), script);
}

function endGroup(pid: number): boolean {
  try {
    process.kill(-pid, "SIGKILL");
    return true;
  } catch {
    return false;
  }
}

async function textOf(stream: NodeJS.ReadableStream): Promise<string> {
  let text = "";
  for await (const chunk of stream) text += String(chunk);
  return text;
}
