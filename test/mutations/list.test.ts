import { expect, test } from "bun:test";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { mutations } from "./list.ts";
import { fileWith } from "./sources.ts";

const ROOT = join(import.meta.dir, "..", "..");
const R_RULES = Array.from({ length: 24 }, (_, i) => `R${i + 1}`).filter((_, i) => i + 1 !== 18); // no rule has the number 18
const RULES = [...R_RULES, "C1", "C2", "C3", "C4", "C5", "J2", "J3", "J4", "J5", "J6", "J8", "J10"];

async function textOf(path: string): Promise<string> {
  return Bun.file(join(ROOT, path)).text();
}

async function ruleTests(
  names = /^(r\d\d|may-run|j-journal).*\.test\.ts$/,
): Promise<{ file: string; title: string }[]> {
  const files = (await readdir(join(ROOT, "test/core"), { recursive: true })).filter((name) => names.test(name));
  const found: { file: string; title: string }[] = [];
  for (const name of files) {
    const text = await textOf(`test/core/${name}`);
    for (const match of text.matchAll(/^test\("((?:R|rule C|J)\d+: .+)", /gm))
      found.push({ file: `test/core/${name}`, title: match[1]! });
  }
  return found;
}

test("each mutation's `find` text occurs exactly once, and its replacement differs and can be compiled", async () => {
  const problems: string[] = [];
  const compiler = new Bun.Transpiler({ loader: "ts" });
  for (const { id, find, replace } of mutations) {
    if (find === replace) problems.push(`${id} changes nothing`);
    try {
      const source = await textOf(fileWith(find));
      compiler.transformSync(source.split(find).join(replace));
    } catch (error) {
      problems.push(`${id}: ${String(error)}`);
    }
  }
  expect(problems).toEqual([]);
  expect(new Set(mutations.map(({ id }) => id)).size).toBe(mutations.length);
});

test("every test of a rule in test/core has a mutation that it must catch, and every test in the list exists", async () => {
  const tests = await ruleTests();
  const nameOf = ({ file, title }: { file: string; title: string }): string => `${file}: ${title}`;
  const known = new Set((await ruleTests(/\.test\.ts$/)).map(nameOf));
  const guards = new Set(mutations.map(({ test: file, title }) => `${file}: ${title}`));
  expect(tests.map(nameOf).filter((name) => !guards.has(name))).toEqual([]);
  expect([...guards].filter((name) => /: (R|rule C|J)\d+: /.test(name) && !known.has(name))).toEqual([]);
});

test("every rule has a test and a mutation", async () => {
  const tested = new Set(
    (await ruleTests()).map(({ title }) => title.slice(0, title.indexOf(":")).replace("rule ", "")),
  );
  expect(RULES.filter((rule) => !tested.has(rule))).toEqual([]);
  const mutated = new Set(mutations.map(({ rule }) => rule));
  expect(RULES.filter((rule) => !mutated.has(rule))).toEqual([]);
});
