import { expect, test } from "bun:test";
import { join, relative, resolve } from "node:path";
import { Glob } from "bun";
import { definedRules, undefinedCitations } from "./rules.ts";

const ROOT = resolve(import.meta.dir, "../../..");
const CITING = ["*.{ts,md}", "{src,native-ish,scripts,bench,test,docs,examples}/**/*.{ts,js,mjs,md}"];
/** This file is not searched, because it cites missing rules on purpose. */
const THIS_FILE = relative(ROOT, import.meta.path);

const pages = ["docs/internals/rules.md", ...new Glob("docs/internals/rules/*.md").scanSync(ROOT)];
const defined = (await Promise.all(pages.map((page) => Bun.file(join(ROOT, page)).text()))).flatMap(definedRules);

test("every rule that a file cites is defined in docs/internals/rules", async () => {
  const files = CITING.flatMap((pattern) => [...new Glob(pattern).scanSync(ROOT)]).filter((file) => file !== THIS_FILE);
  expect(files.length).toBeGreaterThan(500);
  const rules = new Set(defined);
  const found = await Promise.all(
    files.map(async (file) => {
      const text = await Bun.file(join(ROOT, file)).text();
      return undefinedCitations(text, rules).map((citation) => `${file}, ${citation}`);
    }),
  );
  expect(found.flat()).toEqual([]);
});

test("each numbered rule is defined once, except R18, which is gone", () => {
  expect(defined.filter((rule, i) => defined.indexOf(rule) !== i)).toEqual([]);
  const numbered = (letter: string, last: number) => Array.from({ length: last }, (_, i) => `${letter}${i + 1}`);
  expect(defined.filter((rule) => /^[RJ]\d+$/.test(rule)).sort()).toEqual(
    [...numbered("R", 35).filter((rule) => rule !== "R18"), ...numbered("J", 17)].sort(),
  );
});

test("each rule that the core keeps has a test in test/core whose title begins with it", async () => {
  const tested = new Set<string>();
  for (const file of new Glob("test/core/**/*.test.ts").scanSync(ROOT)) {
    const text = await Bun.file(join(ROOT, file)).text();
    for (const [, rule] of text.matchAll(/^test\("(?:rule )?([RCJ]\d+)[a-z]?: /gm)) tested.add(rule!);
  }
  const ofTheCore = defined.filter((rule) => /^([RC]\d+|J([2-68]|10))$/.test(rule) && !["R29", "R34"].includes(rule));
  expect(ofTheCore.filter((rule) => !tested.has(rule))).toEqual([]);
});

test("only a heading defines a rule", () => {
  const page = "### R1: One\nas R2 says\n\n#### R1a: Half\n### R1: Again\n# R3: a title\n### C4: Four\n### Rules: none";
  expect(definedRules(page)).toEqual(["R1", "R1a", "R1", "C4"]);
});

test.each([
  ["// R1: fine", []],
  ["// one\n// two (R99)", ["line 2: R99"]],
  ['test("R1, R77: a title")', ["line 1: R77"]],
  ["R1b is a letter that R1 does not have", ["line 1: R1b"]],
  ["R1-R25", ["line 1: R25"]],
  ["the level G7", ["line 1: G7"]],
  ["J1, J12: rows", ["line 1: J12"]],
  ["rule C1, rule C9", ["line 1: C9"]],
  ["rules C1, C7 and C8", ["line 1: C7", "line 1: C8"]],
  ["row C9 of the failure matrix, and C8: no rules", []],
  ["0xR99x, FR98, r97Switch, R96_NAME, PR95", []],
])("missing rules are found in %j", (text, found) => {
  expect(undefinedCitations(text, new Set(["R1", "C1", "J1"]))).toEqual(found);
});
