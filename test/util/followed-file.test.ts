import { afterAll, expect, test } from "bun:test";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { FollowedFile, readFileAs } from "../../src/util/files/followed-file.ts";
import { temporaryFolder } from "../support/servers/processes.ts";
import { until } from "../support/until.ts";

const folder = await temporaryFolder("vouch-followed");
afterAll(() => folder.remove());

const NUMBER = {
  option: "--number-file",
  parse(text: string) {
    if (!/^\d+\s*$/.test(text)) throw new TypeError("expected a number, got something else");
    return { number: Number(text) };
  },
};

test("a file that is wrong at first is refused with its option and path", () => {
  const path = join(folder.path, "wrong");
  writeFileSync(path, "one");
  expect(() => readFileAs(path, NUMBER)).toThrow(`--number-file ${path}: expected a number, got something else`);
  expect(() => readFileAs(`${path}-missing`, NUMBER)).toThrow("ENOENT");
});

test("the last valid value stays while the file is wrong or gone, and each change is reported once", async () => {
  const path = join(folder.path, "changing");
  writeFileSync(path, Buffer.from("\ufeff1\r\n", "utf16le"));
  const told: (string | null)[] = [];
  const file = new FollowedFile(path, NUMBER, (trouble) => told.push(trouble));
  const first = file.current();
  expect(first).toEqual({ number: 1 });

  writeFileSync(path, "");
  await until(() => file.problem !== null);
  rmSync(path);
  await until(() => file.problem!.includes("ENOENT"));
  await Bun.sleep(150);
  expect(file.current()).toBe(first);

  writeFileSync(path, "2");
  await until(() => file.current().number === 2);
  expect(told).toEqual([expect.stringContaining("expected a number"), expect.stringContaining("ENOENT"), null]);
});
