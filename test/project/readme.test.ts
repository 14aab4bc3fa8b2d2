/** Checks that README.md, CONTRIBUTING.md and the manual's index agree with the repository. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { cp, mkdtemp, rm, symlink } from "node:fs/promises";
import { existsSync, readdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import packageJson from "../../package.json" with { type: "json" };
import { proofText } from "../../src/cli/demo/report.ts";
import { newSettled } from "../../src/core/counters.ts";
import { temporaryProject } from "../support/project.ts";
import { freePort, startProcess, waitUntil } from "../support/servers/processes.ts";
import { blocks, commandLines, section } from "./docs/markdown.ts";

const ROOT = resolve(import.meta.dir, "../..");
const readme = await Bun.file(join(ROOT, "README.md")).text();

const NODE_FILES = ["package.json", "bunfig.toml", "tsconfig.json", "node.ts", "lib", "native-ish", "src"];
const SECTIONS = ["# Vouch", "## Is this exactly-once?", "## Performance", "## Dashboard", "## Features"];

test("README's sections are in order, and its first paragraph links the manual", () => {
  const text = readme.replace(/^```[\s\S]*?^```$/gm, "");
  expect([...text.matchAll(/^#{1,2} .+$/gm)].map(([heading]) => heading)).toEqual(SECTIONS);
  expect(readme.split("\n\n")[1]).toContain("](docs/README.md)");
});

test("the tree in CONTRIBUTING.md matches the repository", async () => {
  const tree = blocks(await Bun.file(join(ROOT, "CONTRIBUTING.md")).text(), "text").join("\n");
  const ancestors: string[] = [];
  const paths = [...tree.matchAll(/^( *)(\S+)/gm)].map(([, indent, name]) => {
    ancestors.splice(indent!.length / 2, Infinity, name!);
    return join(...ancestors);
  });
  expect(paths.filter((path) => !existsSync(join(ROOT, path)))).toEqual([]);
  const rooms = readdirSync(join(ROOT, "src"), { withFileTypes: true }).filter((entry) => entry.isDirectory());
  expect(rooms.map(({ name }) => `src/${name}/`).filter((room) => !paths.includes(room))).toEqual([]);
});

test("the manual's index names every page", async () => {
  const manual = await Bun.file(join(ROOT, "docs/README.md")).text();
  const pages = [...new Bun.Glob("*/*.md").scanSync(join(ROOT, "docs"))].filter(
    (name) => !name.startsWith("internals/"),
  );
  expect(pages.filter((name) => !manual.includes(`](${name})`))).toEqual([]);
});

test("the npm scripts that README names exist", () => {
  const named = commandLines(readme).flatMap((line) => [
    ...line.matchAll(/npm (?:run )?(?!install|pack|pkg|run)([\w:-]+)/g),
  ]);
  expect(named.length).toBeGreaterThanOrEqual(2);
  for (const [, script] of named) expect(Object.keys(packageJson.scripts)).toContain(script!);
});

test("the demo prints the output that README shows", () => {
  const result = {
    nodes: 4,
    tasks: 20_000,
    executed: 20_000,
    executedTwice: 0,
    lost: 0,
    starts: 0,
    seconds: 0,
    nodesAdded: 1,
    nodesKilled: 1,
    executingAtKill: 12,
    doubts: newSettled(),
    complaints: [],
    notes: [],
  };
  expect(proofText(result, false).trim()).toBe(blocks(readme, "text")[0]!.trim());
});

test("on Node.js, README's worker pays once for a task that its sender sends twice", async () => {
  await using project = await temporaryProject("vouch-readme");
  const cwd = project.path;
  const address = `127.0.0.1:${await freePort()}`;
  for (const code of [...blocks(readme, "js"), ...blocks(readme, "ts")]) {
    const [, file] = /^\/\/ (\S+)\n/.exec(code)!;
    await Bun.write(join(cwd, file!), code.replace("127.0.0.1:7480", address));
  }
  const [work, send] = commandLines(readme).filter((line) => line.startsWith("node "));
  const env = { VOUCH_HTTP_LISTEN: address, VOUCH_PEER_LISTEN: "127.0.0.1:0" };
  await using worker = startProcess("worker", work!.split(" "), { cwd, env });
  const get = (path: string): Promise<Response> => fetch(`http://${address}${path}`);
  const isReady = async (): Promise<boolean> => (await get("/readyz").catch(() => null))?.ok === true;
  await waitUntil(() => `a ready worker: ${worker.output()}`, isReady, 120_000, 100);
  for (let sends = 0; sends < 2; sends++) {
    await using sender = startProcess("sender", send!.split(" "), { cwd });
    expect(await sender.exited, sender.output() + worker.output()).toBe(0);
  }
  const metrics = async (): Promise<string> => (await get("/metrics")).text();
  await waitUntil("the duplicate", async () => (await metrics()).includes('{reason="duplicate"} 1'), 120_000, 100);
  worker.kill("SIGTERM");
  expect(await worker.exited, worker.output()).toBe(0);
  expect(worker.output().match(/^paid .*/gm)).toEqual([/prints\s`(.*?)` once/.exec(readme)![1]!]);
});

let image = "";

beforeAll(async () => {
  image = await mkdtemp(join(tmpdir(), "vouch-readme-"));
  for (const file of NODE_FILES) await cp(join(ROOT, file), join(image, file), { recursive: true });
  await symlink(join(ROOT, "node_modules"), join(image, "node_modules"));
  await Bun.write(join(image, "payments.ts"), blocks(readme, "ts")[0]!);
  const guide = await Bun.file(join(ROOT, "docs/start/getting-started.md")).text();
  await Bun.write(join(image, "guide.ts"), blocks(section(guide, "Run a task module"), "ts")[0]!);
});

afterAll(() => rm(image, { recursive: true, force: true }));

async function inImage(...argv: string[]): Promise<{ code: number; output: string }> {
  const child = Bun.spawn([process.execPath, ...argv], { cwd: image, stdin: "ignore", stdout: "pipe", stderr: "pipe" });
  const [out, err, code] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
    child.exited,
  ]);
  return { code, output: out + err };
}

test("the task module type-checks", async () => {
  expect(await inImage("check", "--no-script", "payments.ts", "guide.ts")).toMatchObject({ code: 0 });
  const wrong = blocks(readme, "ts")[0]!.replace('"not-executed"', '"not executed"');
  await Bun.write(join(image, "wrong.ts"), wrong);
  expect((await inImage("check", "--no-script", "wrong.ts")).code).not.toBe(0);
});

test.each(["payments.ts", "guide.ts"])(
  "%s loads with only a node's files, and its check finds its effect",
  async (file) => {
    const use = `
    const booked = new Set();
    const provider = Bun.serve({ port: 0, hostname: "127.0.0.1", async fetch(request) {
      if (request.method === "POST") { booked.add((await request.json()).reference); return new Response("booked"); }
      const reference = new URL(request.url).searchParams.get("reference");
      return Response.json(booked.has(reference) ? [{ reference }] : []);
    } });
    process.env.PROVIDER_URL = provider.url.origin;
    const { loadTaskModules } = await import("./src/tasks/loading/load.ts");
    const [type] = await loadTaskModules(["${file}"]);
    const say = console.log;
    console.log = () => {};
    const task = { id: "p-1", reference: "payments/p-1", payload: { account: "a", cents: 1 } };
    const context = { signal: new AbortController().signal, token: "1-1" };
    const before = await type.check(task, context);
    await type.execute(task, context);
    say(type.topic, type.onUnknown, before, await type.check(task, context));
    await provider.stop(true);
  `;
    expect(await inImage("-e", use)).toEqual({ code: 0, output: "payments park not-executed executed\n" });
  },
);
