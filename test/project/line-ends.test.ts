import { expect, test } from "bun:test";
import { join } from "node:path";
import { $ } from "bun";
import { temporaryFolder } from "../support/servers/processes.ts";

test("a checkout with core.autocrlf has scripts that the shell can run", async () => {
  await using folder = await temporaryFolder("vouch-checkout");
  await $`cp -R .gitattributes bin ${folder.path}`.cwd(join(import.meta.dir, "../.."));
  await $`git init && git add . && git -c core.autocrlf=true checkout-index --all --prefix=out/`
    .cwd(folder.path)
    .env({ PATH: process.env["PATH"] })
    .quiet();
  for (const name of ["bun", "vouch", "vouch.bin"])
    expect(await Bun.file(join(folder.path, "out/bin", name)).text()).not.toContain("\r");
});
