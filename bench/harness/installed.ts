/** Turns sources into the package as users install it, with the bundles that `npm pack` adds. */
import { cpSync, existsSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { findBundle } from "../../src/util/files/own-package.ts";
import { temporaryFolder } from "../../test/support/servers/processes.ts";
import { ROOT } from "./vouch-process.ts";

/** Today's are copied too, so that `import "vouch"` in a benchmark's own files means this package. */
const BENCH_FILES = ["bench", "test/support"];

/** Returns the package's folder. A commit that packs no bundles gets none. */
export async function installedFrom(sources: string): Promise<string> {
  const { path } = await temporaryFolder("vouch-installed");
  const { files } = (await Bun.file(join(sources, "package.json")).json()) as { files: string[] };
  for (const name of ["package.json", ...files.filter((each) => each !== "bundles")])
    cpSync(join(sources, name), join(path, name), { recursive: true });
  for (const name of BENCH_FILES) cpSync(join(ROOT, name), join(path, name), { recursive: true });
  symlinkSync(join(sources, "node_modules"), join(path, "node_modules"));
  if (existsSync(join(sources, "scripts/bundle.ts")))
    await Bun.$`${process.execPath} scripts/bundle.ts ${join(path, "bundles")}`.cwd(sources).quiet();
  return path;
}

/** The script of the command `vouch`, in a package or in sources. */
export function commandIn(root: string): string {
  return findBundle(root, "vouch.cjs") ?? join(root, "node.ts");
}
