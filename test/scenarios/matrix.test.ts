/** docs/internals/failure-matrix.md names the tests that show each row. */
import { expect, test } from "bun:test";
import { join, resolve } from "node:path";

const ROOT = resolve(import.meta.dir, "../..");
const NOT_SHOWN = "not shown: ";

async function readRows(): Promise<ReadonlyMap<string, string>> {
  const text = await Bun.file(join(ROOT, "docs/internals/failure-matrix.md")).text();
  const cells = text.split("\n").map((line) => line.split("|").map((cell) => cell.trim()));
  return new Map(
    cells.filter(([, id = ""]) => /^[A-M]\d+$/.test(id)).map(([, id = "", , , shown = ""]) => [id, shown]),
  );
}

test("every row names its tests, and these files exist", async () => {
  const rows = await readRows();
  expect(rows.size).toBe(133);
  for (const [row, shown] of rows) {
    const files = [...shown.matchAll(/`(test\/[^`]+)`/g)].map((match) => match[1]!);
    expect([row, files.length === 0]).toEqual([row, shown.startsWith(NOT_SHOWN)]);
    for (const file of files) expect([file, await Bun.file(join(ROOT, file)).exists()]).toEqual([file, true]);
  }
});

test("if a test title begins with the number of a row, that row names the test's file", async () => {
  const rows = await readRows();
  const missing: string[] = [];
  for await (const path of new Bun.Glob("test/scenarios/*.test.ts").scan(ROOT)) {
    const text = await Bun.file(join(ROOT, path)).text();
    for (const [, ids = ""] of text.matchAll(/\btest\(\s*[`"]([A-M]\d+(?:, [A-M]\d+)*):/g))
      for (const id of ids.split(", ")) if (!rows.get(id)?.includes(`\`${path}\``)) missing.push(`${id}: ${path}`);
  }
  expect(missing).toEqual([]);
});
