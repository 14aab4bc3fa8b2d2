import { expect, test } from "bun:test";
import { loadCommands } from "../../../src/cli/commands.ts";
import { flagName } from "../../../src/config/option.ts";
import { runHere } from "../run-here.ts";
import { examplesOf } from "./shell.ts";

for (const { name, options } of await loadCommands())
  test(`the help of ${name} has two examples in at most 45 lines, and --help all has every flag`, async () => {
    const lines = (await runHere([name, "--help"])).out.trimEnd().split("\n");
    expect(lines.length).toBeLessThanOrEqual(45);
    expect(lines.filter((line) => line.length > 80)).toEqual([]);
    expect(lines.at(-1)).toContain(`"vouch ${name} --help all"`);
    const example = expect.stringContaining(`vouch ${name}`);
    expect(await examplesOf(name)).toEqual([example, example]);
    const all = (await runHere([name, "--help", "all"])).out.replaceAll("  --no-", "  --");
    for (const [key, option] of Object.entries(options))
      expect(all).toContain(`\n  --${flagName(key, option).replace(/^no-/, "")}`);
  });
