/** What `vouch build` refuses or warns about. test/project/executable/build.long.test.ts compiles a whole node. */
import { expect, test } from "bun:test";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { compile } from "../../src/cli/build/compile.ts";
import { warnings } from "../../src/cli/build/differences.ts";
import { temporaryFolder } from "../support/servers/processes.ts";
import { runHere } from "./run-here.ts";

const ENTRY = join(import.meta.dir, "../../node.ts");
const TASKS = 'export default { topic: "t", onUnknown: "park", onError: "retry", execute() {} };';

test.each([
  [[], "--outfile is missing"],
  [["--outfile", "tasks.ts"], "--outfile: expected the name of an executable, got tasks.ts"],
  [["--outfile", import.meta.dir], "--outfile: expected a file"],
  [["missing.ts", "--outfile", "worker"], "missing.ts: no such file"],
])("build %j is a usage error", async (argv, text) => {
  expect(await runHere(["build", ...argv])).toEqual({ code: 2, out: "", err: expect.stringContaining(text) });
});

test.each([
  ["needs a secret", 'throw new Error("no STRIPE_KEY");', /from its sources.*no STRIPE_KEY.*dummy values/s],
  [
    "hooks the module loader",
    'require("node:module").prototype.require = () => ({});',
    /tracing would be lost.*--no-aot/s,
  ],
])("a module that %s is refused, and the old executable stays", async (_, code, text) => {
  await using folder = await temporaryFolder("vouch-build");
  writeFileSync(join(folder.path, "tasks.ts"), `${code} ${TASKS}`);
  writeFileSync(join(folder.path, "worker"), "old");
  const build = Bun.$`${process.execPath} --no-install ${ENTRY} build tasks.ts --outfile worker`;
  const { exitCode, stderr } = await build.cwd(folder.path).nothrow().quiet();
  expect([exitCode, stderr.toString()]).toEqual([1, expect.stringMatching(text)]);
  expect(readdirSync(folder.path).toSorted()).toEqual(["tasks.ts", "worker"]);
  expect(await Bun.file(join(folder.path, "worker")).text()).toBe("old");
});

test("settings for decorators that the compiler would not find are named", async () => {
  await using folder = await temporaryFolder("vouch-build");
  const module = join(folder.path, "tasks.ts");
  writeFileSync(module, TASKS);
  writeFileSync(join(folder.path, "base.json"), '{ "compilerOptions": { "experimentalDecorators": true } }');
  writeFileSync(join(folder.path, "tsconfig.json"), '{ "extends": ["./base.json"] }');
  expect(await runHere(["build", module, "--outfile", join(folder.path, "worker")])).toMatchObject({
    code: 1,
    err: expect.stringContaining('"experimentalDecorators": true'),
  });
});

test("packages that load another file in the executable, or find files by __dirname, are named", async () => {
  await using folder = await temporaryFolder("vouch-build");
  const packages = {
    "@two/entries": [{ main: "main.js", module: "module" }, "", 'import "@two/entries"'],
    "only-required": [{ main: "main.js", module: "module.js" }, "", 'require("only-required")'],
    exported: [{ main: "main.js", module: "module.js", exports: "./module.js" }, "", 'import "exported"'],
    fonts: [{ main: "main.js" }, "exports.path = (name) => `${__dirname}/${name}`;", 'import "fonts"'],
  } as const;
  for (const [name, [manifest, code]] of Object.entries(packages)) {
    const files = { "package.json": JSON.stringify(manifest), "main.js": code, "module.js": "export {};" };
    for (const [file, text] of Object.entries(files))
      await Bun.write(join(folder.path, "node_modules", name, file), text);
  }
  const entry = join(folder.path, "main.ts");
  writeFileSync(
    entry,
    Object.values(packages)
      .map(([, , load]) => `${load};`)
      .join("\n"),
  );
  using compiled = await compile({ entry, outfile: join(folder.path, "worker"), isAot: false, modules: [] });
  expect(warnings(compiled, { topics: [], hasTracing: false, hooksLoader: false, hasDirectHash: true })).toEqual([
    expect.stringMatching(/^these packages use __dirname.*: fonts$/),
    expect.stringMatching(/^these packages load their "module" file.*: @two\/entries$/),
  ]);
});
