/** What an editor shows for the package's types: the comments of `lib/library.d.cts`. */
import { expect, test } from "bun:test";
import { mkdirSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { EFFECT_SETTLE_MS, TASK_DEFAULTS } from "../../../src/tasks/loading/resolve.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { blocks } from "./markdown.ts";

const ROOT = resolve(import.meta.dir, "../../..");
const types = await Bun.file(join(ROOT, "lib/library.d.cts")).text();
const definition = /interface TaskDefinition<[\s\S]*?^\}/m.exec(types)![0];

/** The comments of the declarations that match, without their asterisks. */
function hovers(text: string, declaration: RegExp): string[] {
  return [...text.matchAll(/\/\*\*([\s\S]*?)\*\/\s*(.*)/g)]
    .filter(([, , line]) => declaration.test(line!))
    .map(([, comment]) => comment!.replace(/^ *\* ?/gm, ""));
}

const { effectSettleMs: _, ...FIXED_DEFAULTS } = TASK_DEFAULTS;

test.each(Object.entries(FIXED_DEFAULTS))("%s names its default, which is also the node's", (key, value) => {
  const flag = key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  const member = new RegExp(`^readonly ${key}\\?`);
  const own = hovers(definition, member)[0]!.replace(/\s+/g, " ");
  expect(own).toContain(`Default: ${value.toLocaleString("en-US")}, or the node's \`--${flag}\``);
  expect(hovers(types, member).join()).toMatch(new RegExp(`Default: ${value}( ms)?\\.`));
});

test("effectSettleMs names both its defaults, which are also the node's", () => {
  const { withCheck, withoutCheck } = EFFECT_SETTLE_MS;
  const member = /^readonly effectSettleMs\?/;
  const [long, short] = [withCheck, withoutCheck].map((ms) => ms.toLocaleString("en-US"));
  expect(hovers(definition, member)[0]!.replace(/\s+/g, " ")).toContain(
    `Default: ${long} with a check and ${short} without, or the node's`,
  );
  expect(hovers(types, member).join()).toContain(`Default: ${withoutCheck} without a check, or else ${withCheck} ms.`);
});

test("onUnknown and its type explain each value", () => {
  for (const [hover] of [hovers(definition, /^readonly onUnknown/), hovers(types, /type OnUnknown /)])
    for (const value of ["park", "execute", "drop"]) expect(hover).toContain(`\`"${value}"\``);
});

test("no comment cites a rule's number or a source file", () => {
  const prose = hovers(types, /./).map((hover) => hover.replace(/```[\s\S]*?```/g, ""));
  expect(prose.filter((hover) => /\b[CJR]\d+[a-z]?\b|\w\.tsx?\b/.test(hover))).toEqual([]);
});

test("each form of the main functions has an example that compiles", async () => {
  await using folder = await temporaryFolder("vouch-hover");
  mkdirSync(join(folder.path, "node_modules"));
  symlinkSync(ROOT, join(folder.path, "node_modules/vouch"));
  for (const name of ["@types", "bun-types", "pg", "zod"])
    symlinkSync(join(ROOT, "node_modules", name), join(folder.path, "node_modules", name));
  const examplesOf = (name: string) =>
    hovers(types, new RegExp(`function ${name}<`)).map((hover) => blocks(hover.split("@example")[1] ?? "", "ts")[0]);
  const files = new Map([["payments.ts", examplesOf("defineTasks").find((code) => code?.includes('"payments"'))]]);
  for (const name of ["defineTasks", "createClient", "batched", "httpTasks", "postgresTasks", "startTestCell"]) {
    expect(examplesOf(name)).not.toBeEmpty();
    for (const [index, example] of examplesOf(name).entries()) {
      expect(example).toContain(name);
      files.set(`${name}-${index}.ts`, example);
    }
  }
  files.set("wrong.ts", files.get("createClient-0.ts")!.replace("cents", "euros"));
  files.set("tsconfig.json", JSON.stringify({ extends: join(ROOT, "tsconfig.json"), include: ["*.ts"] }));
  for (const [name, text] of files) await Bun.write(join(folder.path, name), text!);
  const output = await Bun.$`${process.execPath} check --no-script 2>&1`.cwd(folder.path).nothrow().text();
  expect(new Set(output.match(/[\w-]+\.(c?ts|json)\b/g)), output).toEqual(new Set(["wrong.ts"]));
});
