/** Imports the user's task modules for the command line, and explains why a module cannot be loaded. */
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
  let module: Record<string, unknown>;
  try {
    module = (await import(pathToFileURL(file).href)) as Record<string, unknown>;
  } catch (thrown) {
    // An AggregateError's own message says only how many errors there are.
    const first: unknown = thrown instanceof AggregateError && thrown.errors.length > 0 ? thrown.errors[0] : thrown;
    const more = first === thrown ? "" : `, the first of ${(thrown as AggregateError).errors.length} errors`;
    const what = `throws while it is imported: ${describeError(first)}${describeSourceLocation(first)}${more}`;
    return { violation: `${what}${missingPackageAdvice(first, file)}${bunAdvice(first)}`, cause: thrown };
  }
  if (module["default"] !== undefined) return { exported: module["default"] };
  const named = Object.keys(module).filter((name) => name !== "default");
  const seen = named.length === 0 ? "it exports nothing" : `it exports ${named.join(", ")}`;
  return { violation: `has no default export (${seen}); write "export default defineTasks({ ... })"` };
}

/** Returns advice to append to the error if the import failed for a missing package, and otherwise "". */
function missingPackageAdvice(thrown: unknown, file: string): string {
  const specifier = /Cannot find (?:package|module) '([^'./][^']*)'/.exec(describeError(thrown))?.[1];
  if (specifier === undefined) return "";
  const name = specifier
    .split("/")
    .slice(0, specifier.startsWith("@") ? 2 : 1)
    .join("/");
  // Bun's message can have only the package's name.
  if (name === "vouch") return `; ${ownImportAdvice((thrown as Partial<ResolveMessage>).specifier ?? specifier)}`;
  return `; packages are looked for in the node_modules folders beside and above it: "npm install ${name}" in ${dirname(file)}`;
}
