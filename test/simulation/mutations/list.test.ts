import { expect, test } from "bun:test";
import { join } from "node:path";
import { fileWith } from "../../mutations/sources.ts";
import { seededBugs } from "./list.ts";

const TABLE = join(import.meta.dir, "found-by.md");

test("the sources have each bug's `find` text exactly once, and `replace` differs from it", () => {
  for (const { find, replace } of seededBugs) {
    fileWith(find);
    expect(replace).not.toBe(find);
  }
  expect(new Set(seededBugs.map(({ id }) => id)).size).toBe(seededBugs.length);
});

test("test/simulation/mutations/found-by.md has every bug, with the seed that found it", async () => {
  const rows = (await Bun.file(TABLE).text()).matchAll(/^\| ([a-z0-9]+-\S+) .*\| \d+ +\|$/gm);
  expect([...rows].map(([, id]) => id)).toEqual(seededBugs.map(({ id }) => id));
});
