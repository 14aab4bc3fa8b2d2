/** A task module among the files, variables and signal handlers of an application. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { buildExecutable } from "../../scripts/build.ts";
import { createClient } from "../../src/sdk/client/index.ts";
import { freePort, temporaryFolder, waitUntil } from "../support/servers/processes.ts";
import { BARE_ENVIRONMENT } from "../support/environment.ts";

const ROOT = join(import.meta.dir, "../..");
const SOURCES = [process.execPath, "--no-env-file", join(ROOT, "node.ts")];
const ALONE = ["--single-node", "--data-dir", "data", "--peer-listen", "127.0.0.1:0"];
const RUN = ["run", "app/tasks.ts", ...ALONE, "--http-listen", "off"];
const REHEARSE = ["rehearse", "app/tasks.ts", "--payload", "1", "--yes"];
const PROGRAMS: [string, () => Promise<string[]>][] = [
  ["the sources", async () => SOURCES],
  ["the package [long]", async () => [join(ROOT, "bin/vouch")]],
  ["the executable [long]", () => (executable ??= built())],
];

let executable: Promise<string[]> | undefined;
async function built(): Promise<string[]> {
  const file = join((await temporaryFolder("vouch-application")).path, "vouch");
  return buildExecutable(file).then(() => [file]);
}

async function start(command: string[], files: Record<string, string | Buffer>, variables = {}) {
  const { path: cwd } = await temporaryFolder("vouch-application");
  for (const [name, text] of Object.entries({ ...files, said: "" })) await Bun.write(join(cwd, name), text);
  const env = { ...BARE_ENVIRONMENT, ...variables };
  const child = Bun.spawn(command, { cwd, env, stdout: "ignore", stderr: "pipe", timeout: 100_000 });
  const said = async () => (await Bun.file(join(cwd, "said")).text()).split("\n").slice(0, -1);
  const ended = child.stderr.text().then(async (log) => ({ log, code: await child.exited, said: await said() }));
  return { child, said, ended };
}

const run = async (...given: Parameters<typeof start>) => (await start(...given)).ended;

const moduleWith = (keys: string, head = "") => ({
  "app/tasks.ts": `${head}
    const say = (...words) => require("node:fs").appendFileSync("said", words.join(" ") + "\\n");
    export default { topic: "t", onUnknown: "park", onError: "retry", execute() {}, ${keys} };`,
});
const saying = (words: string, head = "") =>
  moduleWith(`setup() { say(${words}); throw new Error("no database"); }`, head);

const ENV_FILES = {
  ".env": "PASSWORD='pa$sword1'\r\nURL=db://u:${PASSWORD}@h\nMODE=production\nTIER=1\nGIVEN='a$b'\nBARE=se$cret\n",
  ".env.local": "TIER=2\nLOCAL=yes",
  ".env.development": "MODE=development",
  "more.env": "export TIER = '$3'",
  ...saying(`...["PASSWORD", "URL", "MODE", "TIER", "GIVEN", "LOCAL"].map((name) => process.env[name] ?? "-"),
    Bun.spawnSync(["sh", "-c", "printf %s $PASSWORD"]).stdout`),
};

test("single quotes in .env keep their text, overrides are named, and a setup that fails ends the node", async () => {
  const files = { ...ENV_FILES, ".env.development.local": Buffer.from("\uFEFFLOCAL=wide\r\n", "utf16le") };
  const { said, log, code } = await run([...SOURCES, ...RUN], files, { GIVEN: "a", VOUCH_URL: "http://app" });
  expect(said).toEqual(["pa$sword1 db://u:pa$sword1@h development 2 a wide pa$sword1"]);
  const lines = [
    ".env.development overrides MODE",
    ".env.local overrides TIER of",
    "BARE loses",
    "VOUCH_URL is ignored",
    "the setup of topic t failed: no database (at ",
  ];
  expect(log.trim().split("\n")).toEqual(lines.map((line) => expect.stringContaining(line)));
  expect(log).not.toMatch(/sword|cret/);
  expect(code).toBe(3);
});

test.each([
  [[], ""],
  [["--env-file", ".env"], " [long]"],
])("a warning names what is misread in .env, with the flags %j%s", async (flags) => {
  const files = { ".env": `JSON="{"a":"secret"}"\nFINE=1\nDIR='dir\\'\nNEXT='secret'\n`, ...saying("") };
  const { log } = await run([...SOURCES, ...RUN, ...flags], files);
  expect(log.match(/(?<=\.env: the quotes of )\w+/g)).toEqual(["JSON", "DIR"]);
  expect(log).not.toContain("secret");
});

test.each([
  [[], ENV_FILES[".env"], "has expanded the $ in PASSWORD, GIVEN: "],
  [["--env-file", "other"], "A=1", "would override --env-file: "],
  [[], Buffer.from("A=1\nB=geh\xe4im", "latin1"), ".env: line 2: expected UTF-8"],
])("a command is refused if Bun has loaded .env wrongly (%#)", async (flags, content, cause) => {
  const command = [process.execPath, join(ROOT, "node.ts"), "status", ...flags];
  const { log, code } = await run(command, { ".env": content });
  expect({ log, code }).toEqual({ log: expect.stringContaining(cause), code: 2 });
  expect(log).not.toMatch(/sword|geh/);
});

test("TZ in .env sets the time zone", async () => {
  const files = { ".env": "TZ=Asia/Tokyo", ...saying("new Date(0).getHours()") };
  expect((await run([...SOURCES, ...RUN], files, { TZ: undefined })).said).toEqual(["9"]);
});

test.each([
  ["env = false", "-"],
  ["[env]\nfile = false", "-"],
  ['[test]\npreload = ["./first.ts"]', "a$b"],
])("the package follows a bunfig.toml with %j", async (bunfig, value) => {
  const files = { ".env": "A='a$b'", "bunfig.toml": bunfig, ...saying('process.env.A ?? "-"') };
  expect((await run([join(ROOT, "bin/vouch"), ...RUN], files)).said).toEqual([value]);
});

test("the package gives the variables of .env to a preloaded script [long]", async () => {
  const files = {
    ".env": String.raw`A="a\$b"`,
    "bunfig.toml": 'preload = ["./first.ts"]',
    "first.ts": "globalThis.a = process.env.A;",
  };
  expect((await run([join(ROOT, "bin/vouch"), ...RUN], { ...files, ...saying("a") })).said).toEqual(["a$b"]);
});

test.each(PROGRAMS)(
  "--env-file loads only its files, also for a child process, under %s [long]",
  async (_, program) => {
    for (const command of [RUN, REHEARSE]) {
      const { said, log } = await run(
        [...(await program()), ...command, "--env-file", ".env", "--env-file=more.env"],
        ENV_FILES,
        { GIVEN: "a" },
      );
      expect(said).toEqual(["pa$sword1 db://u:pa$sword1@h production $3 a - pa$sword1"]);
      expect(log).toContain("no database");
      expect(log).not.toContain("overrides");
    }
    expect(await run([...(await program()), ...RUN, "--env-file", "lost"], {})).toMatchObject({
      code: 2,
      log: expect.stringContaining("lost: ENOENT"),
    });
  },
);

const DECORATORS = {
  "base.json": '{ "compilerOptions": { "experimentalDecorators": true, "useDefineForClassFields": false } }',
  "app/tsconfig.json": '{ "extends": "../base", /* for Nest */ "compilerOptions": { "emitDecoratorMetadata": true, } }',
};

test.each(PROGRAMS)("decorators get their metadata from the folder above, under %s", async (name, program) => {
  const { said } = await run([...(await program()), ...RUN], {
    ...DECORATORS,
    "app/pool.ts": "export interface Size {} export class Pool { size?: Size }",
    "app/old.ts": "module.exports = { style: 'commonjs' as string };",
    ...saying(
      'Mailer["design:paramtypes"][0].name, "size" in new Pool(), __dirname.endsWith("/app"), process.env.NODE_ENV ?? "-", style, require("./old").style',
      `import { Pool, Size } from "./pool";
       import { style } from "./old";
       Reflect.metadata = (key, value) => (target) => void (target[key] = value);
       const Injectable = () => () => {};
       @Injectable() class Mailer { constructor(readonly pool: Pool) {} }`,
    ),
  });
  const unset = name.includes("executable") ? "development" : "-"; // Bun does that in any file
  expect(said).toEqual([`Pool false true ${unset} commonjs commonjs`]);
});

const NEST = '{ "compilerOptions": { "experimentalDecorators": true, "emitDecoratorMetadata": true } }';
const SHARED = "node_modules/@shop/config";

test.each<[string, string | string[], Record<string, string>]>([
  ["a package's file [long]", "@shop/config/nest.json", { [`${SHARED}/nest.json`]: NEST }],
  ["a list [long]", ["./strict.json", "./nest.json"], { "strict.json": "{}", "nest.json": NEST }],
  ["a path [long]", "./nest.json", { "nest.json": NEST }],
  ["a path without .json [long]", "./nest", { "nest.json": NEST }],
  [
    "a package by way of a path [long]",
    "./a.json",
    { "a.json": '{ "extends": "@shop/config" }', [`${SHARED}/tsconfig.json`]: NEST },
  ],
  [
    "a package's export [long]",
    "@shop/config/nest",
    { [`${SHARED}/package.json`]: '{ "exports": { "./*": "./lib/*.json" } }', [`${SHARED}/lib/nest.json`]: NEST },
  ],
  [
    "a package's field tsconfig [long]",
    "@shop/config",
    { [`${SHARED}/package.json`]: '{ "tsconfig": "nest.json" }', [`${SHARED}/nest.json`]: NEST },
  ],
])("decorators get their metadata if the working directory's tsconfig.json extends %s", async (_, base, files) => {
  const { said } = await run([...SOURCES, ...RUN], {
    ...files,
    "tsconfig.json": JSON.stringify({ extends: base }),
    ...saying(
      'Mailer["design:paramtypes"]?.[0].name',
      `Reflect.metadata = (key, value) => (target) => void (target[key] = value);
       const Injectable = () => {};
       class Pool {}
       @Injectable class Mailer { constructor(readonly pool: Pool) {} }`,
    ),
  });
  expect(said).toEqual(["Pool"]);
});

test("under the executable, a script fails in process.execPath with a remedy, and that works [long]", async () => {
  const { said, log } = await run([...(await (executable ??= built())), ...RUN], {
    "child.js": "process.send(process.argv[2], () => process.exit());",
    ...moduleWith(
      `async setup() {
         say((await once(spawn(process.execPath, ["child.js"], { stdio: "inherit" }), "exit"))[0]);
         say((await once(fork("child.js", ["hello"]), "message"))[0]);
         throw new Error("enough");
       }`,
      'import { fork, spawn } from "node:child_process"; import { once } from "node:events";',
    ),
  });
  expect(log).toMatch(/"child.js" is no command.*child_process\.fork/s);
  expect(said).toEqual(["2", "hello"]);
});

test("the errors for entities that refer to each other, and for better-sqlite3, suggest a workaround [long]", async () => {
  const entity = (own: string, other: string): string =>
    `import { ${other} } from "./${other}"; const Relation = () => {}; export class ${own} { @Relation other: ${other} }`;
  const cycle = { "app/User.ts": entity("User", "Team"), "app/Team.ts": entity("Team", "User") };
  const first = await run([...SOURCES, ...RUN], { ...DECORATORS, ...cycle, ...saying("", 'import "./User";') });
  expect(first.log).toMatch(/before initialization.* dist\/, or .* with runWorker/);
  // Bun refuses this addon by its name.
  const second = await run([...SOURCES, ...RUN], {
    "better_sqlite3.node": "",
    ...saying('require("../better_sqlite3.node")'),
  });
  expect(second.log).toMatch(/not yet supported in Bun.* in Node.js with runWorker/);
});

test("under dev, close and late listeners wait for the drain, and a removed listener never runs [long]", async () => {
  const address = `127.0.0.1:${await freePort()}`;
  const files = moduleWith(
    `async setup() {
       await Bun.sleep(20);
       process.on("SIGTERM", hook);
       return "pool";
     },
     close(app) { process.removeListener("SIGTERM", hook); say("close", app); },
     async execute(_, { app }) {
       process.prependOnceListener("SIGTERM", () => say("late"));
       say("begin", app);
       while ((await fetch("http://${address}/readyz")).ok) await Bun.sleep(20);
       say("end");
     }`,
    'const hook = () => say("hook");',
  );
  const { child, said, ended } = await start([...SOURCES, "dev", "app/tasks.ts", "--http-listen", address], files);
  await using node = child;
  const client = createClient({ node: `http://${address}`, timeoutMs: 60_000 });
  await client.send("t", 1);
  await client.close();
  await waitUntil("the handler", async () => (await said()).length > 0, 60_000);
  node.kill("SIGTERM");
  expect(await ended).toMatchObject({ code: 0, said: ["begin pool", "end", "close pool", "late"] });
});

test("a rehearsal gives the app to handlers and checks, and closes that of its checks [long]", async () => {
  const files = moduleWith(
    `setup: () => require("node:fs"), close: () => say("close"), effectSettleMs: 0,
     execute: ({ id }, { app }) => app.writeFileSync(id, ""),
     check: ({ id }, { app }) => (app.existsSync(id) ? "executed" : "not-executed")`,
  );
  expect(await run([...SOURCES, ...REHEARSE, "--kills", "1"], files)).toMatchObject({ code: 0, said: ["close"] });
});

test("a fetch that Bun ends for its silence fails with a remedy, and that works [long]", async () => {
  const answer = Promise.withResolvers<void>();
  const fetch = () => answer.promise.then(() => new Response("late"));
  using service = Bun.serve({ hostname: "127.0.0.1", port: 0, idleTimeout: 0, fetch });
  const files = moduleWith(`async execute(_, { signal }) {
    const patient = fetch("${service.url.href}", { signal, timeout: false });
    const error = await fetch("${service.url.href}", { signal }).catch((error) => error);
    say(error.name);
    say(await (await patient).text());
    throw error;
  }`);
  const address = `127.0.0.1:${await freePort()}`;
  const command = [...SOURCES, "run", "app/tasks.ts", ...ALONE, "--http-listen", address];
  const { child, said, ended } = await start(command, files, { BUN_CONFIG_HTTP_IDLE_TIMEOUT: "2" });
  await using node = child;
  const client = createClient({ node: `http://${address}`, timeoutMs: 60_000 });
  await client.send("t", 1);
  await client.close();
  await waitUntil("the timeout", async () => (await said()).length > 0, 60_000);
  answer.resolve();
  node.kill("SIGTERM");
  expect(await ended).toMatchObject({ said: ["TimeoutError", "late"], log: expect.stringContaining("timeout: false") });
});
