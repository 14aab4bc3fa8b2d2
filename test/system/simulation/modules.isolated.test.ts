import { Glob } from "bun";
import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { dirname, join, relative } from "node:path";

const ROOT = join(import.meta.dir, "../../..");

const NOT_RUN: Readonly<Record<string, string>> = {
  "src/util/files/followed-file.ts": "reads files",
  "src/util/files/tls-files.ts": "reads files",
  "src/util/files/tls-cause.ts": "explains errors of real sockets",
  "src/util/files/file-monitor.ts": "watches files",
  "src/util/files/locked-file.ts": "locks a file through the kernel",
  "src/util/files/own-package.ts": "finds files of the package",
  "node.ts": "the process itself",
  "src/cli": "the command line; a simulated node is made from the same options",
  "src/index.ts": "what a program imports; it only calls other modules",
  "src/definitions.ts": "what a task module imports; it only exports other modules",
  "src/outside-bun.ts": "what a program outside of Bun imports; it only exports other modules",
  "native-ish/crc32c.ts": "checks record batches of a real Kafka",
  "src/tasks/definition/apps.ts": "runs before a node starts, and after its end",
  "src/tasks/http": "a handler that calls a service; a simulated handler is in its place",
  "src/sdk": "serve or make handlers; a simulated handler is in their place",
  "src/config/load.ts": "reads arguments, environment and files",
  "src/config/start-config.ts": "refuses options before a node starts",
  "src/node/lifecycle/preflight.ts": "refuses options and definitions before a node starts",
  "src/node/lifecycle/name-collisions.ts": "refuses topic names before a node starts",
  "src/node/process": "the signals, errors and variables of a real process",
  "src/node/lifecycle/rejections.ts": "listens to the process",
  "src/config/flags.ts": "reads arguments",
  "src/config/env-files.ts": "reads files into the environment",
  "src/backends/coordinator/zookeeper/connection.ts":
    "the client library on a socket; the simulated ensemble is in its place",
  "src/util/bun-version.ts": "refuses an old Bun before anything else is loaded",
  "src/util/boot-clock.ts": "reads /proc/uptime",
  "src/util/exit-code.ts": "how a real process ends",
  "src/util/inspector.ts": "looks for a debugger",
  "src/config/bun-variables.ts": "restarts the process",
  "src/backends/task-log/kafka":
    "kafkajs on sockets; the simulated task log is in its place and passes the same conformance suite",
  "src/backends/coordinator/embedded": "another coordinator, on a SQLite file; it passes the same conformance suite",
  "src/backends/task-log/embedded": "another task log, on SQLite files; it passes the same conformance suite",
  "src/backends/sqlite.ts": "the files of the embedded coordinator and task log",
  "src/sdk/testing": "runs in the tests of a task module",
  "src/sdk/client": "runs in an application; a simulated producer writes the tasks",
  "src/node/operations/bearer-token.ts": "reads a file for the HTTP port, which a simulated node does not open",
  "src/util/read-lines.ts": "reads streamed responses, for the command line and the page",
  "src/util/log.ts": "writes to standard error; the notes of a simulated node go into its history",
  "src/admin/dashboard": "runs in a browser",
  "src/admin/api/named-tasks.ts": "names records for the dialogs of the page",
  "src/admin/requests/cell-status.ts": "asks nodes over HTTP, for the command line",
  "src/admin/text/status-text.ts": "text for an operator",
  "src/admin/requests/node-trust.ts": "verifies the certificate of a real HTTP port",
  "src/admin/requests/node-request.ts": "asks nodes over HTTP, for the command line",
  "src/admin/requests/id-for-url.ts": "shortens a URL, for the command line and the page",
  "src/admin/task-state/task-merge.ts": "joins what nodes answered about a task, for the command line",
  "src/admin/text/activity-text.ts": "text for an operator",
  "src/admin/text/call-text.ts": "text for an operator",
  "src/admin/text/count-text.ts": "text for an operator",
  "src/admin/text/executed-by-text.ts": "text for an operator",
  "src/admin/text/key-text.ts": "text for an operator",
  "src/admin/text/payload-text.ts": "text for an operator",
  "src/admin/text/story-events.ts": "text for an operator",
  "src/admin/text/task-text.ts": "text for an operator",
  "src/node/membership/process-identity.ts": "reads /proc; the simulated kernel answers in its place",
  "src/tasks/loading/load.ts": "imports task modules from files",
  "src/tasks/loading/own-imports.ts": "imports task modules from files",
  "src/backends/coordinator/kafka/begun-move.ts": "finds an interrupted move; no simulated cell moves",
  "src/backends/coordinator/kafka/expired-cell.ts": "serves `vouch recover`, which runs while the cell is stopped",
  "src/node/handlers/watchdog/watchdog-worker.ts": "the watchdog's thread; the simulated one runs the same WatchdogEye",
  "src/node/lifecycle/node.ts": "opens the real servers; a simulation runs the parts that it assembles",
  "src/node/start-guards/lost-cell.ts":
    "refuses a start after the cell's topic was lost; no simulated node starts then",
  "src/node/lifecycle/backends.ts": "opens the real servers",
};

async function loadedFrom(entry: string): Promise<Set<string>> {
  const transpiler = new Bun.Transpiler({ loader: "ts" });
  const seen = new Set<string>();
  const queue = [entry];
  for (let path = queue.pop(); path !== undefined; path = queue.pop()) {
    if (seen.has(path)) continue;
    seen.add(path);
    if (!path.endsWith(".ts")) continue;
    const text = await Bun.file(join(ROOT, path)).text();
    for (const { path: imported } of transpiler.scanImports(text)) {
      if (imported.startsWith(".")) queue.push(relative(ROOT, join(ROOT, dirname(path), imported)));
    }
  }
  return seen;
}

const loaded = await loadedFrom("test/system/simulation/run-seed.ts");
const product: string[] = [];
for (const pattern of ["node.ts", "src/**/*.ts", "native-ish/**/*.ts"]) {
  for await (const path of new Glob(pattern).scan(ROOT)) if (!path.endsWith(".d.ts")) product.push(path);
}

async function isOnlyTypes(path: string): Promise<boolean> {
  const code = new Bun.Transpiler({ loader: "ts" }).transformSync(await Bun.file(join(ROOT, path)).text());
  return code.replace(/^import .*$|^export \{\s*\};?$|^\/\/.*$/gm, "").trim() === "";
}

test("a simulation runs every module of the product, or NOT_RUN says why not", async () => {
  const missing: string[] = [];
  for (const path of product.sort()) {
    const named = Object.keys(NOT_RUN).some((place) => path === place || path.startsWith(`${place}/`));
    if (!loaded.has(path) && !named && !(await isOnlyTypes(path))) missing.push(path);
  }
  expect(missing).toEqual([]);
});

test("every path in NOT_RUN exists", () => {
  expect(Object.keys(NOT_RUN).filter((place) => !existsSync(join(ROOT, place)))).toEqual([]);
});
