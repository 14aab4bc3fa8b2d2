/**
 * Loads the node's code into Node.js. That code is written once, for Bun, and `bundle.ts` turns it into one module for
 * Node.js. The tarball has that module. A checkout and an install from git have not: there, the Bun that was installed
 * with this package makes it in memory and ends, and this process evaluates it.
 */
import { execFile } from "node:child_process";
import { createRequire } from "node:module";
import { join } from "node:path";
import { promisify } from "node:util";
import * as fencingToken from "../../tasks/definition/fencing-token.ts";
import * as outcomeErrors from "../../tasks/errors/outcome-errors.ts";
import * as sendError from "../../tasks/sending/send-error.ts";
import * as errors from "../../util/errors.ts";
import { findBun, findBundle, findPackageRoot } from "../../util/files/own-package.ts";
import type * as entry from "./entry.ts";
import { assertPermitted } from "./permissions.ts";

/** The modules that have public classes. The node uses the application's copies, so that `instanceof` holds. */
export const SHARED_MODULES: Readonly<Record<string, object>> = {
  "src/tasks/definition/fencing-token.ts": fencingToken,
  "src/tasks/errors/outcome-errors.ts": outcomeErrors,
  "src/tasks/sending/send-error.ts": sendError,
  "src/util/errors.ts": errors,
};

type Bundle = (sharedModules: typeof SHARED_MODULES) => typeof entry;

export async function loadNode(caller: string): ReturnType<typeof entry.loadProgramNode> {
  const root = findPackageRoot(caller);
  const file = findBundle(root, "nodejs.cjs");
  assertPermitted({ needsBun: file === undefined });
  const bundle = file === undefined ? await bundleNow(root) : (createRequire(file)(file) as Bundle);
  return bundle(SHARED_MODULES).loadProgramNode();
}

async function bundleNow(root: string): Promise<Bundle> {
  const script = ["--no-env-file", "--no-install", "src/sdk/nodejs/bundle.ts", ...Object.keys(SHARED_MODULES)];
  // Without the application's variables, which could have options for Bun.
  const options = { cwd: root, env: { PATH: process.env["PATH"] }, maxBuffer: Infinity };
  const { stdout: code } = await promisify(execFile)(findBun(root), script, options).catch((cause: unknown) => {
    const isMissing = errors.codeOf(cause) === "ENOENT";
    throw notPacked(isMissing ? "Bun is neither in node_modules nor in PATH" : errors.describeError(cause));
  });
  const module = { exports: undefined as unknown as Bundle };
  // Stack frames get this name. Log lines skip frames in `node_modules` when they look for the user's code.
  const file = join(root, "node-bundle.cjs");
  const source = `${code}//# sourceURL=${encodeURI(file)}`;
  try {
    // oxlint-disable-next-line typescript/no-implied-eval -- `vm` would leave the context of a test runner such as Jest
    new Function("require", "module", "__filename", source)(createRequire(file), module, file);
  } catch (cause) {
    throw notPacked(errors.describeError(cause));
  }
  return module.exports;
}

function notPacked(why: string): errors.ConfigurationError {
  const what = `this vouch has no bundles/nodejs.cjs, and making it with Bun has failed: ${why}`;
  return new errors.ConfigurationError([`${what}${errors.TO_DO}install the tarball that "npm pack" makes`]);
}
