/**
 * Nodes of machine code with their handlers compiled in, as `vouch build` makes them, for the cases and the chaos run.
 * A build takes most of a minute, so one executable has all their modules, and a variable says which it loads.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { buildWorker } from "../../scripts/build.ts";
import { temporaryFolder } from "./servers/processes.ts";

const ROOT = join(import.meta.dir, "../..");
const VARIABLE = "TEST_BUILT_IN_MODULES";

/** `modules` has the paths of the modules in the executable, by their source text. */
let compiled: { readonly executable: string; readonly modules: ReadonlyMap<string, string> } | null = null;

/**
 * From now on, each `TestNode` runs compiled, unless it names its own command. `sources` are the texts of modules that
 * a test will write only later. Disposing removes the executable.
 */
export async function compileNodes(
  modules: readonly string[],
  sources: readonly string[] = [],
): Promise<AsyncDisposable> {
  const folder = await temporaryFolder("vouch-compiled");
  const [all, executable] = [join(folder.path, "modules.js"), join(folder.path, "worker")];
  const paths = modules.map((module) => resolve(ROOT, module));
  for (const [index, source] of sources.entries()) {
    const path = join(folder.path, `written-${index}.ts`);
    writeFileSync(path, source);
    paths.push(path);
  }
  const loaders = paths.map((path) => JSON.stringify(path)).map((path) => `${path}: () => import(${path})`);
  writeFileSync(
    all,
    `const loaders = { ${loaders.join()} };
    const modules = await Array.fromAsync(JSON.parse(process.env.${VARIABLE}), (path) => loaders[path]());
    export default modules.flatMap((module) => module.default);`,
  );
  process.stderr.write("compiling the nodes\n");
  await buildWorker(executable, all);
  compiled = { executable, modules: new Map(paths.map((path) => [readFileSync(path, "utf8"), path])) };
  return folder;
}

/** Returns what runs in place of `node.ts run MODULES… FLAGS…`, or null unless the nodes are compiled. */
export function compiledCommand(
  argv: readonly string[],
): { readonly command: string[]; readonly env: Record<string, string> } | null {
  if (compiled === null) return null;
  const { executable, modules } = compiled;
  const flagsAt = argv.findIndex((each) => each.startsWith("--"));
  const paths = argv.slice(2, flagsAt).map((module) => modules.get(readFileSync(resolve(ROOT, module), "utf8")));
  if (argv[0] !== "node.ts" || argv[1] !== "run" || paths.includes(undefined))
    throw new Error(`expected a node whose modules are compiled in, got ${argv.slice(0, flagsAt).join(" ")}`);
  return { command: [executable, "run", ...argv.slice(flagsAt)], env: { [VARIABLE]: JSON.stringify(paths) } };
}
