/** The help in an executable from `vouch build`, which replaces `built-in.ts` as these tests do. */
import { expect, spyOn, test } from "bun:test";
import * as builtIn from "../../../src/cli/built-in.ts";
import { runHere } from "../run-here.ts";

const MODULES = [{ name: "payments.ts", load: () => Promise.resolve({}) }];
const WITH_MODULES = ["run", "dev", "doctor", "recover"];

test("the overview offers no command that the executable refuses, and no sources", async () => {
  const ONLY_WITH_SOURCES = /^ {2}rehearse |^ {2}build |node\.ts/gm;
  expect((await runHere(["--help"])).out.match(ONLY_WITH_SOURCES)).toHaveLength(3);
  using _built = spyOn(builtIn, "builtInModules").mockReturnValue(MODULES);
  const { out } = await runHere(["--help"]);
  expect(out.match(ONLY_WITH_SOURCES)).toBeNull();
  for (const name of WITH_MODULES) expect(out).toContain(`\n  ${name} `);
});

test.each(WITH_MODULES)("the help of %s names no task module", async (name) => {
  using _built = spyOn(builtIn, "builtInModules").mockReturnValue(MODULES);
  const { out } = await runHere([name, "--help"]);
  expect(out).toStartWith(`Usage: vouch ${name} [options]\n`);
  expect(out).not.toContain("tasks.ts");
});

test("the examples of a node for --post have the flags that it needs", async () => {
  using _built = spyOn(builtIn, "builtInModules").mockReturnValue([]);
  expect((await runHere(["run", "--help"])).out).toMatch(
    /vouch run --topic \S+ --post \S+ --on-unknown park --data-dir/,
  );
});
