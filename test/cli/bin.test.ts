/** The package's command. test/project/executable/dependent-project.long.test.ts starts it under real package managers. */
import { $ } from "bun";
import { expect, test } from "bun:test";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { bin, version } from "../../package.json";
import { temporaryFolder } from "../support/servers/processes.ts";

test("the command has a name that Yarn does not give to Node.js, and starts through a link, as bin/vouch does", async () => {
  expect(bin.vouch).toEndWith(".bin");
  await using folder = await temporaryFolder("vouch-bin");
  for (const [index, path] of [bin.vouch, "bin/vouch"].entries()) {
    const link = join(folder.path, `a link ${index}`);
    symlinkSync(join(import.meta.dir, "../..", path), link);
    expect(await $`${link} --version`.text()).toBe(`${version}\n`);
  }
});
