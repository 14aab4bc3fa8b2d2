import { expect, test } from "bun:test";
import { join } from "node:path";

test("the client knows topics and payloads, and a context without send still fits a handler", async () => {
  const argv = [process.execPath, "check", "--no-script", "test/client/types.ts"];
  const check = Bun.spawn(argv, { cwd: join(import.meta.dir, "../.."), stderr: "pipe" });
  const output = (await check.stdout.text()) + (await check.stderr.text());
  expect(await check.exited, output).toBe(0);
});

test("a mistake in a definition is named, and not hidden behind overloads", async () => {
  const check = Bun.$`${process.execPath} check --no-script --no-pretty test/client/wrong-types.ts`;
  const output = await check
    .cwd(join(import.meta.dir, "../.."))
    .nothrow()
    .text();
  expect(output.match(/(?<=error TS\d+: ).*/g)).toEqual(
    Array(3).fill("Type 'number' is not assignable to type 'string'."),
  );
});
