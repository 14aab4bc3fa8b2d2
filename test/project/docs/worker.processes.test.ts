/** The manual's program with `runWorker`, as it is printed. */
import { expect } from "bun:test";
import { join } from "node:path";
import { Project, WAIT_MS } from "../../cli/dev/project.ts";
import { LINUX, needs } from "../../support/needs.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { blocks } from "./markdown.ts";

const ROOT = join(import.meta.dir, "../../..");
const TASKS = 500;

// A node's default logger ignores the errors of standard error by itself.
const OUTPUTS = [
  ["stdout is on a full disk", "process.stdout.write", "", ">/dev/full"],
  ["stderr is on a full disk", "process.stderr.write", "logger: console,", ">/dev/full"],
  ["nobody reads the pipe of console.log", "console.log", "logger: console,", "3<>pipe >pipe"],
] as const;

const [worker] = blocks(await Bun.file(join(ROOT, "docs/tasks/application.md")).text(), "js");
const RUNTIMES = [
  ["Bun", process.execPath, "src/index.ts"],
  ["Node.js [long]", "node", "lib/index.cjs"],
] as const;
const CASES = RUNTIMES.flatMap((runtime) => OUTPUTS.map((output) => [runtime, output] as const));

for (const [[name, runtime, entry], [trouble, print, options, redirection]] of CASES) {
  needs(LINUX).test(`the manual's worker parks no task when ${trouble}, on ${name}`, async () => {
    await using project = new Project();
    const program = worker!.replace('"vouch"', JSON.stringify(join(ROOT, entry)));
    project.write("main.mjs", program.replace("));", `), { ${options} });`));
    project.write(
      "payments.ts",
      `import { appendFileSync } from "node:fs";
      appendFileSync("pids", process.pid + "\\n");
      export default {
        topic: "payments", onUnknown: "park", onError: "retry", startAt: "earliest",
        async execute({ id }, { signal }) {
          ${print}("paying " + id.padEnd(500) + "\\n");
          await new Promise((resolve) => setTimeout(resolve, 5));
          appendFileSync("ends", (signal.aborted ? "aborted" : "paid") + "\\n");
        },
      };`,
    );
    await project.vouch(["produce", "payments", "--count", String(TASKS), "--data-dir", "data"]);
    const env = {
      ...project.environment,
      VOUCH_DATA_DIR: "data",
      VOUCH_SINGLE_NODE: "true",
      VOUCH_PEER_LISTEN: "127.0.0.1:0",
    };
    const shell = `mkfifo pipe; exec "$0" main.mjs ${redirection} 2>&1`;
    const node = Bun.spawn(["sh", "-c", shell, runtime], { cwd: project.folder, env });
    const hasEnded = (): boolean => project.lines("ends").length === TASKS || node.exitCode !== null;
    await waitUntil("the end of all tasks", hasEnded, WAIT_MS);
    expect(project.lines("ends").filter((end) => end === "paid").length).toBe(TASKS);
    expect((await project.vouch(["list", "--state", "parked"])).out).toBe("");
    node.kill();
    expect(await node.exited).toBe(0);
  });
}
