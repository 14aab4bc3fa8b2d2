/**
 * Nodes of machine code with their handlers compiled in, as `vouch build` makes them, for the cases and the chaos run.
 * A build takes most of a minute, so one executable has all their modules, and a variable says which it loads.
 */
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { buildWorker } from "../../scripts/build.ts";
import { temporaryFolder } from "./servers/processes.ts";

const ROOT = join(import.meta.dir, "../..");
const VARIABLE = "TEST_BUILT_IN_MODULES";

let compiled: { readonly executable: string; readonly modules: ReadonlySet<string> } | null = null;

/** From now on, each `TestNode` that runs only modules of these runs compiled. Disposing removes the executable. */
export async function compileNodes(modules: readonly string[]): Promise<AsyncDisposable> {
  const folder = await temporaryFolder("vouch-compiled");
  const [all, executable] = [join(folder.path, "modules.js"), join(folder.path, "worker")];
  const paths = modules.map((module) => resolve(ROOT, module));
  const loaders = paths.map((path) => JSON.stringify(path)).map((path) => `${path}: () => import(${path})`);
  writeFileSync(
    all,
    `const loaders = { ${loaders.join()} };
    const modules = await Array.fromAsync(JSON.parse(process.env.${VARIABLE}), (path) => loaders[path]());
    export default modules.flatMap((module) => module.default);`,
  );
  process.stderr.write("compiling the nodes\n");
  await buildWorker(executable, all);
  compiled = { executable, modules: new Set(paths) };
  return folder;
}

/** Returns what runs in place of `node.ts run MODULES… FLAGS…`, or null if the sources must. */
export function compiledCommand(
  argv: readonly string[],
): { readonly command: string[]; readonly env: Record<string, string> } | null {
  if (compiled === null) return null;
  const flagsAt = argv.findIndex((each) => each.startsWith("--"));
  const modules = argv.slice(2, flagsAt).map((module) => resolve(ROOT, module));
  if (argv[0] === "node.ts" && argv[1] === "run" && new Set(modules).isSubsetOf(compiled.modules))
    return {
      command: [compiled.executable, "run", ...argv.slice(flagsAt)],
      env: { [VARIABLE]: JSON.stringify(modules) },
    };
  process.stderr.write(`not compiled: ${argv.slice(0, flagsAt).join(" ")}\n`);
  return null;
}
