/** A script must learn that the result of a command did not reach its file. */
import { $ } from "bun";
import { expect } from "bun:test";
import { LINUX, needs } from "../support/needs.ts";
import { VOUCH } from "../support/program.ts";

needs(LINUX).test("a command whose output is on a full disk says so in one line, and exits with 3", async () => {
  const { exitCode, stderr } = await $`sh -c 'exec "$@" >/dev/full' sh ${VOUCH} history --help`.nothrow().quiet();
  expect(stderr.toString()).toMatch(/^the result is incomplete, .*ENOSPC.*\n$/);
  expect(exitCode).toBe(3);
});
