/**
 * `node scripts/setup/packages.mjs [--dev]` runs `npm install` if a package is missing or has another version than
 * package.json names. Only `--dev` adds the development packages. It is plain JavaScript for Node.js, because Bun
 * is one of these packages. All output goes to stderr, so that the next command has stdout to itself.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

/** @type {(folder: string) => Record<string, any> | null} */
function readManifest(folder) {
  const file = join(folder, "package.json");
  return existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : null;
}

/** @type {(withDev: boolean) => boolean} */
function isInstalled(withDev) {
  const { dependencies, devDependencies } = readManifest(ROOT);
  const wanted = Object.entries({ ...dependencies, ...(withDev ? devDependencies : {}) });
  // Every version is exact: "2.2.4", or "npm:preact@11.2.0" for an alias.
  const hasAll = wanted.every(
    ([name, version]) => readManifest(join(ROOT, "node_modules", name))?.version === version.split("@").at(-1),
  );
  return hasAll && spawnSync("sh", ["bin/bun", "--version"], { cwd: ROOT }).status === 0;
}

/** @type {(command: string, ...args: string[]) => void} */
function runOrExit(command, ...args) {
  const { status, signal, error } = spawnSync(command, args, { cwd: ROOT, stdio: ["ignore", 2, 2] });
  if (status === 0) return;
  console.error(`"${[command, ...args].join(" ")}" failed: ${error?.message ?? signal ?? `exit code ${status}`}`);
  process.exit(1);
}

/** @type {() => boolean} */
function hasDevPackages() {
  return Object.keys(readManifest(ROOT).devDependencies).some((name) => existsSync(join(ROOT, "node_modules", name)));
}

const needsDev = process.argv.includes("--dev");
if (!isInstalled(needsDev)) {
  console.error("Installing the npm packages, Bun among them.");
  // `--omit=dev` would remove the development packages that are there.
  const dev = needsDev || hasDevPackages() ? "--include=dev" : "--omit=dev";
  // The flags overrule NODE_ENV=production, and the silence of `npm run --silent`.
  runOrExit("npm", "install", dev, "--include=optional", "--loglevel=error");
}
// npm does this by itself, unless it is configured to ignore scripts.
if (spawnSync(join(ROOT, "node_modules/.bin/bun"), ["--version"]).status !== 0)
  runOrExit("sh", "bin/bun", "scripts/link-bun.ts");
