import { expect, test } from "bun:test";
import { join } from "node:path";
import { buildExecutable } from "../../scripts/build.ts";
import { temporaryFolder } from "../support/servers/processes.ts";
import { BARE_ENVIRONMENT } from "../support/environment.ts";

const ROOT = join(import.meta.dir, "../..");
const REQUESTS = 600;
const PORTS = ["--peer-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0"];
const RUN = ["run", "tasks.ts", "--single-node", "--data-dir", "data", ...PORTS];
const env = { ...BARE_ENVIRONMENT };

test.each<[string, (folder: string) => string[] | Promise<string[]>]>([
  ["the sources", () => [process.execPath, "run", join(ROOT, "node.ts"), ...RUN]],
  ["the package [long]", () => [join(ROOT, "bin/vouch"), ...RUN]],
  ["vouch dev [long]", () => [process.execPath, join(ROOT, "node.ts"), "dev", "tasks.ts", ...PORTS.slice(2)]],
  ["the executable [long]", (folder) => buildExecutable(join(folder, "vouch")).then(() => ["./vouch", ...RUN])],
])("a task module has 600 requests in flight under %s", async (_, commandIn) => {
  await using folder = await temporaryFolder("vouch-fetch");
  const all = Promise.withResolvers<void>();
  let count = 0;
  using service = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    fetch() {
      if (++count === REQUESTS) all.resolve();
      return all.promise.then(() => new Response());
    },
  });
  await Bun.write(
    join(folder.path, "tasks.ts"),
    `for (let i = 0; i < ${REQUESTS}; i++) fetch("${service.url.href}").catch(() => {});
     export default { topic: "t", onUnknown: "park", onError: "retry", execute() {} };`,
  );
  await using node = Bun.spawn(await commandIn(folder.path), { cwd: folder.path, env, stderr: "ignore" });
  await Promise.race([all.promise, node.exited]);
  expect(count).toBe(REQUESTS);
});

test("startNode cannot raise the limit of fetch, and says so", async () => {
  await using folder = await temporaryFolder("vouch-fetch");
  const options = {
    dataDir: folder.path,
    singleNode: true,
    concurrency: 600,
    peerListen: "127.0.0.1:0",
    httpListen: "off",
  };
  const program = `import { startNode } from "./src/index.ts";
    const node = await startNode({ ...${JSON.stringify(options)}, logger: console }, { topic: "t", onUnknown: "park", onError: "retry", execute() {} });
    await node.stop();
    process.exit();`;
  const { stderr } = Bun.spawn([process.execPath, "-e", program], { cwd: ROOT, env, stderr: "pipe" });
  expect(await stderr.text()).toMatch(/only 256 requests at once.* BUN_CONFIG_MAX_HTTP_REQUESTS=65535/);
});

test.each([
  ["--cwd app", [process.execPath, "run", "--cwd", "app", join(ROOT, "node.ts")], "65535"],
  ["--cwd=app [long]", [process.execPath, "--cwd=app", join(ROOT, "node.ts")], "65535"],
  ["the package, with a limit in .env [long]", [join(ROOT, "bin/vouch")], "40"],
])("a task module gets the right limit under %s", async (_, command, limit) => {
  await using folder = await temporaryFolder("vouch-fetch");
  const module = "console.log(process.env.BUN_CONFIG_MAX_HTTP_REQUESTS); process.exit();";
  for (const path of ["tasks.ts", "app/tasks.ts"]) await Bun.write(join(folder.path, path), module);
  await Bun.write(join(folder.path, ".env"), "BUN_CONFIG_MAX_HTTP_REQUESTS=40");
  await using node = Bun.spawn([...command, ...RUN], { cwd: folder.path, env, stderr: "ignore" });
  expect(await node.stdout.text()).toStartWith(`${limit}\n`);
});

test.each([
  ["--preload runs once", ["--preload", "./first.ts"], 100, "first\nundefined\n"],
  ["the preload of bunfig.toml runs once [long]", [], 100, "first\nundefined\n"],
  ["a node with a preload still gets the limit that it needs [long]", [], 600, "first\nfirst\n65535\n"],
])("%s", async (_, flags, concurrency, said) => {
  await using folder = await temporaryFolder("vouch-fetch");
  await Bun.write(join(folder.path, "first.ts"), 'console.log("first");');
  await Bun.write(
    join(folder.path, "tasks.ts"),
    "console.log(process.env.BUN_CONFIG_MAX_HTTP_REQUESTS); process.exit();",
  );
  if (flags.length === 0) await Bun.write(join(folder.path, "bunfig.toml"), 'preload = ["./first.ts"]');
  const command = [process.execPath, ...flags, join(ROOT, "node.ts"), ...RUN, "--concurrency", String(concurrency)];
  await using node = Bun.spawn(command, { cwd: folder.path, env, stderr: "ignore" });
  expect(await node.stdout.text()).toStartWith(said);
});

test.each([
  ["node.ts", [process.execPath, join(ROOT, "node.ts")], {}, "10000"],
  ["the package [long]", [join(ROOT, "bin/vouch")], {}, "10000"],
  ["a value of the user [long]", [process.execPath, join(ROOT, "node.ts")], { BUN_GC_TIMER_INTERVAL: "700" }, "700"],
])("the collector's timer is set under %s", async (_, command, own, ms) => {
  await using folder = await temporaryFolder("vouch-gc");
  await Bun.write(join(folder.path, "tasks.ts"), "console.log(process.env.BUN_GC_TIMER_INTERVAL); process.exit();");
  await using node = Bun.spawn([...command, ...RUN], { cwd: folder.path, env: { ...env, ...own }, stderr: "ignore" });
  expect(await node.stdout.text()).toStartWith(`${ms}\n`);
});
