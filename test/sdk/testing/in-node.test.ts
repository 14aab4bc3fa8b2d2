import { $ } from "bun";
import { expect, test } from "bun:test";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { USERS_TEST } from "./in-node.ts";

const ROOT = join(import.meta.dir, "../../..");

test("a program in Bun that never closes its cell ends [long]", async () => {
  const program = `const { startTestCell } = await import("./src/sdk/testing/index.ts");
    const cell = await startTestCell({ topic: "t", onUnknown: "park", onError: "retry", execute() {} }, { timeoutMs: 60_000 });
    console.log((await cell.run("t", 1)).result);`;
  expect(await $`${process.execPath} -e ${program}`.cwd(ROOT).text()).toBe("executed\n");
});

test("node:test runs a cell, and one that it never closes ends with it", async () => {
  await using folder = await temporaryFolder("vouch-kit");
  const temporary = join(folder.path, "tmp");
  mkdirSync(temporary);
  writeFileSync(join(folder.path, "users.cjs"), USERS_TEST);
  const environment = { ...process.env, TMPDIR: temporary };
  const ran = await $`node users.cjs ${join(ROOT, "lib/test.cjs")}`.cwd(folder.path).env(environment).nothrow().quiet();
  expect([ran.exitCode, ran.text()]).toEqual([0, expect.stringContaining("pass 1")]);
  while (readdirSync(temporary).length > 0) await Bun.sleep(20);
});
