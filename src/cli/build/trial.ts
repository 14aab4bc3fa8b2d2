/**
 * Loads the task modules in a child process, and reports what came of it. `vouch build` does so twice: from the
 * sources, and in the executable. What fails only in the executable is the build's doing. No handler is called.
 */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import Module from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { registeredSdk } from "../../node/handlers/tracing/sdk.ts";
import { describeError, TaskModuleError } from "../../util/errors.ts";
import type { CliContext } from "../command.ts";
import { loadTasks } from "../task-source.ts";

/** With this first argument, `vouch build` is the child. The file for the result and the modules follow. */
export const TRIAL_ARGUMENT = "vouch:trial";
const TRIAL_MS = 60_000;
const LAST_LINES = 10;

export interface Loaded {
  readonly topics: readonly string[];
  /** The modules have registered an SDK of OpenTelemetry. */
  readonly hasTracing: boolean;
  /** The modules have hooked the module loader, as automatic instrumentation does. */
  readonly hooksLoader: boolean;
  readonly hasDirectHash: boolean;
}

export type TrialResult = Loaded | { readonly errors: readonly string[] };

export interface TrialOptions {
  /** Starts this program, or the executable. */
  readonly command: readonly string[];
  /** Empty for the executable, which is also tried without `node_modules`. */
  readonly modules: readonly string[];
  readonly environment: CliContext["environment"];
}

export async function runTrial({ command, modules, environment }: TrialOptions): Promise<TrialResult> {
  using stack = new DisposableStack();
  const folder = mkdtempSync(join(tmpdir(), "vouch-trial-"));
  stack.defer(() => rmSync(folder, { recursive: true, force: true }));
  const [resultFile, errFile] = [join(folder, "result"), join(folder, "err")];
  const child = Bun.spawn([...command, "build", TRIAL_ARGUMENT, resultFile, ...modules], {
    cwd: modules.length === 0 ? linkAllButPackages(join(folder, "cwd")) : undefined,
    env: environment,
    // A pipe would stay open for as long as a process lives that the module has started.
    stdio: ["ignore", "ignore", Bun.file(errFile)],
    timeout: TRIAL_MS,
    killSignal: "SIGKILL",
  });
  const began = performance.now();
  await child.exited;
  if (await Bun.file(resultFile).exists()) return JSON.parse(readFileSync(resultFile, "utf8")) as TrialResult;
  const what =
    performance.now() - began >= TRIAL_MS - 100
      ? `the import did not end within ${TRIAL_MS / 1_000} s`
      : `the process ended during the import, with ${child.signalCode ?? `exit code ${child.exitCode}`}`;
  return { errors: [what, ...lastLines(readFileSync(errFile, "utf8"))] };
}

/**
 * Runs the demo's tasks on a cell of the executable, whose nodes so use their watchdog and their kill timer. The
 * compiler sees the whole program, so each build has other machine code for them. Returns the errors.
 */
export async function runDemo(executable: string): Promise<string[]> {
  const argv = [executable, "demo", "--tasks", "200", "--nodes", "2", "--no-faults"];
  const child = Bun.spawn(argv, { stdio: ["ignore", "ignore", "pipe"], timeout: TRIAL_MS });
  const [err, code] = await Promise.all([child.stderr.text(), child.exited]);
  return code === 0 ? [] : [`its demo ended with exit code ${code}`, ...lastLines(err)];
}

function lastLines(text: string): string[] {
  return text.split("\n").filter(Boolean).slice(-LAST_LINES);
}

/** A module may read files of the working directory, such as a certificate. Packages must be in the executable. */
function linkAllButPackages(folder: string): string {
  mkdirSync(folder);
  for (const name of readdirSync(".")) if (name !== "node_modules") symlinkSync(resolve(name), join(folder, name));
  return folder;
}

/** The child's side. It ends the process, whatever the modules have left open. */
export async function tryModules([resultFile = "", ...modules]: readonly string[]): Promise<never> {
  const result = await load(modules).catch((error: unknown) => ({
    errors: error instanceof TaskModuleError ? [...error.violations, ...culprit(error.cause)] : [describeError(error)],
  }));
  writeFileSync(resultFile, JSON.stringify(result satisfies TrialResult));
  process.exit();
}

/** A violation names only the user's own files. */
function culprit(thrown: unknown): string[] {
  const name = /node_modules\/(?!.*node_modules\/)((?:@[^/]+\/)?[^/]+)\//.exec(String(Object(thrown).stack))?.[1];
  return name === undefined || name === "vouch" ? [] : [`the error comes from the package ${name}`];
}

async function load(modules: readonly string[]): Promise<Loaded> {
  const before = loaderFunctions();
  const tasks = await loadTasks({ modules, post: null });
  return {
    topics: tasks.map(({ topic }) => topic),
    hasTracing: registeredSdk() !== null,
    hooksLoader: loaderFunctions().some((each, index) => each !== before[index]),
    hasDirectHash: (await loadKeyHash()).isDirect,
  };
}

function loaderFunctions(): unknown[] {
  const { _load, _resolveFilename, prototype } = Module as unknown as Record<string, Record<string, unknown>>;
  return [_load, _resolveFilename, prototype!["require"]];
}
