/** A user's project, in which Bun and Node.js find `vouch` and the repository's packages by their names. */
import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder, type TemporaryFolder } from "./servers/processes.ts";

const ROOT = join(import.meta.dir, "../..");

export function makeProject(folder: string): void {
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }');
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(ROOT, join(folder, "node_modules/vouch"));
  for (const name of readdirSync(join(ROOT, "node_modules")))
    symlinkSync(join(ROOT, "node_modules", name), join(folder, "node_modules", name));
}

export async function temporaryProject(prefix: string): Promise<TemporaryFolder> {
  const folder = await temporaryFolder(prefix);
  makeProject(folder.path);
  return folder;
}

/** Writes a module into a project, and imports it. */
// oxlint-disable-next-line typescript/no-explicit-any -- as the result of `import`
export function importIn({ path }: { readonly path: string }, name: string, code: string): Promise<any> {
  writeFileSync(join(path, name), code);
  return import(join(path, name));
}
