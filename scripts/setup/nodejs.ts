/**
 * The Node.js on which tests and benchmarks run nodes. npm installs it into `.cache`. As a development package it would
 * replace `node` in all scripts, and `npm test` could no longer show that an older Node.js is enough for the rest.
 */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { $ } from "bun";

const VERSION = "24.23.0";
const PLATFORM = `${process.platform}-${process.arch}`;
const PACKAGE = PLATFORM === "darwin-arm64" ? `node-bin-${PLATFORM}` : `node-${PLATFORM}`;
const FOLDER = join(import.meta.dir, "../../.cache", `nodejs-${VERSION}`);

/** The path of `node`, once `installNodejs` has resolved. */
export const NODEJS: string = join(FOLDER, "node_modules", PACKAGE, "bin/node");

/** Several processes may call this at once. */
export async function installNodejs(): Promise<string> {
  if (existsSync(NODEJS)) return NODEJS;
  mkdirSync(dirname(FOLDER), { recursive: true });
  const own = mkdtempSync(`${FOLDER}-`);
  try {
    await $`npm install --prefix ${own} --no-save --ignore-scripts --no-audit ${PACKAGE}@${VERSION}`.quiet();
    renameSync(own, FOLDER);
  } catch (cause) {
    if (!existsSync(NODEJS)) throw new Error(`Node.js could not be installed: ${Object(cause).stderr}`, { cause });
  } finally {
    rmSync(own, { recursive: true, force: true });
  }
  return NODEJS;
}

if (import.meta.main) await installNodejs();
