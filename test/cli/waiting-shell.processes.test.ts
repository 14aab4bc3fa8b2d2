/** `vouch run` under real shells and a real npm. Each script's `vouch` is the command under test. */
import { chmodSync } from "node:fs";
import { expect } from "bun:test";
import { LINUX, needs } from "../support/needs.ts";
import { VOUCH } from "../support/program.ts";
import { Dev, Project } from "./dev/project.ts";

const RUN = "vouch run payments.ts --single-node --data-dir data --peer-listen 127.0.0.1:0";
const NPM_START = ["npm", "start", "--offline", "--no-update-notifier"];
/** A program that starts a node without a shell, as a test or the demo does. */
const SPAWNER = `node -e 'require("child_process").spawnSync("vouch", process.argv.slice(-7), { stdio: "inherit" })' --`;
/** Starts the script as Yarn 1 does, which the gate cannot download. */
const YARN_1 = `
const { start } = require("./package.json").scripts;
const env = { ...process.env, npm_config_user_agent: "yarn/1.22.22 npm/? node/v22", npm_lifecycle_script: start };
require("child_process").spawnSync("/bin/sh", ["-c", start], { stdio: "inherit", env });`;
const YARN_START = ["node", "yarn.cjs", "start"];

/** Starts a node by `command`, stops it by its own process id, and counts its warnings. */
async function warningsOf(command: readonly string[], start: string): Promise<number> {
  await using project = new Project();
  const scripts = {
    "bin/vouch": `exec ${VOUCH.map((word) => `'${word}'`).join(" ")} "$@"`,
    "bin/waits": `${RUN}; exit`,
    "bin/forwards": `trap 'kill $!' TERM; ${RUN} & wait`,
    "bin/spawns": `exec ${SPAWNER} ${RUN}`,
  };
  for (const [name, text] of Object.entries(scripts)) {
    project.write(name, `#!/bin/sh\n${text}\n`);
    chmodSync(project.path(name), 0o755);
  }
  project.write("yarn.cjs", YARN_1);
  project.write("package.json", JSON.stringify({ scripts: { start } }));
  const env = { ...project.environment, PATH: `${project.path("bin")}:${process.env["PATH"]}` };
  const node = new Dev(Bun.spawn([...command], { cwd: project.folder, env, stdout: "ignore", stderr: "pipe" }));
  await node.next(" starts node ");
  process.kill(Number(project.lines("pids")[0]), "SIGKILL");
  await node.closed;
  return node.log.match(/"warn".*through (a shell.*with exec|Yarn 1.*vouch directly)/g)?.length ?? 0;
}

// After "; exit", also a `sh` that would replace itself with its last command has to wait.
const STARTS: readonly [how: string, warnings: number, command: readonly string[], start?: string][] = [
  ["by a package script", 1, NPM_START, `${RUN}; exit`],
  ["by a package script with exec", 0, NPM_START, `exec ${RUN}`],
  ["by Yarn 1, even with exec", 1, YARN_START, `exec ${RUN}`],
  ["by a program that a script of Yarn 1 has started [long]", 0, YARN_START, "spawns; exit"],
  ["by sh -c", 1, ["sh", "-ec", `true && ${RUN} >&2; exit`]],
  ["by a bash that replaces itself", 0, ["bash", "-c", RUN]],
  ["by a package script through another program [long]", 1, NPM_START, `${SPAWNER} ${RUN}; exit`],
  ["by the script file of a package script [long]", 1, NPM_START, "exec waits"],
  ["by a script file that passes the signal on [long]", 0, NPM_START, "exec forwards"],
  ["by a program that a package script has started [long]", 0, NPM_START, "spawns; exit"],
  ["by a bash with options that has to wait [long]", 1, ["bash", "-eo", "pipefail", "-c", `${RUN} | cat`]],
  ["by a script file whose own arguments have -c [long]", 0, ["sh", "bin/waits", "-c", "x"]],
  ["in the background of a shell [long]", 0, ["sh", "-c", `${RUN} & wait`]],
];

for (const [how, warnings, command, start = ""] of STARTS) {
  needs(LINUX).test(`a node ${warnings === 0 ? "does not warn" : "warns once"} if it is started ${how}`, async () => {
    expect(await warningsOf(command, start)).toBe(warnings);
  });
}
