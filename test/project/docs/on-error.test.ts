/**
 * People copy examples. One that has no check and leaves `onError` out would let Vouch guess, without saying so. One
 * without `retry` loses its tasks to a minute of 500s.
 */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Glob } from "bun";
import { blocks } from "./markdown.ts";

const ROOT = join(import.meta.dir, "../../..");
const FILES = ["README.md", "docs/**/*.md", "examples/*/*.{md,ts,js}", "examples/*/src/*.ts", "src/cli/demo/tasks.ts"];

/** Each call of `defineTasks`, up to the next one. `httpTasks` and `postgresTasks` are safe without an `onError`. */
function definitionsIn(file: string): string[] {
  const text = readFileSync(join(ROOT, file), "utf8");
  const modules = file.endsWith(".md") ? [...blocks(text, "ts"), ...blocks(text, "js")] : [text];
  return modules.flatMap((source) => source.split(/\bdefineTasks(?=[<(])/).slice(1));
}

test("each example without a check chooses its onError", () => {
  const definitions = FILES.flatMap((pattern) => [...new Glob(pattern).scanSync(ROOT)]).flatMap((file) =>
    definitionsIn(file).map((source) => ({ file, source })),
  );
  const guessing = definitions.filter(({ source }) => !/(^ +|, )(onError:|(async )?check[(:,])/m.test(source));
  expect(guessing.map(({ file, source }) => `${file}: ${/topic: .*/.exec(source)?.[0]}`)).toEqual([]);
  expect(definitions.length).toBeGreaterThan(30);
});

test("each definition of the manual has a retry, unless it calls no service", () => {
  const pages = ["README.md", ...new Glob("docs/{start,concepts,tasks,operate,reference}/*.md").scanSync(ROOT)];
  const lacking = pages.flatMap((page) =>
    definitionsIn(page)
      .filter((source) => !/\bretry:/.test(source))
      .map((source) => `${page} ${/topic: (.*),/.exec(source)?.[1]}`),
  );
  expect(lacking.sort()).toEqual([
    "docs/operate/environments.md `${stage}.orders`",
    'docs/tasks/outages.md "events"',
    'docs/tasks/recipes.md "exports"',
    'docs/tasks/schedules.md "reports"',
  ]);
});
