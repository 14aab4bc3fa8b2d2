/**
 * `startNode` and `runWorker` in Node.js. A node's code is written once, for Bun, and `lib` has no copy of it. At the
 * first start, the Bun that was installed with this package bundles that code in memory (`bundle.ts`), and this process
 * evaluates it. That Bun then ends: the node and its handlers run in Node.js alone.
 */
import { execFile } from "node:child_process";
import { createRequire } from "node:module";
import { join } from "node:path";
import { promisify } from "node:util";
import type * as programNode from "../../node/process/program-node.ts";
import { runAsWorker, type WorkerTasks } from "../../node/process/worker.ts";
import type { Tasks } from "../../tasks/definition/define.ts";
import * as fencingToken from "../../tasks/definition/fencing-token.ts";
import * as outcomeErrors from "../../tasks/errors/outcome-errors.ts";
import * as sendError from "../../tasks/sending/send-error.ts";
import * as errors from "../../util/errors.ts";
import { findBun, findPackageRoot } from "../../util/files/own-package.ts";
import { assertPermitted } from "./permissions.ts";

const NODEJS_VERSION_MIN = 26;

/** The modules that have public classes. The node uses the application's copies, so that `instanceof` holds. */
const SHARED_MODULES: Readonly<Record<string, object>> = {
  "src/tasks/definition/fencing-token.ts": fencingToken,
  "src/tasks/errors/outcome-errors.ts": outcomeErrors,
  "src/tasks/sending/send-error.ts": sendError,
  "src/util/errors.ts": errors,
};

type ProgramNode = typeof programNode;

let loading: Promise<ProgramNode> | undefined;

export async function startNode(options: programNode.StartNodeOptions, tasks: Tasks): Promise<unknown> {
  return (await loadOnce("startNode")).startProgramNode(options, tasks);
}

export function runWorker(tasks: WorkerTasks, options: programNode.StartNodeOptions = {}): Promise<void> {
  return runAsWorker(tasks, options, async () => (await loadOnce("runWorker")).runProgramNode);
}

function loadOnce(caller: string): Promise<ProgramNode> {
  const { node: version } = process.versions;
  if (Number.parseInt(version) < NODEJS_VERSION_MIN) {
    const why = `expected Node.js ${NODEJS_VERSION_MIN} or newer, or Bun, got Node.js ${version}`;
    throw new errors.VouchError("usage", `${caller}: ${why}`);
  }
  assertPermitted();
  loading ??= loadNode(caller).catch((error: unknown) => {
    loading = undefined;
    throw error;
  });
  return loading;
}

async function loadNode(caller: string): Promise<ProgramNode> {
  const root = findPackageRoot(caller);
  const script = ["--no-env-file", "--no-install", "src/sdk/nodejs/bundle.ts", ...Object.keys(SHARED_MODULES)];
  // Without the application's variables, which could have options for Bun.
  const options = { cwd: root, env: { PATH: process.env["PATH"] }, maxBuffer: Infinity };
  const { stdout: code } = await promisify(execFile)(findBun(root), script, options).catch((cause: unknown) => {
    const why =
      errors.codeOf(cause) === "ENOENT"
        ? `is neither in node_modules nor in PATH${errors.TO_DO}install vouch with its optional dependencies`
        : `has failed: ${errors.describeError(cause)}`;
    throw new errors.ConfigurationError([`Bun, which prepares the node's code for Node.js, ${why}`]);
  });
  const module = { exports: {} as { loadProgramNode(): Promise<ProgramNode> } };
  // Stack frames get this name. Log lines skip frames in `node_modules` when they look for the user's code.
  const file = join(root, "node-bundle.cjs");
  const source = `"use strict";${code}\n//# sourceURL=${encodeURI(file)}`;
  // oxlint-disable-next-line typescript/no-implied-eval -- `vm` would leave the context of a test runner such as Jest
  new Function("require", "module", "sharedModules", source)(createRequire(file), module, SHARED_MODULES);
  return module.exports.loadProgramNode();
}
