/** The runner, on small test files of its own. */
import { expect, test } from "bun:test";
import { realpathSync, writeFileSync } from "node:fs";
import { relative } from "node:path";
import { temporaryFolder } from "../servers/processes.ts";
import { describeSlowest } from "./report.ts";
import { type Result, runPart } from "./run-part.ts";

const folder = relative(".", realpathSync((await temporaryFolder("vouch-runner")).path));

const IMPORTS = `
  import { describe, test } from "bun:test";
  import { needs, program } from "${import.meta.dir}/../needs.ts";
`;
const PASSES = 'test("passes", () => console.error("chatter"));';
const NEEDS = `
  needs(program("no-such-program")).test("one", () => {});
  needs(program("no-such-program")).describe("group", () => test("two", () => {}));`;

async function run(sources: string[], { isVerbose = false, CI = "" } = {}): Promise<Result & { output: string }> {
  const files = sources.map((_, index) => `${folder}/${index}.test.ts`);
  for (const [index, file] of files.entries()) writeFileSync(file, IMPORTS + sources[index]);
  let output = "";
  const part = { name: "part", argv: ["test", "--parallel=2"], files, tuning: { CI }, limitMinutes: 4 };
  return { ...(await runPart(part, { isVerbose, print: (line) => void (output += `${line}\n`) })), output };
}

test("a test that passes is counted, and printed only with --verbose", async () => {
  expect(await run([PASSES])).toMatchObject({ passed: 1, failures: [], output: expect.not.stringMatching(/chatter/) });
  expect((await run([PASSES], { isVerbose: true })).output).toContain("chatter\n(pass) passes");
});

test("a part that reaches its time limit ends together with its script [long]", async () => {
  writeFileSync(`${folder}/hangs.ts`, "console.log(`pid ${process.pid}`); await Bun.sleep(200_000);");
  writeFileSync(`${folder}/package.json`, JSON.stringify({ scripts: { hangs: "bun run hangs.ts" } }));
  const part = { name: "part", argv: ["run", "--silent", `--cwd=${folder}`, "hangs"], limitMinutes: 0.25 };
  const lines = [];
  expect((await runPart(part, { isVerbose: true, print: (line) => lines.push(line) })).failures).toHaveLength(1);
  const pid = Number(/^pid (\d+)$/m.exec(lines.join("\n"))[1]);
  expect(() => process.kill(pid, 0)).toThrow("ESRCH");
});

test("each file has one time, and the slowest files are listed first", async () => {
  const { times } = await run([PASSES, 'describe("group", () => test("waits", () => Bun.sleep(100)));']);
  expect(times.map(({ file }) => file).sort()).toEqual([`${folder}/0.test.ts`, `${folder}/1.test.ts`]);
  expect(times.find(({ file }) => file.endsWith("1.test.ts"))!.seconds).toBeGreaterThan(0.09);
  const three = [2, 30, 9].map((seconds) => ({ file: `f${seconds}`, seconds }));
  expect(describeSlowest(three, 2)).toEqual(["The slowest files:", "   30 s  f30", "    9 s  f9"]);
});

test("a failure is printed in full, and its command repeats only that test", async () => {
  const fails = `test("--it's <1> (a & $b)", () => { for (let i = 0; i < 500; i++) console.error("line", i); throw 7; });`;
  const { passed, failures, output } = await run([`${PASSES}\n${fails}`, PASSES]);
  expect([passed, failures.length, output.match(/^line \d+$/gm)?.length]).toEqual([2, 1, 500]);
  const again = Bun.spawn(["sh", "-c", failures[0]!.command.replace("npx bun", '"$0"'), process.execPath], {
    stderr: "pipe",
  });
  expect(Bun.stripANSI(await again.stderr.text())).toMatch(/ 0 pass\n 1 filtered out\n 1 fail/);
});

test.each([
  ["throws when it is imported", 'throw new Error("no" + " luck");', /no luck/],
  ["ends its process", 'test("exits", () => process.exit(0));', /crashed/],
  ["hangs", 'test("hangs", () => Bun.sleep(1e6), 1);', /timed out/],
  ["skips a test without a reason", 'test.skip("skipped", () => {});', /without a reason/],
])("a file that %s is a failure", async (_, source, said) => {
  const { failures, output } = await run([source, PASSES]);
  expect(failures).toMatchObject([{ command: expect.stringContaining("0.test.ts") }]);
  expect(output + failures[0]!.what).toMatch(said);
});

test("a test that the machine cannot run is named with the reason, and fails with CI=true", async () => {
  const reason = expect.stringContaining("[not run: needs no-such-program, which is not on the PATH]");
  expect(await run([NEEDS])).toMatchObject({ passed: 0, failures: [], notRun: [reason, reason] });
  const { failures, notRun, output } = await run([NEEDS], { CI: "true" });
  expect([failures.length, notRun]).toEqual([2, []]);
  expect(output).toContain("this one needs no-such-program");
});
