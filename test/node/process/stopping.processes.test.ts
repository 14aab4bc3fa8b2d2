/** How a node's process ends. `vouch run` on Bun and a worker on Node.js meet the same expectations. */
import { expect, test } from "bun:test";
import { innermostProcess } from "../../project/image/container.ts";
import { needs, PID_NAMESPACE, UNSHARE } from "../../support/needs.ts";
import { COMMAND, IMPORTING_WORKER, moduleWith, startApplication, WORKER, WORKER_ON_BUN } from "./application.ts";

const TASKS = 20;
const AS_PROCESS_1 = [...UNSHARE, "--pid", "--fork", "--kill-child", "--mount-proc"];

const BOTH = Object.entries({ "vouch run": COMMAND, "a worker": WORKER });
const WORKER_IS_LONG = Object.entries({ "vouch run": COMMAND, "a worker [long]": WORKER });
const COMMAND_IS_LONG = Object.entries({ "vouch run [long]": COMMAND, "a worker": WORKER });
const OTHER_WORKERS = Object.entries({
  "a worker with imported tasks [long]": IMPORTING_WORKER,
  "a worker on Bun [long]": WORKER_ON_BUN,
});

const times = (count: number, line: string): string[] => Array.from({ length: count }, () => line);

/** A module with all that applications and their libraries do about a signal. Each task needs the open pool. */
const application = (signal: string) =>
  moduleWith(
    `async setup() {
       await sleep(20);
       process.on("${signal}", hook);
       return "app";
     },
     close(app) { process.removeListener("${signal}", hook); say("close", app); },
     async execute({ payload }, { app }) {
       if (payload === 0) process.prependOnceListener("${signal}", () => say("late listener"));
       say("begin", app);
       await until("go");
       if (!isPoolOpen) throw new Error("the pool is closed");
       say("paid");
     }`,
    `let isPoolOpen = true;
     const hook = () => say("removed listener");
     setInterval(() => {}, 60_000);
     process.on("${signal}", () => say("listener that was removed with all others"));
     process.removeAllListeners("${signal}");
     process.on("${signal}", async () => {
       isPoolOpen = false;
       void Promise.reject(new Error("Called end on pool more than once"));
       process.kill(process.pid, "${signal}");
       await sleep(100);
       say("pool closed");
       process.exit(0);
     })`,
  );

const DRAINS = [
  ...[...BOTH, ...OTHER_WORKERS].map(([name, command]) => ["SIGTERM", name, command] as const),
  ...COMMAND_IS_LONG.map(([name, command]) => ["SIGHUP", name, command] as const),
  ...BOTH.map(([name, command]) => ["SIGINT", `${name} [long]`, command] as const),
];

test.concurrent.each(DRAINS)(
  "R22: after %s, %s finishes 20 tasks, then runs close and the module's listeners, and exits with 0",
  async (signal, _, command) => {
    await using node = await startApplication(command, { files: application(signal), tasks: TASKS });
    await node.waitFor("said", "begin", TASKS);
    node.kill(signal);
    await node.waitFor("log", `${signal}: draining`);
    await node.write("go");
    expect(await node.exited, node.read("log")).toBe(0);
    const after = ["close app", "late listener", "pool closed"];
    expect(node.said()).toEqual([...times(TASKS, "begin app"), ...times(TASKS, "paid"), ...after]);
    expect(node.read("log")).toContain('"message":"drained"');
    expect(await node.left()).toEqual({ committed: TASKS, parked: "" });
  },
);

test.concurrent.each(WORKER_IS_LONG)(
  "several signals within 2 s start one drain of %s, and a later one ends it at once with 3",
  async (_, command) => {
    const files = moduleWith('async execute() { say("begin"); await until("never"); }');
    await using node = await startApplication(command, { files, tasks: 1 });
    await node.waitFor("said", "begin");
    node.kill("SIGINT");
    await node.waitFor("log", "SIGINT: draining");
    node.kill("SIGINT");
    node.kill("SIGHUP");
    await Bun.sleep(2_100);
    expect(node.isAlive()).toBe(true);
    node.kill("SIGINT");
    expect(await node.exited).toBe(3);
  },
);

test.concurrent.each([...COMMAND_IS_LONG, ...OTHER_WORKERS])(
  "%s executes 10 tasks whose unawaited calls fail, and ends although its module has a timer",
  async (_, command) => {
    const files = moduleWith(
      `async execute({ id }, { signal }) {
         void sleep(1).then(() => { say("rejected"); throw new Error("no analytics for " + id); });
         await until("go");
         signal.throwIfAborted();
         say("paid");
       }`,
      // A module may remove a library's listeners at any time.
      `setInterval(() => process.removeAllListeners("SIGTERM"), 10)`,
    );
    await using node = await startApplication(command, { files, tasks: 10 });
    await node.waitFor("said", "rejected", 10);
    await node.write("go");
    await node.waitFor("said", "paid", 10);
    node.kill("SIGTERM");
    expect(await node.exited).toBe(0);
    expect(node.read("log")).toMatch(/"taskId":"([^"]+)".*nobody awaited it: no analytics for \1/);
    expect(await node.left()).toEqual({ committed: 10, parked: "" });
  },
);

const SLOW_STARTS = {
  "a setup of 2 s": moduleWith('execute: () => say("begin"), setup: () => (say("starting"), sleep(2_000))'),
  "an import of 2 s [long]": moduleWith(
    'execute: () => say("begin")',
    'process.on("SIGTERM", () => {}); say("starting"); await sleep(2_000)',
  ),
};

needs(PID_NAMESPACE).describe("as process 1", () => {
  for (const [phase, files] of Object.entries(SLOW_STARTS))
    test.concurrent.each(BOTH)(`%s begins no task after SIGTERM during ${phase}`, async (_, command) => {
      await using node = await startApplication([...AS_PROCESS_1, ...command], { files, tasks: 200 });
      await node.waitFor("said", "starting");
      process.kill(innermostProcess(node.pid), "SIGTERM");
      expect(await node.exited).toBe(0);
      expect(node.said()).toEqual(["starting"]);
    });
});

const ENDS = [
  ["a wrong option", 2, moduleWith(""), { VOUCH_CONCURRENCY: "many" }, "VOUCH_CONCURRENCY: expected"],
  ["a module that throws [long]", 2, moduleWith("", 'throw new Error("no key")'), {}, "imported: no key"],
  ["no default export [long]", 2, { "payments.ts": "export const tasks = 1;" }, {}, "(it exports tasks)"],
  ["a failed setup [long]", 3, moduleWith('setup() { throw new Error("no pool"); }'), {}, "failed: no pool"],
  [
    "a handler's process.exit(0) [long]",
    3,
    moduleWith("execute: () => process.exit(0)"),
    {},
    "has called process.exit",
  ],
  [
    "an uncaught error outside any task [long]",
    3,
    moduleWith('execute: () => appendFileSync("go", "")', 'setInterval(() => existsSync("go") && JSON.parse("{"), 10)'),
    {},
    "an error was thrown that nobody caught",
  ],
] as const;

for (const [cause, code, files, variables, text] of ENDS)
  test.concurrent.each(BOTH)(`%s exits with ${code} after ${cause}`, async (_, command) => {
    await using node = await startApplication(command, { files, variables, tasks: 1 });
    expect(await node.exited).toBe(code);
    expect(node.read("log")).toContain(text);
  });

const THROW = 'setTimeout(() => { throw new Error("in a timer"); })';

/** Runs 20 tasks that wait, and then one that calls `job`. `listener` ends the process, as winston's does. */
async function runUntilExit(
  command: string[],
  listener: string,
  job: string,
): Promise<[log: string, lastLine: string]> {
  const files = moduleWith(
    `async execute({ payload }) {
       if (payload === 20) ${job};
       else if (payload === 19 && globalThis.exitsItself) await exitsItself.promise.then(() => process.exit(1));
       await sleep(60_000);
     }`,
    listener,
  );
  await using node = await startApplication(command, { files, tasks: 21 });
  expect(await node.exited).toBe(1);
  const log = node.read("log");
  return [log, log.trim().split("\n").at(-1)!];
}

for (const [name, command] of WORKER_IS_LONG) {
  test.concurrent.each([
    ["uncaughtException", "after a while, as winston does", "setTimeout(() => process.exit(1), 100)", THROW],
    ["uncaughtException", "at once", "process.exit(1)", THROW],
    ["unhandledRejection", "at once", "process.exit(1)", 'Promise.reject(new Error("in a timer"))'],
  ])(`${name} names a listener of %s that exits %s, and blames no handler`, async (event, _, exit, job) => {
    const [log, lastLine] = await runUntilExit(command, `process.once("${event}", () => ${exit})`, job);
    expect(lastLine).toMatch(new RegExp(`another listener of "${event}" .*in a timer.*exitOnError: false`));
    expect(log).not.toContain("a handler or a check has called process.exit()");
  });

  test.concurrent(
    `${name} blames a handler that exits, although a listener has just seen another task's error`,
    async () => {
      const listener =
        'globalThis.exitsItself = Promise.withResolvers(); process.on("uncaughtException", exitsItself.resolve)';
      const [log, lastLine] = await runUntilExit(command, listener, THROW);
      expect(log).toContain("a handler or a check has called process.exit()");
      expect(lastLine).not.toContain("listener");
    },
  );
}
