/** People copy the guides' code, so a test must run each block. */
import { expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { codeOf, read, ROOT, WITH_NEST, WITH_POSTGRES, WITHOUT_SERVERS } from "../effects/modules.ts";
import { example, examplesOf, GUIDES } from "./examples.ts";

const CALL = /\bexample\(\s*"([\w-]+)",\s*("(?:[^"\\]|\\.)*")/g;

test("each code block of docs/tasks is taken by a test, or is a module of a trial", () => {
  const files = [...new Bun.Glob("test/**/*.ts").scanSync(ROOT)].filter((file) => !file.endsWith("guides/examples.ts"));
  const taken = new Set([
    ...files.flatMap((file) =>
      [...read(file).matchAll(CALL)].map(([, page, words]) => example(page!, JSON.parse(words!))),
    ),
    ...[WITHOUT_SERVERS, WITH_POSTGRES, WITH_NEST].flatMap((group) => Object.values(group).map(codeOf)),
  ]);
  const all = readdirSync(GUIDES).flatMap((file) =>
    examplesOf(file.replace(/\.md$/, "")).map((code) => ({ file, code })),
  );
  expect(all).not.toBeEmpty();
  expect(all.filter(({ code }) => !taken.has(code))).toEqual([]);
});
