/** A node whose log cannot be written loses lines, and nothing else. */
import { expect, test } from "bun:test";
import { LINUX, needs } from "../../support/needs.ts";
import { COMMAND, moduleWith, startApplication, WORKER, WORKER_SOURCE } from "./application.ts";

const TASKS = 20;
const FILES = {
  ...moduleWith(`async execute({ payload }, { log, signal }) {
    log.info("paying " + payload);
    console.log("by console".repeat(2_000));
    process.stdout.write("as winston does\\n");
    process.stderr.write("");
    await sleep(50);
    signal.throwIfAborted();
    say("paid");
  }`),
  // The default logger ignores the errors of standard error by itself.
  "console.mjs": WORKER_SOURCE.replace("));", "), { logger: console });"),
};
/** The limit on a file's size stands for the disk. The file is sparse, and `ulimit` counts blocks of 512 bytes. */
const DISK_BYTES = 2 ** 30;

/** `shell` is a script that starts the node with `exec "$@"`. */
const start = (command: string[], shell: string) =>
  startApplication(["sh", "-c", shell, "sh", ...command], { files: FILES, tasks: TASKS });

test.concurrent.each(Object.entries({ "vouch run": COMMAND, "a worker [long]": WORKER }))(
  "on a full disk %s pays 20 tasks, and the log resumes with the number of lost lines",
  async (_, command) => {
    const fill = `dd if=/dev/null of=full bs=1 seek=${DISK_BYTES}`;
    const shell = `${fill}; trap "" XFSZ; ulimit -f ${DISK_BYTES / 512}; exec "$@" 2>>full >/dev/null`;
    await using node = await start(command, shell);
    await node.waitFor("said", "paid", TASKS);

    await node.write("full", '{"half a li');
    await node.produce(1);
    await node.waitFor("said", "paid", TASKS + 1);
    const [, ...lines] = node.read("full").trim().split("\n");
    const [notice, ...rest] = lines.map((line) => JSON.parse(line).message);
    expect(Number(/^(\d+) lines of the log were lost/.exec(notice)![1])).toBeGreaterThanOrEqual(TASKS);
    expect(rest).toContain("paying 0");
  },
);

for (const [name, command] of Object.entries({
  "vouch run": COMMAND,
  "a worker [long]": WORKER,
  "a worker that logs to the console [long]": ["node", "console.mjs"],
  "a worker on Bun that logs to the console [long]": [process.execPath, "console.mjs"],
})) {
  const paysAll = (shell: string) => async (): Promise<void> => {
    await using node = await start(command, shell);
    await node.waitFor("said", "paid", TASKS);
    node.kill("SIGTERM");
    expect(await node.exited).toBe(0);
    expect(node.said()).toHaveLength(TASKS);
    expect(await node.left()).toEqual({ committed: TASKS, parked: "" });
  };
  const title = (output: string): string => `${name} pays 20 tasks with both outputs on ${output}`;
  test.concurrent(title("a closed pipe"), paysAll('mkfifo pipe; true <pipe & exec "$@" >pipe 2>&1'));
  test.concurrent(title("a pipe that nobody reads"), paysAll('mkfifo pipe; exec "$@" 3<>pipe >pipe 2>&1'));
  needs(LINUX).test(title("a full disk"), paysAll('exec "$@" >/dev/full 2>&1'));
}
