import { expect, test } from "bun:test";
import { join } from "node:path";
import { seededBugs } from "./list.ts";
import { fileWith } from "./sources.ts";

const ROOT = join(import.meta.dir, "../../../..");
const TABLE = join(import.meta.dir, "found-by.md");

test("the sources have each bug's `find` text exactly once, and `replace` differs from it and compiles", async () => {
  const compiler = new Bun.Transpiler({ loader: "ts" });
  for (const { find, replace } of seededBugs) {
    const source = await Bun.file(join(ROOT, fileWith(find))).text();
    expect(replace).not.toBe(find);
    compiler.transformSync(source.split(find).join(replace));
  }
  expect(new Set(seededBugs.map(({ id }) => id)).size).toBe(seededBugs.length);
});

test("test/system/simulation/mutations/found-by.md has every bug, with the seed that found it", async () => {
  const rows = (await Bun.file(TABLE).text()).matchAll(/^\| ([a-z0-9]+-\S+) .*\| (\d+|none) +\|$/gm);
  expect([...rows].map(([, id, seed]) => [id, seed === "none"])).toEqual(
    seededBugs.map(({ id, coreTest }) => [id, coreTest !== undefined]),
  );
});
