import { expect, test } from "bun:test";
import { cpSync, existsSync, mkdirSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import packageJson from "../../../package.json" with { type: "json" };
import { temporaryFolder } from "../../support/servers/processes.ts";

const ROOT = join(import.meta.dir, "../../..");

test("npm is called only when a package is missing or has another version, and its failure stops the command", async () => {
  await using folder = await temporaryFolder("vouch-packages");
  const inClone = (path: string) => join(folder.path, path);
  for (const file of ["scripts/setup/packages.mjs", "scripts/link-bun.ts", "bin/bun"])
    cpSync(join(ROOT, file), inClone(file), { recursive: true });
  const manifest = { dependencies: { alias: "npm:real@1.0.0" }, devDependencies: { linter: "2.0.0" } };
  await Bun.write(inClone("package.json"), JSON.stringify(manifest));
  // The real npm would need the network.
  mkdirSync(inClone("path"));
  symlinkSync(Bun.which("false")!, inClone("path/npm"));
  symlinkSync(process.execPath, inClone("path/bun"));
  const env = { PATH: `${inClone("path")}:${process.env.PATH}` };
  const run = (...flags: string[]) => {
    const { exitCode, stdout, stderr } = Bun.spawnSync(["node", inClone("scripts/setup/packages.mjs"), ...flags], {
      env,
    });
    return { exitCode, stdout: stdout.toString(), stderr: stderr.toString() };
  };
  const install = (name: string, version: string) =>
    Bun.write(inClone(`node_modules/${name}/package.json`), JSON.stringify({ version }));
  const callsNpm = (flag: string) => ({
    exitCode: 1,
    stdout: "",
    stderr: expect.stringMatching(new RegExp(`"npm install ${flag} .*" failed: exit code 1`)),
  });
  const isReady = { exitCode: 0, stdout: "", stderr: "" };

  expect(run()).toEqual(callsNpm("--omit=dev"));
  await install("alias", "1.0.0");
  expect([run(), run("--dev")]).toEqual([isReady, callsNpm("--include=dev")]);
  await install("linter", "1.9.0");
  expect(run("--dev")).toEqual(callsNpm("--include=dev"));
  await install("linter", "2.0.0");
  rmSync(inClone("node_modules/.bin/bun"));
  expect(run("--dev")).toEqual(isReady);
  expect(existsSync(inClone("node_modules/.bin/bun"))).toBe(true);
  await install("alias", "0.9.0");
  expect(run()).toEqual(callsNpm("--include=dev")); // the linter stays
});

test("every package has an exact version, which the set-up compares", () => {
  const versions = Object.values({ ...packageJson.dependencies, ...packageJson.devDependencies });
  expect(versions.filter((version) => !/^(npm:.+@)?\d+\.\d+\.\d+$/.test(version))).toEqual([]);
});

test("installing Vouch as a dependency runs no set-up", () => {
  expect(Object.keys(packageJson.scripts).filter((name) => /(install|prepare)$/.test(name))).toEqual([]);
  expect(packageJson.files.filter((path) => path.startsWith("scripts"))).toEqual([]);
});
