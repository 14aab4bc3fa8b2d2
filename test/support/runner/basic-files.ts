/**
 * Chooses the files of `npm test` among those that need no server. It must end within five minutes on two slow cores,
 * and needs no program but Node.js. `test:all` runs the other files too.
 */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** A file that uses one of these helpers waits for nodes in real time, or needs the executable, OpenSSL or Git. */
const COSTLY_HELPERS = /^test\/support\/(embedded-cell|program|certificates|check-out)\.ts$/;

/** The beginnings of further paths that are left out. */
export const LEFT_OUT: readonly string[] = [
  // They need Python, tar, Git or a pid name space.
  "test/tasks/http/http-tasks.",
  "test/cli/stored-folder.",
  "test/node/handlers/kill-timer.",
  "test/node/handlers/watchdog.",
  "test/project/line-ends.",
  // They compute or wait for long.
  "test/tasks/batches/batched.",
  "test/tasks/batches/returned-errors.",
  "test/node/handlers/returned-failures.",
  "test/core/scheduler/default-retry.",
  "test/project/bench/",
  "test/system/chaos/",
  "test/core/r11-giving-back.",
  "test/core/r15-long-stop.",
  "test/core/r21-frames.",
  "test/core/r21-long-steps.",
  "test/core/reserved-offsets.",
  "test/core/scheduler/cases.",
  "test/core/scheduler/key-outages.",
  "test/core/visits.",
  "test/project/examples/",
  "test/project/executable/",
  "test/system/model/models.",
  "test/admin/task-state/task-merge.",
  "test/node/delay/unconfirmed-moves.",
  "test/node/journal/checkpoints.",
  "test/node/journal/journal-cost.",
  "test/system/scenarios/c-",
  "test/system/scenarios/m-hand-over.",
  "test/system/simulation/",
  "test/sdk/testing/",
];

/** These run in any case, so that each part of `src` has tests. */
export const SAMPLES: readonly string[] = [
  "test/sdk/http/http.",
  "test/node/operations/actions/progress/decision-run.",
  "test/node/operations/failed/routes.",
  "test/node/operations/lists/lists.",
  "test/node/operations/search/foreign-keys.",
  "test/node/operations/task/task-story.",
  "test/cli/dev/run.",
  "test/cli/pause-without-nodes.",
  "test/sdk/client/through-a-node.",
  "test/node/lifecycle/crash.",
  "test/node/hashing/",
  "test/system/simulation/lives/lives.",
  "test/system/simulation/mutations/list.",
  "test/system/simulation/requirements.",
  "test/tasks/decoding/json.",
  "test/tasks/decoding/schema.",
  "test/sdk/testing/rehearsal/rehearse.",
  "test/sdk/testing/snooze.",
];

export function isBasic(file: string): boolean {
  const isIn = (paths: readonly string[]): boolean => paths.some((path) => file.startsWith(path));
  if (isIn(SAMPLES)) return true;
  if (isIn(LEFT_OUT) || file.endsWith(".processes.test.ts")) return false;
  return !importsOf(file).some((path) => COSTLY_HELPERS.test(path));
}

const directImports = new Map<string, string[]>();

/** The file, and what it imports itself or through helpers in `test`. */
export function importsOf(file: string): string[] {
  const found = new Set([file]);
  for (const path of found) {
    if (path.startsWith("test/"))
      for (const next of directImports.getOrInsertComputed(path, readImports)) found.add(next);
  }
  return [...found];
}

function readImports(file: string): string[] {
  if (!existsSync(file)) return []; // the import is part of a text, or its test will fail
  const imports = readFileSync(file, "utf8").matchAll(/^import (?!type )[^;]*?"(\.[^"]+)";/gm);
  return [...imports].map(([, path]) => join(dirname(file), path!));
}
