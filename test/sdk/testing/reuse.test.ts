import { $ } from "bun";
import { expect, test } from "bun:test";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "../../support/servers/processes.ts";

const ROOT = join(import.meta.dir, "../../..");

/** A program of its own has only its own child processes. `children` lists them, without `ps` itself. */
const PRELUDE = String.raw`
const assert = require("node:assert/strict");
const { spawnSync } = require("node:child_process");
const { readdirSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { startTestCell } = require(process.argv[2]);
const DAY = 86_400_000;
const start = (more) =>
  startTestCell({ topic: "t", onUnknown: "park", onError: "retry", execute() {}, ...more }, { timeoutMs: 60_000 });
function children() {
  const { stdout, pid: ps } = spawnSync("ps", ["-A", "-o", "pid=,ppid="], { encoding: "utf8" });
  const rows = stdout.trim().split("\n").map((line) => line.trim().split(/ +/).map(Number));
  return rows.filter(([pid, parent]) => parent === process.pid && pid !== ps).map(([pid]) => pid);
}
async function runOne() {
  await using cell = await start();
  assert.equal((await cell.run("t", 1, { id: "a" })).result, "executed");
}
`;

const RUNTIMES = [
  ["Bun", process.execPath, "src/sdk/testing/index.ts"],
  ["Node.js", "node", "lib/test.cjs"],
] as const;

/** Resolves when the program has ended by itself, and so have its children, whose folders are gone. */
async function runProgram(program: string, entry: string, body: string): Promise<void> {
  await using folder = await temporaryFolder("vouch-reuse");
  const temporary = join(folder.path, "tmp");
  mkdirSync(temporary);
  const main = `(async () => {${body}})().then(() => console.log(JSON.stringify(children())));`;
  writeFileSync(join(folder.path, "main.cjs"), PRELUDE + main);
  const environment = { ...process.env, TMPDIR: temporary };
  const ran = await $`${program} main.cjs ${join(ROOT, entry)}`.cwd(folder.path).env(environment).nothrow().quiet();
  expect([ran.exitCode, String(ran.stderr)]).toEqual([0, ""]);
  for (const pid of ran.json() as number[])
    while (/^[^Z]/.test(await $`ps -o stat= -p ${pid}`.nothrow().text())) await Bun.sleep(20);
  expect(readdirSync(temporary)).toEqual([]);
}

test.each(RUNTIMES)("in %s, the next cell gets the process, and nothing else of the last", (_, program, entry) =>
  runProgram(
    program,
    entry,
    `const first = await start({ schedules: { weekly: { cron: "0 0 * * 1" } } });
    await first.run("t", 1, { id: "a" });
    await first.skip(30 * DAY);
    await first.send("t", 2, { id: "left", runAt: Date.now() + DAY });
    await first.close();
    const kept = children();
    assert.deepEqual([kept.length, readdirSync(process.env.TMPDIR)], [1, []]);

    let sentAtMs;
    const second = await start({ execute: ({ timestampMs }) => void (sentAtMs = timestampMs) });
    await first.close();
    await assert.rejects(first.settle(), /the test cell is closed/);
    assert.equal((await second.run("t", 1, { id: "a" })).result, "executed");
    assert(Math.abs(sentAtMs - Date.now()) < DAY);
    assert.deepEqual((await second.skip(40 * DAY)).map(({ id }) => id), ["a"]);
    await second.close();
    assert.deepEqual(children(), kept);`,
  ),
);

test.each(RUNTIMES)("in %s, a process that is busy, killed or long unused gets no cell [long]", (_, program, entry) =>
  runProgram(
    program,
    entry,
    `let hasStarted = false;
    const busy = await start({ execute: () => new Promise(() => (hasStarted = true)) });
    await busy.send("t", 1, { id: "a" });
    while (!hasStarted) await sleep(10);
    await busy.close();
    assert.deepEqual(children(), []);

    await runOne();
    process.kill(children()[0], "SIGKILL");
    await runOne();
    assert.equal(children().length, 1);
    while (children().length > 0) await sleep(200);
    await runOne();`,
  ),
);
