/** Imports the user's task modules for the command line and for a worker, and explains why a module cannot be loaded. */
import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { bunAdvice, describeError, describeSourceLocation } from "../../util/errors.ts";
import type { TaskDefaults, TaskType } from "../definition/task-type.ts";
import { resolveTasks, type TaskSource } from "./resolve.ts";
import { ownImportAdvice } from "./own-imports.ts";

/**
 * Imports the modules and resolves their default exports.
 * @throws TaskModuleError with the errors of all modules
 */
export async function loadTaskModules(paths: readonly string[], defaults?: TaskDefaults): Promise<readonly TaskType[]> {
  const sources: TaskSource[] = [];
  for (const path of paths) sources.push({ name: path, ...(await importDefaultExport(path)) });
  return resolveTasks(sources, defaults);
}

async function importDefaultExport(path: string): Promise<Omit<TaskSource, "name">> {
  const file = resolve(path);
  if (!existsSync(file)) return { violation: `no such file (looked for ${file})` };
  return loadExport(() => import(pathToFileURL(file).href), dirname(file));
}

/** `load` gives a module, or the definitions themselves. Packages are installed in `folder`. */
export async function loadExport(load: () => unknown, folder: string): Promise<Omit<TaskSource, "name">> {
  let module: unknown;
  try {
    module = await load();
  } catch (thrown) {
    // An AggregateError's own message says only how many errors there are.
    const first: unknown = thrown instanceof AggregateError && thrown.errors.length > 0 ? thrown.errors[0] : thrown;
    const more = first === thrown ? "" : `, the first of ${(thrown as AggregateError).errors.length} errors`;
    const what = `throws while it is imported: ${describeError(first)}${describeSourceLocation(first)}${more}`;
    return { violation: `${what}${missingPackageAdvice(first, folder)}${bunAdvice(first)}`, cause: thrown };
  }
  // Node.js gives all exports of a CommonJS file as its default export.
  if (isModule(module) && isModule(module["default"])) module = module["default"];
  if (!isModule(module)) return { exported: module };
  if (module["default"] !== undefined) return { exported: module["default"] };
  const named = Object.keys(module).filter((name) => name !== "default");
  const seen = named.length === 0 ? "it exports nothing" : `it exports ${named.join(", ")}`;
  return { violation: `has no default export (${seen}); write "export default defineTasks({ ... })"` };
}

/** `tsc` and bundlers mark a module that they have turned into CommonJS with `__esModule`. */
function isModule(value: unknown): value is Record<string, unknown> {
  return Object(value)[Symbol.toStringTag] === "Module" || Object(value).__esModule === true;
}

/** Returns advice to append to the error if the import failed for a missing package, and otherwise "". */
function missingPackageAdvice(thrown: unknown, folder: string): string {
  const specifier = /Cannot find (?:package|module) '([^'./][^']*)'/.exec(describeError(thrown))?.[1];
  if (specifier === undefined) return "";
  const name = specifier
    .split("/")
    .slice(0, specifier.startsWith("@") ? 2 : 1)
    .join("/");
  // Bun's message can have only the package's name.
  if (name === "vouch") return `; ${ownImportAdvice((thrown as Partial<ResolveMessage>).specifier ?? specifier)}`;
  return `; packages are looked for in the node_modules folders beside and above it: "npm install ${name}" in ${folder}`;
}
