import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { describeError, VouchError } from "../../../src/util/errors.ts";
import { loadTaskModules } from "../../../src/tasks/loading/load.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";

async function modules(...texts: string[]): Promise<string[]> {
  const { path: folder } = await temporaryFolder("vouch-load");
  return texts.map((text, index) => {
    const path = join(folder, `m${index}.ts`);
    writeFileSync(path, text);
    return path;
  });
}

async function refused(paths: readonly string[]): Promise<VouchError> {
  const error = await loadTaskModules(paths).then(
    () => new Error("it was loaded"),
    (thrown: unknown) => thrown,
  );
  expect(error).toBeInstanceOf(VouchError);
  expect((error as VouchError).code).toBe("task-module");
  return error as VouchError;
}

const task = (topic: string): string => `{ topic: "${topic}", execute() {}, onUnknown: "park", onError: "retry" }`;

test("the definitions of all modules are sorted by topic", async () => {
  const paths = await modules(
    `export default [${task("c")}, ${task("a")}];`,
    `const one: object = ${task("b")}; export default one;`,
  );
  expect((await loadTaskModules(paths)).map((type) => type.topic)).toEqual(["a", "b", "c"]);
});

test("a path is relative to the working directory", async () => {
  const [path] = await modules(`export default ${task("a")};`);
  expect(await loadTaskModules([relative(process.cwd(), path!)])).toHaveLength(1);
});

test("a module may use defineTasks", async () => {
  const index = JSON.stringify(join(import.meta.dir, "../../../src/index.ts"));
  const [path] = await modules(
    `import { defineTasks } from ${index}; export default defineTasks<string>(${task("a")});`,
  );
  expect((await loadTaskModules([path!]))[0]!.topic).toBe("a");
});

test("the first of several syntax errors is reported with its location", async () => {
  const [path] = await modules(`export default {\n  topic: "a"\n  async execute() {},\n  onUnknown: "park",\n};`);
  expect((await refused([path!])).message).toMatch(
    /throws while it is imported: Expected "}" but found "async" \(at .*m0\.ts:3:3\), the first of \d+ errors/,
  );
});

test("a missing file is reported with its full path", async () => {
  expect((await refused(["no-such-tasks.ts"])).message).toStartWith(
    "1 task module error:\n  - no-such-tasks.ts: no such file (looked for /",
  );
});

test("an error during the import is reported with its location, and is the cause of the reported error", async () => {
  const [path] = await modules(`throw new Error("PAYMENT_URL is not set");`);
  const error = await refused([path!]);
  expect(error.message).toMatch(/: throws while it is imported: PAYMENT_URL is not set \(at \/.*m0\.ts:1:\d+\)$/);
  expect((error.cause as Error).message).toBe("PAYMENT_URL is not set");
  expect(describeError(error)).toBe(error.message);
});

test("an incomplete module and a missing import are both reported", async () => {
  const paths = await modules("export default {", `import "./not-there.ts";`);
  const { message } = await refused(paths);
  expect(message).toContain("m0.ts: throws while it is imported");
  expect(message).toContain("m1.ts: throws while it is imported");
  expect(message).toContain("not-there.ts");
});

test("a module without a default export is reported with its other exports", async () => {
  const paths = await modules(`export const tasks = ${task("a")};`, "export {};");
  const { message } = await refused(paths);
  expect(message).toContain("m0.ts: has no default export (it exports tasks); write");
  expect(message).toContain("m1.ts: has no default export (it exports nothing); write");
});

test("errors of imports and of definitions are reported together", async () => {
  const paths = await modules("throw 'stop';", `export default { topic: "a", execute: 1 };`);
  const { message } = await refused(paths);
  expect(message).toContain("m0.ts: throws while it is imported: stop");
  expect(message).toStartWith("3 task module errors:");
  expect(message).toContain("m1.ts: execute: expected a function, got 1");
  expect(message).toContain("m1.ts: onUnknown: expected");
});

test("for a missing package the error says what to install, and where", async () => {
  const paths = await modules(
    'import a from "@left/out/deep.js"; export default a;',
    'import "./none.ts"; export default 1;',
  );
  const { message } = await refused(paths);
  expect(message).toContain(`"npm install @left/out" in ${join(paths[0]!, "..")}`);
  // The missing file is not a package, so `npm install` would not help.
  expect(message.split("\n").find((line) => line.includes("none.ts"))).not.toContain("npm install");
});
