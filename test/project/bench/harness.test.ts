/** Tests the statistics, options and counters that all benchmarks share. Nothing is measured. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Ledger } from "../../../bench/failover/ledger.ts";
import { Crew } from "../../../bench/harness/crew.ts";
import { assertEachRanOnce, Meter } from "../../../bench/harness/meter.ts";
import { chosen, wholeNumber } from "../../../bench/harness/options.ts";
import { median, percentile, spreadText } from "../../../bench/harness/report.ts";
import { payloadOf, VALUE_BYTES } from "../../../bench/harness/topic.ts";
import { bunVariables } from "../../../src/config/bun-variables.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";

test("median and percentile sort by value", () => {
  expect([median([10, 9, 100]), median([10, 9, 100, 20]), median([])]).toEqual([10, 15, Number.NaN]);
  const numbers = Array.from({ length: 200 }, (_, index) => 200 - index);
  expect([50, 99, 100].map((percent) => percentile(numbers, percent))).toEqual([100, 198, 200]);
  expect([spreadText([1_500, 0.25, 12]), spreadText([7])]).toEqual(["12.0 (0.25 to 1,500)", "7.0"]);
});

test("a wrong option says what was expected and what came", () => {
  const all = [{ name: "a" }, { name: "b" }, { name: "c" }];
  expect(chosen("only", ["c, a", "a"], all)).toEqual([{ name: "a" }, { name: "c" }]);
  expect(() => chosen("only", ["a,d"], all)).toThrow('--only: expected some of a, b, c; got "d"');
  expect(() => wholeNumber("tasks", "1.5", 1)).toThrow('--tasks: expected a whole number above 0, got "1.5"');
});

test.each([
  [["compare", "--help"], 0, "\n    --quick  "],
  [["scale", "-h"], 0, "\n    --memory  "],
  [["scale", "--slow", "--memory"], 2, "--slow has its own cells, and does not go with --memory"],
  [["failover", "--only", "kill"], 2, "--only: expected some of kill-member, kill-leader, "],
  [["compare", "--json", "docs"], 2, '--json: expected a file, got the folder "docs"'],
  [["compare", "--svg=docs"], 2, '--svg: expected a file, got the folder "docs"'],
  [["waiting", "--delays", "kafka=ten"], 2, '--delays: expected kafka=MS, redis=MS or peers=MS, got "kafka=ten"'],
  [["compare", "--tasks", "1"], 2, '--tasks: expected a whole number above 1, got "1"'],
  [["compare", "--only", "vouch", "--against", "nosuch"], 2, 'expected a commit that this clone has, got "nosuch"'],
])("bench %j answers without measuring", async (args, code, text) => {
  const cwd = join(import.meta.dir, "../../..");
  const child = Bun.spawn([process.execPath, "bench/bench.ts", ...args], { cwd, stderr: "pipe" });
  const output = await Promise.all([child.stdout.text(), child.stderr.text()]);
  expect(output.join("")).toContain(text);
  expect(await child.exited).toBe(code);
});

test("all payloads have the same size", () => {
  expect([0, 9_999_999].map((n) => JSON.stringify(payloadOf(n)).length)).toEqual([VALUE_BYTES, VALUE_BYTES]);
});

test("a sample fails if a task has not run, or has run twice", () => {
  const folder = mkdtempSync(join(tmpdir(), "vouch-meter-"));
  try {
    const files = ["a", "b"].map((name) => join(folder, name));
    const watched = files.map((file) => Meter.create(file, 9, false));
    const [first, second] = files.map((file) => new Meter(file));
    for (let task = 0; task < 8; task++) first!.record(task, 1, 2);
    second!.record(3, 1, 2);
    expect(() => assertEachRanOnce(watched, 9)).toThrow("task 8 of 9 has not run");
    second!.record(8, 1, 2);
    expect(() => assertEachRanOnce(watched, 9)).toThrow("expected 9 runs, one of each task, got 10");
    assertEachRanOnce(watched.slice(0, 1), 8);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("a contestant that is no node gets a node's settings of Bun", async () => {
  await using folder = await temporaryFolder("vouch-crew");
  const file = join(folder.path, "variables.json");
  const job = { name: "peer", topic: "unused", tasks: 1, slots: 1, handlerMs: 0 };
  const script = `await Bun.write(${JSON.stringify(file)}, JSON.stringify(process.env)); await Bun.sleep(60_000);`;
  await using crew = new Crew({ folder: folder.path, isProfiled: false }, job, [["-e", script]]);
  await crew.until("its variables", () => Bun.file(file).size > 0);
  expect(await Bun.file(file).json()).toMatchObject(bunVariables());
});

test("the ledger counts the tasks without an effect, and those with two", () => {
  const folder = mkdtempSync(join(tmpdir(), "vouch-ledger-"));
  try {
    const file = join(folder, "ledger");
    const watched = Ledger.create(file);
    const first = new Ledger(file);
    const second = new Ledger(file);
    for (const task of [0, 1, 3]) first.addEffect(task);
    second.addEffect(3);
    expect([second.check(1), second.check(2)]).toEqual(["executed", "not-executed"]);
    expect(watched.count(0, 5)).toEqual({ tasks: 5, lost: 2, twice: 1 });
  } finally {
    rmSync(folder, { recursive: true });
  }
});
