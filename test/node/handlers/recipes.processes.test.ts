/** Runs the recipes "A script" and "A worker thread" of examples/recipes, and counts their effects. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { recipe } from "../../project/docs/recipes.ts";
import { EmbeddedCell } from "../../support/embedded-cell.ts";
import { runModule } from "./running-module.ts";
import { NODEJS_IS_LONG, RUNTIMES } from "../../support/nodejs/runtimes.ts";
import { makeProject } from "../../support/project.ts";

const records = (ids: string[]) => ids.map((id) => ({ key: null, value: `"${id}"`, headers: { "task-id": id } }));
const sortedLines = (text: string) => text.trim().split("\n").sort();

/** A subshell has the effect, when the test allows it. It gives up when the test's folder is removed. */
const JOB = `(
  echo started >> starts
  while [ -e job.sh ] && [ ! -e go ]; do sleep 0.1; done
  echo "$1" >> effects
) & wait`;

test.each(RUNTIMES)(
  "on %s, three scripts that are aborted and rerun have their effects once [long]",
  async (_, runtime) => {
    const ids = ["a", "b", "c"];
    await using cell = await EmbeddedCell.open();
    makeProject(cell.path);
    await cell.produce("jobs", records(ids));
    await using node = await runModule(cell, { "tasks.ts": recipe("script.ts"), "job.sh": JOB }, undefined, runtime);
    await node.waitFor("starts", "started", 3);
    await Promise.all(ids.map((id) => node.command("abort", "jobs", id)));
    await Bun.write(join(cell.path, "go"), "");
    await node.command("rerun", "jobs", ...ids, "--did-not-happen");
    await node.waitFor("starts", "started", 6);
    await node.waitFor("effects", "jobs/", 3);
    expect(sortedLines(await node.read("effects"))).toEqual(["jobs/a", "jobs/b", "jobs/c"]);
  },
);

const PRINTER = `
import { appendFileSync, existsSync } from "node:fs";
import { workerData } from "node:worker_threads";
import { OutcomeUnknown } from "vouch";

export function isPrinterBusy() {
  if (workerData !== "busy" || existsSync("refused")) return false;
  appendFileSync("refused", "once");
  return true;
}
export function renderAndPrint(kind) {
  appendFileSync("starts", kind + "\\n");
  while (kind === "slow" && !existsSync("go")) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  appendFileSync("effects", kind + "\\n");
  if (kind === "unknown") throw new OutcomeUnknown("the printer is silent");
  if (kind === "exits") process.exit(0);
}`;

test.each(NODEJS_IS_LONG)(
  "a Worker that throws OutcomeUnknown, exits, is busy or is aborted has its effect once, on %s",
  async (_, runtime) => {
    const ids = ["busy", "exits", "slow", "unknown"];
    await using cell = await EmbeddedCell.open();
    makeProject(cell.path);
    await cell.produce("renderings", records(ids));
    const files = { "tasks.ts": recipe("renderings.ts"), "worker.js": recipe("worker.js"), "printer.js": PRINTER };
    await using node = await runModule(cell, files, undefined, runtime);
    await node.waitFor("starts", "slow");
    await node.command("abort", "renderings", "slow");
    await Bun.write(join(cell.path, "go"), "");
    await node.command("rerun", "renderings", "slow", "--did-not-happen");
    await node.waitFor("starts", "slow", 2);
    await node.waitFor("log", '"reason":"unknown"', 2);
    await node.waitFor("effects", "\n", 4);
    expect(sortedLines(await node.read("effects"))).toEqual(ids);
    expect(await node.read("log")).toContain("the printer is silent");
  },
);
