import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Dev } from "../../cli/dev/project.ts";
import { blocks } from "../docs/markdown.ts";
import { startPostgres } from "../../support/servers/postgres.ts";
import { freePort, waitUntil } from "../../support/servers/processes.ts";
import { CREATE_TOPIC, shortRun, shortTasks } from "./short-run.ts";

const PROJECT = join(import.meta.dir, "../../..");
const INSTALL_MS = 240_000;
const NPM_INSTALL = ["npm", "install", "--prefer-offline", "--no-audit", "--no-fund"];
const TOOLS = [
  "@yarnpkg/cli-dist@4.19.0",
  "pnpm@12.31.0",
  "publint@0.3.25",
  "@arethetypeswrong/cli@0.18.6",
  "@types/node@26.6.13",
  "@vercel/nft@1.11.36",
];
/** A machine without Bun. */
const PATH = process.env["PATH"]!.split(":")
  .filter((folder) => !existsSync(join(folder, "bun")))
  .join(":");

const TASKS = `
  import { appendFileSync } from "node:fs";
  import { defineTasks } from "vouch";
  export default defineTasks<{ readonly n: number }>({
    topic: "t",
    onUnknown: "park",
    onError: "retry",
    execute(task) { appendFileSync("effects", task.id + "\\n"); },
  });
`;
const OWN = `
  import { startNode } from "vouch";
  import tasks from "./tasks.ts";
  const port0 = { host: "127.0.0.1", port: 0 };
  await using node = await startNode(
    { nodeId: "own", dataDir: "data-own", singleNode: true, peerListen: port0, httpListen: port0 },
    tasks,
  );
  const script = await (await fetch("http://" + node.httpAddress + "/page.js")).text();
  console.log(script.includes("Find a task id") ? "started, with its page" : script);
`;
const WITH_PREACT = `
  import { h } from "preact";
  const preact = await (await fetch("http://" + node.httpAddress + "/preact.js")).text();
  console.log(h("p", null).type, preact.includes(" as render"));
`;

const RIGHT = `
  import { defineTasks, type NodeOptions, startNode } from "vouch";
  const config: NodeOptions = { nodeId: "n1", peerListen: { host: "127.0.0.1", port: 0 } };
  const tasks = defineTasks<{ readonly cents: number }>({
    topic: "t",
    onUnknown: "park",
    execute(task, { signal, token }): void {
      const cents: number = task.payload.cents;
      void [cents, signal.aborted, token];
    },
    check: () => "executed",
  });
  export const node = await startNode(config, tasks);
`;

/** Each line with an expected error shows that a type is not `any`. */
const TYPED = `
  import { defineTasks, type RunningNode, type TaskRecord } from "vouch";
  import { createClient } from "vouch/client";
  import { startTestCell } from "vouch/test";
  const tasks = defineTasks<{ readonly cents: number }, "t">({ topic: "t", onUnknown: "park", onError: "retry", execute() {} });
  export async function use(node: RunningNode, record: TaskRecord): Promise<void> {
    const client = createClient<typeof tasks>({ node: node.httpAddress });
    await client.send("t", { cents: record.value?.byteLength ?? 0 });
    // @ts-expect-error
    await client.send("t", { cents: "1" });
    await using cell = await startTestCell(tasks);
    // @ts-expect-error
    await cell.run("other", { cents: 1 });
    // @ts-expect-error
    node.status()?.nothing;
  }
`;
const IN_NODE = `
  const tasks = defineTasks({ topic: "t", onUnknown: "park", onError: "retry", execute() { throw new FailedForGood("no"); } });
  startTestCell(tasks, { timeoutMs: 60000 }).then(async (cell) => {
    console.log((await cell.run("t", 1)).result, SendError.prototype instanceof VouchError);
    await cell.close();
  });
`;
const IMPORTS = [
  ["{ defineTasks, FailedForGood, VouchError }", "vouch"],
  ["{ SendError }", "vouch/client"],
  ["{ startTestCell }", "vouch/test"],
] as const;

/** A worker that sends itself one task, and stops after it. */
const WORKER = `
  import { runWorker } from "vouch";
  import { createClient } from "vouch/client";
  const [address] = process.argv.slice(2);
  const execute = ({ id }) => void (console.log("ran", id), process.kill(process.pid, "SIGTERM"));
  const setup = () => void createClient({ node: "http://" + address, timeoutMs: 60000 }).send("t", 1, { id: "a" });
  const tasks = { topic: "t", initialPartitions: 1, onUnknown: "park", onError: "retry", setup, execute };
  await runWorker(tasks, { dataDir: "data-worker", singleNode: true, peerListen: "127.0.0.1:0", httpListen: address });
`;
const SAME_CLASSES = `
  import { defineTasks, VouchError } from "vouch";
  import { SendError } from "vouch/client";
  import { writeFileSync } from "node:fs";
  const execute = () => writeFileSync("effects", [SendError.prototype instanceof VouchError, Bun.main, new Error().stack].join(" "));
  export default defineTasks({ topic: "t", onUnknown: "park", onError: "retry", execute });
`;

let top = "";
let tools: Promise<string> | undefined;
let tarball = "";
let project = "";
beforeAll(async () => {
  top = mkdtempSync(join(tmpdir(), "vouch-project-"));
  // A repository with the files of the work tree, committed or not.
  const clone = join(top, "vouch");
  const files = await done(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], PROJECT);
  for (const file of files.split("\0")) {
    if (file !== "" && existsSync(join(PROJECT, file))) cpSync(join(PROJECT, file), join(clone, file));
  }
  const git = ["git", "-c", "user.name=test", "-c", "user.email=test@localhost"];
  for (const step of [["init"], ["add", "."], ["commit", "-m", "All"]]) await done([...git, ...step], clone);
  tarball = join(top, (await done(["npm", "pack", "--silent", clone], top)).trim());
  project = await installed("project", [...NPM_INSTALL, tarball]);
  writeFileSync(join(project, "tasks.ts"), TASKS);
  writeFileSync(join(project, "own.ts"), OWN);
});
afterAll(() => rmSync(top, { recursive: true, force: true }));

async function installed(name: string, command: readonly string[]): Promise<string> {
  const folder = mkdtempSync(join(top, name));
  writeFileSync(join(folder, "package.json"), '{ "name": "user", "type": "module", "private": true }');
  await done(command, folder);
  return folder;
}

async function inTools(path: string): Promise<string> {
  return join(await (tools ??= installed("tools", [...NPM_INSTALL, ...TOOLS])), "node_modules", path);
}

function start(command: readonly string[], cwd: string, more = {}): Bun.Subprocess<"ignore", "pipe", "pipe"> {
  const env = { ...process.env, PATH, ...more };
  return Bun.spawn([...command], { cwd, env, stdin: "ignore", stdout: "pipe", stderr: "pipe", timeout: INSTALL_MS });
}

async function done(command: readonly string[], cwd: string, more = {}): Promise<string> {
  const child = start(command, cwd, more);
  const [out, err, code] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  if (code !== 0) throw new Error(`${command.join(" ")}: exit code ${code}\n${out}${err}`);
  return out;
}

async function work(vouch: readonly string[], module: string, cwd: string): Promise<string> {
  await done([...vouch, "produce", "t", "--count", "1", "--data-dir", "data"], cwd);
  const listen = ["--peer-listen", "127.0.0.1:0", "--http-listen", "off"];
  const node = start([...vouch, "run", module, "--data-dir", "data", "--single-node", ...listen], cwd);
  while (node.exitCode === null && !existsSync(join(cwd, "effects"))) await Bun.sleep(50);
  node.kill("SIGTERM");
  expect({ code: await node.exited, err: await node.stderr.text() }).toEqual({
    code: 0,
    err: expect.stringContaining('"drained"'),
  });
  return readFileSync(join(cwd, "effects"), "utf8");
}

async function typeCheck(folder: string, files: readonly string[], ...flags: readonly string[]): Promise<void> {
  const tsc = [process.execPath, join(PROJECT, "node_modules/typescript/bin/tsc")];
  await done([...tsc, "--strict", "--noEmit", "--target", "es2022", ...flags, ...files], folder);
}

test("publint and arethetypeswrong find nothing", async () => {
  expect(await done([await inTools(".bin/publint"), "--strict", "--level", "warning", tarball], top)).toContain(
    "All good",
  );
  expect(await done([await inTools(".bin/attw"), "--no-definitely-typed", tarball], top)).toContain(
    "No problems found",
  );
});

async function runWorkerIn(folder: string, ...flags: readonly string[]): Promise<string> {
  return done(["node", ...flags, "worker.mjs", `127.0.0.1:${await freePort()}`], folder);
}

describe("the tarball's bundles", () => {
  test("have no path of the machine that packed them, and none stays in its clone", () => {
    const bundles = join(project, "node_modules/vouch/bundles");
    for (const name of readdirSync(bundles)) expect(readFileSync(join(bundles, name)).includes(top), name).toBe(false);
    expect(existsSync(join(top, "vouch/bundles"))).toBe(false);
  });

  test("run the command, with one copy of each class, and with Vouch's functions in a stack", async () => {
    const folder = mkdtempSync(join(project, "classes"));
    writeFileSync(join(folder, "tasks.ts"), SAME_CLASSES);
    expect(await work([join(project, "node_modules/.bin/vouch")], "tasks.ts", folder)).toMatch(
      /^true \S+\/bundles\/vouch\.cjs .*at #?\w{5,} \(\S+\/bundles\/vouch\.cjs:/s,
    );
  });

  test("run a worker on Node.js without Bun and without `eval`, from only the files that @vercel/nft traces", async () => {
    const folder = await installed("traced", [...NPM_INSTALL, tarball]);
    writeFileSync(join(folder, "worker.mjs"), WORKER);
    const files = (await done([await inTools(".bin/nft"), "print", "worker.mjs"], folder)).split("\n");
    const traced = mkdtempSync(join(top, "only-traced"));
    for (const file of files.filter((line) => line !== "" && existsSync(join(folder, line))))
      cpSync(join(folder, file), join(traced, file));
    expect(["@oven", "vouch/src"].filter((path) => existsSync(join(traced, "node_modules", path)))).toEqual([]);
    expect(await runWorkerIn(traced, "--disallow-code-generation-from-strings")).toBe("ran a\n");
  });
});

const MANAGERS = {
  npm: () => NPM_INSTALL,
  pnpm: async () => [await inTools(".bin/pnpm"), "add"],
  bun: () => [process.execPath, "add"],
};
const SOURCES = { "the tarball": () => tarball, "a git URL": () => `git+file://${join(top, "vouch")}` };

for (const [manager, add] of Object.entries(MANAGERS)) {
  describe.each(Object.entries(SOURCES))(`${manager} installs %s on a machine without Bun`, (_, source) => {
    let folder = "";
    beforeAll(async () => void (folder = await installed(manager, [...(await add()), source()])));
    afterAll(() => rmSync(folder, { recursive: true, force: true }));

    test("the command passes the short run, is the node's process, and gives its exit code", async () => {
      const vouch = join(folder, "node_modules/.bin/vouch");
      const address = `127.0.0.1:${await freePort()}`;
      writeFileSync(join(folder, "tasks.ts"), `${shortTasks("effects")} console.log(process.pid);`);
      await done([vouch, ...CREATE_TOPIC, "--data-dir", "data"], folder);
      const listen = ["--peer-listen", "127.0.0.1:0", "--http-listen", address];
      const node = start([vouch, "run", "tasks.ts", "--data-dir", "data", "--single-node", ...listen], folder);
      await shortRun({ address, effects: join(folder, "effects"), project: folder }).finally(() => node.kill());
      expect([await node.exited, await node.stdout.text()]).toEqual([0, `${node.pid}\n`]);
      expect(await start([vouch, "no-command"], folder).exited).toBe(2);
    });

    test("`vouch build` makes an executable", async () => {
      writeFileSync(join(folder, "built.ts"), TASKS);
      // Machine code takes most of a minute.
      const build = ["build", "built.ts", "--outfile", "worker", ...(manager === "npm" ? [] : ["--no-aot"])];
      expect(await done([join(folder, "node_modules/.bin/vouch"), ...build], folder)).toStartWith("worker: runs t; ");
    });

    test("a worker runs on Node.js", async () => {
      writeFileSync(join(folder, "worker.mjs"), WORKER);
      expect(await runWorkerIn(folder)).toBe("ran a\n");
    });

    test("Node.js loads all entry points by `import` and by `require`, and runs a test cell", async () => {
      const heads = {
        module: IMPORTS.map(([names, from]) => `import ${names} from "${from}";`),
        commonjs: IMPORTS.map(([names, from]) => `const ${names} = require("${from}");`),
      };
      for (const [type, head] of Object.entries(heads)) {
        expect(await done(["node", `--input-type=${type}`, "-e", head.join("") + IN_NODE], folder)).toBe("dead true\n");
      }
    });

    test("a bundle that imports Preact as code serves the page's Preact, far from any node_modules", async () => {
      const user = await installed(`${manager}-preact`, [...(await add()), source(), "preact@11.3.0"]);
      writeFileSync(join(user, "tasks.ts"), TASKS);
      writeFileSync(join(user, "own.ts"), OWN + WITH_PREACT);
      await done([process.execPath, "build", "own.ts", "--target", "bun", "--outfile", `${user}.js`], user);
      rmSync(user, { recursive: true });
      const elsewhere = mkdtempSync(join(top, "elsewhere"));
      expect(await done([process.execPath, "--no-install", `${user}.js`], elsewhere)).toBe(
        "started, with its page\np true\n",
      );
    });

    test("tsc accepts the types under node16 and bundler, with no other types and no skipLibCheck", async () => {
      for (const file of ["typed.mts", "typed.cts"]) writeFileSync(join(folder, file), TYPED);
      await typeCheck(folder, ["typed.mts", "typed.cts"], "--module", "node16");
      await typeCheck(folder, ["typed.mts"], "--module", "preserve", "--moduleResolution", "bundler");
    });
  });
}

/** Each runs a file of `nodejs-app`, which prints what its handlers have done. */
const RUNNERS = {
  "plain Node.js": ["plain.mjs"],
  tsx: ["node_modules/tsx/dist/cli.mjs", "typed.ts"],
  "a Nest build": ["dist/nest.cjs"],
  Jest: ["node_modules/jest/bin/jest.js", "--testRegex", "in-jest.cjs$"],
  Vitest: ["node_modules/vitest/vitest.mjs", "run"],
};

for (const manager of ["npm", "pnpm"] as const) {
  describe.each(Object.entries(SOURCES))(`after ${manager} has installed %s without scripts`, (_, source) => {
    const stack = new AsyncDisposableStack();
    let [folder, DATABASE_URL] = ["", ""];
    beforeAll(async () => {
      DATABASE_URL = await startPostgres(stack);
      folder = mkdtempSync(join(top, "nodejs-app"));
      cpSync(join(import.meta.dir, "nodejs-app"), folder, { recursive: true });
      await done([...(await MANAGERS[manager]()), "--ignore-scripts", source()], folder);
      await done(["node", "node_modules/typescript/bin/tsc"], folder);
    });
    afterAll(() => stack.disposeAsync().then(() => rmSync(folder, { recursive: true, force: true })));

    test.each(Object.entries(RUNNERS))("a node runs in %s, with common packages in its handlers", async (_, argv) => {
      expect(await done(["node", ...argv], folder, { DATABASE_URL })).toContain("all handlers have worked");
    });
  });
}

test("Yarn 4 with the linker node-modules starts the command, and passes SIGTERM on to the node", async () => {
  const yarn = await inTools(".bin/yarn");
  const folder = await installed("yarn", ["touch", "yarn.lock"]);
  const registry = (await done(["npm", "config", "get", "registry"], folder)).trim();
  const settings = { nodeLinker: "node-modules", npmRegistryServer: registry, enableTelemetry: false };
  writeFileSync(join(folder, ".yarnrc.yml"), JSON.stringify(settings));
  writeFileSync(join(folder, "tasks.ts"), TASKS);
  await done([yarn, "add", `vouch@file:${tarball}`], folder);
  for (const command of [[yarn, "vouch"], [join(folder, "node_modules/vouch/bin/vouch")]])
    expect(await done([...command, "--version"], folder)).toMatch(/^\d+\.\d+\.\d+\n$/);
  expect(await work([yarn, "vouch"], "tasks.ts", folder)).toBe("task-0\n");
});

test("with the types of Node.js and without those of the browser, a record's bytes are a Buffer", async () => {
  const buffer = "export const text = (record: TaskRecord) => record.value?.toString('hex');";
  writeFileSync(join(project, "typed.mts"), TYPED + buffer);
  const types = ["--typeRoots", await inTools("@types"), "--types", "node"];
  await typeCheck(project, ["typed.mts"], "--module", "node16", "--lib", "es2022", ...types);
});

test("an application that leaves Bun out can send; the command then says what it needs, or takes Bun from PATH", async () => {
  const sender = await installed("sender", [...NPM_INSTALL, "--omit=optional", tarball]);
  const command = [join(sender, "node_modules/.bin/vouch"), "run", "tasks.ts", "--data-dir", "data", "--single-node"];
  const refused = start(command, sender, { PATH: `${join(sender, "node_modules/vouch/bin")}:${PATH}` });
  expect([await refused.exited, await refused.stderr.text()]).toEqual([2, expect.stringContaining("this needs Bun")]);
  const address = `127.0.0.1:${await freePort()}`;
  writeFileSync(join(sender, "tasks.ts"), shortTasks("effects"));
  const withBun = { PATH: `${join(PROJECT, "node_modules/.bin")}:${PATH}` };
  await done([command[0]!, ...CREATE_TOPIC, "--data-dir", "data"], sender, withBun);
  const node = start([...command, "--peer-listen", "127.0.0.1:0", "--http-listen", address], sender, withBun);
  await shortRun({ address, effects: join(sender, "effects"), project: sender }).finally(() => node.kill());
  expect(await node.exited).toBe(0);
});

test("a clone has the command `bun` also if the package `bun` is left out", async () => {
  const clone = join(top, "clone");
  await done(["git", "clone", "vouch", clone], top);
  await done([...NPM_INSTALL, "--omit=dev"], clone);
  expect(await done(["npm", "start", "--silent", "--", "--version"], clone)).toMatch(/^\d+\.\d+\.\d+\n$/);
});

test("the library of the installed package starts a node in the project's own process", async () => {
  expect(await done([process.execPath, "own.ts"], project)).toBe("started, with its page\n");
});

test("a server that was bundled with the library in it starts its node, watchdog included", async () => {
  await done([process.execPath, "build", "own.ts", "--target", "bun", "--minify", "--outfile", "dist/own.js"], project);
  expect(await done([process.execPath, "dist/own.js"], project)).toBe("started, with its page\n");
});

test("in Node a task module loads by `import` and by `require`, and an older one starts no node", async () => {
  const use = `
    const tasks = defineTasks({ topic: "t", onUnknown: "park", onError: "retry", execute() { throw new NothingHappened("down"); } });
    try { tasks.execute(); } catch (error) { console.log(tasks.topic, error instanceof NothingHappened, error.message); }
    Object.defineProperty(process.versions, "node", { value: "24.1.0" });
    startNode().catch((error) => console.log(error.code));`;
  const names = "{ defineTasks, NothingHappened, startNode }";
  const said = "t true down\nusage\n";
  expect(await done(["node", "--input-type=module", "-e", `import ${names} from "vouch";${use}`], project)).toBe(said);
  expect(await done(["node", "--input-type=commonjs", "-e", `const ${names} = require("vouch");${use}`], project)).toBe(
    said,
  );
});

/** What the fragments of the guides take for granted. */
const GIVEN = `
  type Fields = { account: string; cents: number; users: string[]; pages: number };
  declare const assert: typeof import("node:assert/strict");
  declare const client: import("vouch/client").Client;
  declare const cell: import("vouch/test").TestCell;
  declare const mails: import("vouch").TaskDefinition<Fields, string, { mailer: object }>;
  declare const task: import("vouch").Task<Fields>;
  declare const mailer: object;
  declare const payment: Fields;
  declare const users: { id: number; email: string }[];
  declare const bank: { charge(reference: string, cents: number): Promise<void>; has(reference: string): Promise<boolean> };
  declare function exportPage(page: number): Promise<void>;
`;

/** A fragment that begins with a handler has the keys of a definition. */
function asModule(block: string): string {
  if (!block.startsWith("async execute(")) return `${block}export {};`;
  return `import { defineTasks } from "vouch"; defineTasks<Fields>({ topic: "t", onUnknown: "park", ${block} });`;
}

test("docs/start/getting-started.md works up to its Kafka, and the code of the guides type-checks", async () => {
  const read = (path: string): string => readFileSync(join(PROJECT, path), "utf8");
  const page = read("docs/start/getting-started.md");
  const [install = "", develop = "", send = "", rehearse = ""] = blocks(page, "sh");
  const address = `127.0.0.1:${await freePort()}`;
  const environment = {
    PATH: (await done(["bash", "-ec", `{ ${install} } >&2; echo "$PATH"`], top)).trim(),
    PROVIDER_URL: `http://127.0.0.1:${await freePort()}`,
    VOUCH_HTTP_LISTEN: address,
  };
  const folder = join(top, "shop");
  const shell = (script: string): Promise<string> => done(["bash", "-ec", script], folder, environment);

  const guides = ["tasks/sending", "tasks/delayed", "reference/api", "tasks/testing", "start/migrating"].map((name) =>
    read(`docs/${name}.md`),
  );
  const [module = "", itsTest = "", ...others] = [page, ...guides].flatMap((text) => blocks(text, "ts"));
  writeFileSync(join(folder, "payments.ts"), module);
  writeFileSync(join(folder, "payments.test.ts"), itsTest);
  writeFileSync(join(folder, "send.mjs"), blocks(page, "js")[0]!.replace("127.0.0.1:7480", address));
  // The manual goes on with a worker that imports this module in Node.js.
  await done(["node", "payments.ts"], folder);

  const [provider, dev] = develop
    .trim()
    .split("\n")
    .map((line) => start(["bash", "-c", `exec ${line.replace(/&$/, "")}`], folder, environment));
  try {
    const terminal = new Dev(dev!);
    await terminal.next("Ctrl-C stops");
    await waitUntil("the provider", () => fetch(environment.PROVIDER_URL).then(Boolean, () => false), 60_000);
    expect(await shell(send)).toContain("order-1");
    for (const [shown] of blocks(page, "text")[0]!.matchAll(/\w+ +order-1/g)) await terminal.next(shown);
    await shell("node payments.test.ts");
    await shell(`${rehearse.trim()} --yes`);
    expect(await terminal.stop()).toBe(0);
  } finally {
    for (const child of [provider, dev]) child!.kill();
  }

  writeFileSync(join(folder, "given.d.ts"), GIVEN);
  for (const [index, text] of others.entries()) writeFileSync(join(folder, `other-${index}.ts`), asModule(text));
  const recipes = join(folder, "node_modules/vouch/examples/recipes");
  for (const name of new Bun.Glob("*.ts").scanSync(recipes))
    writeFileSync(join(folder, `recipe-${name}`), readFileSync(join(recipes, name)));
  const types = [join(PROJECT, "node_modules/bun-types")];
  const compilerOptions = {
    strict: true,
    module: "Preserve",
    target: "ESNext",
    noEmit: true,
    skipLibCheck: true,
    types,
  };
  const tsconfig = { compilerOptions: { ...compilerOptions, allowImportingTsExtensions: true } };
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(tsconfig));
  await done([process.execPath, "check", "--no-script"], folder);
});

test("the library's types: right code passes a strict check, and wrong code has only its own error", async () => {
  const folder = join(project, "typed");
  mkdirSync(folder);
  const strict = { strict: true, exactOptionalPropertyTypes: true, noPropertyAccessFromIndexSignature: true };
  const module = { module: "Preserve", moduleResolution: "bundler", noEmit: true, skipLibCheck: true };
  const compilerOptions = { ...module, ...strict, target: "ESNext", lib: ["ESNext"], types: [] };
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions }));
  writeFileSync(join(folder, "right.ts"), RIGHT);
  writeFileSync(join(folder, "wrong.ts"), RIGHT.replace('topic: "t"', "topic: 1"));
  const check = start([process.execPath, "check", "--no-script", "--no-pretty"], folder);
  const [out, err] = await Promise.all([check.stdout.text(), check.stderr.text(), check.exited]);
  const errors = (out + err).split("\n").filter((line) => line.includes("error"));
  expect(errors.filter((line) => !/^Found|^\s/.test(line))).toEqual([
    expect.stringMatching(/^wrong\.ts.*Type 'number' is not assignable to type 'string'/),
  ]);
});

test("in this repository code can import `vouch` by its name, and node.ts runs a module from any folder", async () => {
  const own = 'import { defineTasks } from "vouch"; console.log(typeof defineTasks);';
  expect(await done([process.execPath, "-e", own], PROJECT)).toBe("function\n");
  const elsewhere = mkdtempSync(join(tmpdir(), "vouch-elsewhere-"));
  try {
    writeFileSync(join(elsewhere, "tasks.ts"), TASKS);
    const vouch = [process.execPath, "run", join(PROJECT, "node.ts")];
    expect((await work(vouch, "tasks.ts", elsewhere)).trim().split("\n").length).toBe(1);
  } finally {
    rmSync(elsewhere, { recursive: true });
  }
});
