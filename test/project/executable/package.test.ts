import { expect, test } from "bun:test";
import packageJson from "../../../package.json" with { type: "json" };
import { libraryTexts } from "../../../scripts/generate/library.ts";

test("the files in lib are up to date; if not: npm run generate", async () => {
  for (const [path, text] of await libraryTexts()) expect((await Bun.file(path).text()) === text, path).toBe(true);
});

test("the bundle in lib has only our own code: a library is a dependency, which audits and overrides see", async () => {
  const bundle = await Bun.file(new URL("../../../lib/library.cjs", import.meta.url)).text();
  expect(bundle).toContain("\n// src/sdk/client/client.ts\n");
  expect(bundle.match(/^\/\/ \S*node_modules\/.*/m)).toBeNull();
});

test("an install needs no script: pnpm refuses a package that has one, or depends on one that has", async () => {
  // pnpm skips the `prepack` of a git URL, because the package's main file is in git.
  const atInstall = /^((pre|post)?install|prepare|prepublish)$/;
  expect(Object.keys(packageJson.scripts).filter((name) => atInstall.test(name))).toEqual([]);
  const { packages } = await Bun.file(new URL("../../../package-lock.json", import.meta.url)).json();
  expect(Object.keys(packages).filter((name) => packages[name].hasInstallScript && !packages[name].dev)).toEqual([]);
});

test("users get the Bun that the tests run with", () => {
  const { optionalDependencies, devDependencies, engines } = packageJson;
  const versions = Object.entries(optionalDependencies).flatMap(([name, version]) =>
    name.startsWith("@oven/") ? [version] : [],
  );
  expect(versions).not.toBeEmpty();
  expect([...new Set([...versions, engines.bun])]).toEqual([devDependencies.bun]);
});
