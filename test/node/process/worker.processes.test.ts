/** What only a worker meets: the flags of `node`, and the arguments of `runWorker`. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { Debugger } from "../../support/debugger.ts";
import { IMPORTING_WORKER, moduleWith, type Start, startApplication, WORKER, WORKER_ON_BUN } from "./application.ts";

const INSTALLED = [join(import.meta.dir, "../../../bin/vouch"), "run", "payments.ts"];
const withFlags = (...flags: string[]): string[] => ["node", ...flags, "worker.mjs"];

async function run(command: string[], start: Start): Promise<{ code: number; said: string[]; log: string }> {
  await using node = await startApplication(command, start);
  return { code: await node.exited, said: node.said(), log: node.read("log") };
}

const ENV = String.raw`VOUCH_CELL=shop
PASSWORD="made\$up"
SINGLE='pa$sword'
URL=db://u:${"${PASSWORD}"}@h
GIVEN=file
CITY=Zürich
`;
const VALUES = "shop made$up pa$sword db://u:made$up@h own Zürich";
/** Says the values twice: at its top level, as a pool reads them, and later. */
const READER = moduleWith(
  'setup() { say(read()); throw new Error("enough"); }',
  `const read = () => ["VOUCH_CELL", "PASSWORD", "SINGLE", "URL", "GIVEN", "CITY"].map((name) => process.env[name]).join(" ");
   say(read())`,
);
const variables = { GIVEN: "own" };
const WINDOWS = `\uFEFF${ENV.replaceAll("\n", "\r\n")}`;
const SAVED = {
  "with a byte order mark and CRLF": WINDOWS,
  "plainly [long]": ENV,
  "with CR [long]": ENV.replaceAll("\n", "\r"),
  "as UTF-16 [long]": Buffer.from(WINDOWS, "utf16le"),
  "as big-endian UTF-16 [long]": Buffer.from(WINDOWS, "utf16le").swap16(),
};
const READERS = {
  "vouch run [long]": INSTALLED,
  "a worker": WORKER,
  "node --env-file": withFlags("--env-file=.env"),
  "node --env-file-if-exists [long]": withFlags("--env-file-if-exists", ".env", "--env-file-if-exists=none"),
};

for (const [form, content] of Object.entries(SAVED))
  test.concurrent.each(Object.entries(READERS))(
    `%s reads the values of a .env that is saved ${form}`,
    async (_, command) => {
      const { said, log } = await run(command, { files: { ...READER, ".env": content }, variables });
      expect(said, log).toEqual([VALUES, VALUES]);
    },
  );

test.concurrent(
  "a worker with imported tasks starts in the cell of .env, and names the variables that came late",
  async () => {
    const files = { ...moduleWith(""), ".env": WINDOWS };
    await using node = await startApplication(["node", "--env-file=.env", "importing.mjs"], { files });
    await node.waitFor("log", "of cell shop");
    expect(node.read("log")).toContain("the tasks were imported before PASSWORD, URL, VOUCH_CELL got their values");
    expect(node.read("log")).not.toContain("made");
  },
);

test.concurrent.each([
  ["Latin-1", WORKER, Buffer.from(ENV, "latin1"), ".env: line 6: expected UTF-8"],
  [
    "Latin-1, under node --env-file",
    withFlags("--env-file=.env"),
    Buffer.from(ENV, "latin1"),
    "line 6: expected UTF-8",
  ],
  ["a $ that Bun has expanded", WORKER_ON_BUN, ENV, "has expanded the $ in SINGLE"],
  ["a $ that bun --env-file has expanded", [process.execPath, "--env-file=.env", "worker.mjs"], ENV, "the $ in SINGLE"],
])("a worker refuses a .env with %s", async (_, command, content, text) => {
  const ended = await run(command, { files: { ...READER, ".env": content } });
  expect(ended).toEqual({ code: 2, said: [], log: expect.stringContaining(text) });
});

test.concurrent("a worker warns of a variable in .env that its runtime reads only at the start", async () => {
  const { log } = await run(WORKER, { files: { ...READER, ".env": "NODE_EXTRA_CA_CERTS=ca.pem\nNODE_ENV=staging" } });
  expect(log.match(/\w+ in .env comes too late/g)).toEqual(["NODE_EXTRA_CA_CERTS in .env comes too late"]);
});

test.concurrent("a worker that is given a path says what to write", async () => {
  const files = { "worker.mjs": 'import { runWorker } from "vouch"; await runWorker("./payments.ts");' };
  expect(await run(WORKER, { files })).toMatchObject({ code: 2, log: expect.stringContaining("() => import(") });
});

test.concurrent.each([
  ["a module that tsc has made CommonJS", '() => import("./compiled.cjs")'],
  ["the promise of an import", 'import("./payments.ts")'],
  ["a function that returns a list", 'async () => [(await import("./payments.ts")).default]'],
])("a worker takes %s [long]", async (_, argument) => {
  const files = {
    ...READER,
    ".env": ENV,
    "compiled.cjs": 'exports.__esModule = true; exports.default = require("./payments.ts").default;',
    "worker.mjs": `import { runWorker } from "vouch"; await runWorker(${argument});`,
  };
  expect(await run(WORKER, { files, variables })).toMatchObject({ code: 3, said: [VALUES, VALUES] });
});

test.concurrent("imported tasks get no warning if there is no .env [long]", async () => {
  expect((await run(IMPORTING_WORKER, { files: READER })).log).not.toContain("imported before");
});

test.concurrent("under node --permission, a worker names what to allow, and then pays its tasks", async () => {
  const start = { files: moduleWith('execute: () => say("paid")'), tasks: 10 };
  const flags = ["--permission", "--allow-fs-read=*", "--allow-fs-write=*"];
  const { code, log } = await run(withFlags(...flags), start);
  expect(code).toBe(2);
  await using node = await startApplication(withFlags(...flags, ...log.match(/--allow-[\w-]+/g)!), start);
  await node.waitFor("said", "paid", 10);
  node.kill("SIGTERM");
  expect(await node.exited).toBe(0);
  expect(await node.left()).toEqual({ committed: 10, parked: "" });
});

// The long pause is beyond the lease and the grace (16 s), and both sessions (18 s).
test.concurrent.each([
  ["beyond its time limit", 3_000, 500],
  ["for 19 s [long]", 19_000, 3_000],
])("under node --inspect, a task that stays at a breakpoint %s is executed", async (_, pauseMs, handlerTimeoutMs) => {
  const files = moduleWith(`handlerTimeoutMs: ${handlerTimeoutMs},
    async execute({ payload }, { attempt, signal }) {
      if (payload === 1) debugger;
      await sleep(50, null, { signal });
      say("paid in attempt", attempt);
    }`);
  await using node = await startApplication(withFlags("--inspect-wait=127.0.0.1:0"), { files, tasks: 3 });
  await node.waitFor("log", "For help");
  {
    using attached = await Debugger.attach(/ws:\S+/.exec(node.read("log"))![0], "node");
    await attached.stayFor(pauseMs);
  }
  await node.produce(1);
  await node.waitFor("said", "paid in attempt 1", 4);
  node.kill("SIGTERM");
  expect(await node.exited).toBe(0);
  expect(await node.left()).toEqual({ committed: 4, parked: "" });
});

test.concurrent("a second call of runWorker is refused, and the node of the first one drains", async () => {
  const files = {
    ...moduleWith('async execute() { say("begin"); await until("go"); }'),
    "worker.mjs": `import { runWorker } from "vouch";
      process.on("SIGUSR2", () => void runWorker(() => import("./payments.ts")));
      await runWorker(() => import("./payments.ts"));`,
  };
  await using node = await startApplication(WORKER, { files, tasks: 10 });
  await node.waitFor("said", "begin", 10);
  node.kill("SIGUSR2");
  await node.waitFor("log", "SIGTERM: draining");
  await node.write("go");
  expect(await node.exited).toBe(2);
  expect(node.read("log")).toContain("runWorker: expected one call in a process");
  expect(await node.left()).toEqual({ committed: 10, parked: "" });
});
