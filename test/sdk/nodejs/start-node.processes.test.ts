import { expect, test } from "bun:test";
import { join } from "node:path";
import { bundleNode } from "../../../src/sdk/nodejs/bundle.ts";
import { newAuthority } from "../../support/certificates.ts";
import { LINUX, needs } from "../../support/needs.ts";
import { bundleForNodejs } from "../../support/nodejs/bundle.ts";
import { startProcess, temporaryFolder } from "../../support/servers/processes.ts";
import STORED_VALUES from "./stored-values.json";

const here = (name: string): string => join(import.meta.dir, name);

async function run(...command: string[]): Promise<{ code: number; output: string }> {
  await using child = startProcess("program", command, { cwd: import.meta.dir });
  return { code: await child.exited, output: child.output() };
}

async function misbehave(flags: readonly string[], ...payloads: string[]): ReturnType<typeof run> {
  await using folder = await temporaryFolder("vouch-nodejs");
  return await run("node", ...flags, here("misbehaving.mjs"), folder.path, ...payloads);
}

test.concurrent("the tests of application.mjs pass in Node.js", async () => {
  await using folder = await temporaryFolder("vouch-nodejs");
  const authority = await newAuthority(folder.path);
  const certificates = { old: await authority.issue("old"), renewed: await authority.issue("renewed") };
  const setting = JSON.stringify({ folder: folder.path, ca: authority.certFile, certificates });
  const { code, output } = await run("node", "--test-reporter=tap", here("application.mjs"), setting);
  expect(code, output).toBe(0);
  expect(output).toContain("# pass 6\n");
});

test.concurrent("R12: the watchdog kills Node.js when a handler blocks, and runs none of its preloads", async () => {
  const { code, output } = await misbehave(["--import", "data:text/javascript,console.log('preload')"], "blocks");
  expect(output).toMatch(/vouch watchdog: the handler of jobs:\d:0 neither ended in its time/);
  expect({ code, preloads: output.match(/^preload$/gm)?.length }).toEqual({ code: -1, preloads: 1 });
});

test.concurrent("`blame` finds the handler of an uncaught error, and a stopped node lets Node.js end", async () => {
  const { code, output } = await misbehave([], "throws in a timer", "leaves a rejection");
  expect(output.match(/^(blamed|outcome): .*/gm)?.join()).toBe(
    "blamed: true,outcome: parked,blamed: true,outcome: parked",
  );
  expect(code).toBe(0);
});

needs(LINUX).test("a Node.js that cannot load the kill timer's addon starts no node", async () => {
  const { code, output } = await misbehave(["--no-addons"]);
  expect(output).toMatch(/the kill timer needs @koromix\/koffi-linux-\w+, which cannot be loaded/);
  expect(code).toBe(1);
});

test("an older Node.js is refused", async () => {
  const older = "data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '24.1.0' })";
  expect((await misbehave(["--import", older])).output).toContain(
    "expected Node.js 26 or newer, or Bun, got Node.js 24.1.0",
  );
});

test("each stored hash has its fixed values on both runtimes", async () => {
  await using folder = await temporaryFolder("vouch-nodejs");
  await bundleForNodejs(folder.path, here("stored-values.ts"));
  const runs = [run(process.execPath, here("stored-values.ts")), run("node", join(folder.path, "stored-values.mjs"))];
  for (const { output } of await Promise.all(runs)) expect(JSON.parse(output)).toEqual(STORED_VALUES);
});

test("a node's code uses nothing of Bun or of the language that Node.js and the stand-ins lack", async () => {
  const code = await bundleNode(["src/util/errors.ts"]);
  const { Bun: standIn } = await import("../../../src/sdk/nodejs/stand-ins/globals.ts");
  const isThere = (path: string): boolean =>
    path.split(".").reduce((at, key) => Object(at)[key], standIn) !== undefined;
  const used = new Set(code.matchAll(/\bBun\.(\w+(?:\.\w+)*)/g).map(([, path]) => path!));
  expect([...used].filter((path) => !isThere(path))).toEqual(["semver.order"]); // is called only on Bun
  expect(code).not.toMatch(/require\("bun\b/);

  const membersIn = async (program: string): Promise<Set<string>> =>
    new Set(JSON.parse((await run(program, here("built-ins.mjs"))).output) as string[]);
  const lacking = (await membersIn(process.execPath)).difference(await membersIn("node"));
  const called = [...lacking].filter((name) => code.includes(`.${name}(`));
  expect(called).toEqual(["chunks"]); // a method of our own
});

test("wyhash has other values in Node.js, so only code that keeps them in its process uses it", async () => {
  const files = (await bundleNode(["src/util/errors.ts"])).split(/^\/\/ /m).filter((text) => text.includes(".wyhash("));
  const names = new Set(files.map((text) => /[^/]*\.ts/.exec(text)![0]));
  expect([...names].toSorted()).toEqual(["coalescing.ts", "id-tally.ts", "task-kind.ts"]);
});
