/** Finds the installed package, its bundles and its Bun, for the entry points that start a node. */
import { existsSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { VouchError } from "../errors.ts";

/** An installation has this file also after a tracer has removed the sources. */
const LIBRARY = "lib/library.cjs";

/** `user` names what needs the package's files. @throws VouchError "usage" if an application has bundled this code */
export function findPackageRoot(user: string): string {
  // This code is in its source file, or in the bundle in `lib`. A CommonJS bundle has a path in place of the URL.
  const own = String(import.meta.url);
  const folder = dirname(own.startsWith("file:") ? fileURLToPath(own) : own);
  const root = [join(folder, ".."), join(folder, "../../..")].find((each) => existsSync(join(each, LIBRARY)));
  if (root !== undefined) return root;
  const remedy = 'mark "vouch" as external in the bundler';
  throw new VouchError("usage", `${user} must be loaded from its package, but was bundled into ${folder}; ${remedy}`);
}

/**
 * Returns a file that `scripts/bundle.ts` has put into the tarball. An install from git has none. In a checkout, which
 * has that script, one can only be left over from an interrupted `npm pack`, and would run old code.
 */
export function findBundle(root: string, name: string): string | undefined {
  return existsSync(join(root, "scripts/bundle.ts")) ? undefined : [join(root, "bundles", name)].find(existsSync);
}

/** Searches as `bin/bun` does, but needs no shell, which some images lack. The last choice is the Bun in PATH. */
export function findBun(root: string): string {
  if (process.versions["bun"] !== undefined) return process.execPath;
  const platform = `${process.platform}-${process.arch === "arm64" ? "aarch64" : process.arch}`;
  const names = [`@oven/bun-${platform}/bin/bun`, `@oven/bun-${platform}-musl/bin/bun`];
  if (existsSync("/etc/alpine-release")) names.reverse();
  for (let folder = realpathSync(root); ; folder = dirname(folder)) {
    const found = [...names, "bun/bin/bun.exe"].map((name) => join(folder, "node_modules", name)).find(existsSync);
    if (found !== undefined || folder === dirname(folder)) return found ?? "bun";
  }
}
