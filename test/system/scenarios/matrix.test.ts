/** docs/internals/failure-matrix.md has the rows that no scenario shows by itself. */
import { expect, test } from "bun:test";
import { join, resolve } from "node:path";

const ROOT = resolve(import.meta.dir, "../../..");
const NOT_SHOWN = "not shown: ";
const LAST_ROWS = { A: 13, B: 14, C: 21, D: 12, E: 25, F: 16, M: 22 };
const ROWS = [
  ...Object.entries(LAST_ROWS).flatMap(([section, length]) =>
    Array.from({ length }, (_, index) => `${section}${index + 1}`),
  ),
  ...[2, 3, 4, 5, 6, 7, 9, 10, 12, 13].map((rule) => `J${rule}`),
];

async function readRows(): Promise<ReadonlyMap<string, string>> {
  const text = await Bun.file(join(ROOT, "docs/internals/failure-matrix.md")).text();
  const cells = text.split("\n").map((line) => line.split("|").map((cell) => cell.trim()));
  return new Map(
    cells.filter(([, id = ""]) => /^[A-M]\d+$/.test(id)).map(([, id = "", , , shown = ""]) => [id, shown]),
  );
}

test("every row of the page names its tests, and these files exist", async () => {
  const rows = await readRows();
  for (const [row, shown] of rows) {
    const files = [...shown.matchAll(/`(test\/[^`]+)`/g)].map((match) => match[1]!);
    expect([row, files.length === 0]).toEqual([row, shown.startsWith(NOT_SHOWN)]);
    for (const file of files) expect([file, await Bun.file(join(ROOT, file)).exists()]).toEqual([file, true]);
  }
});

test("the scenarios' titles and the page together have just the rows of the matrix", async () => {
  const shown = new Set((await readRows()).keys());
  for await (const path of new Bun.Glob("test/system/scenarios/*.test.ts").scan(ROOT)) {
    const text = await Bun.file(join(ROOT, path)).text();
    for (const [, ids = ""] of text.matchAll(/\btest\(\s*[`"]([A-M]\d+(?:, [A-M]\d+)*):/g))
      for (const id of ids.split(", ")) shown.add(id);
  }
  expect(shown).toEqual(new Set(ROWS));
});
