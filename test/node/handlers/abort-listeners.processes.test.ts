/** These need processes of their own, because the test runner takes every uncaught error for a failed test. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { EmbeddedCell } from "../../support/embedded-cell.ts";
import { NODEJS_IS_LONG } from "../../support/nodejs/runtimes.ts";
import { runModule } from "./running-module.ts";

test.each(["listener", "spawn"])("the error of a %s is blamed on its task, whoever aborts the signal", async (kind) => {
  const { untraced, blamed } =
    await Bun.$`${process.execPath} ${import.meta.dir}/abort-listeners-child.ts ${kind}`.json();
  expect(blamed).toEqual(Object.fromEntries(Object.keys(blamed).map((way) => [way, ["payments:3:1"]])));
  expect([untraced, Object.keys(blamed).length]).toEqual([0, 10]);
});

const TASKS = `
import { spawn } from "node:child_process";
import { appendFileSync, existsSync } from "node:fs";

const sleep = (signal) => new Promise((resolve) => spawn("sleep", ["60"], { signal }).on("close", resolve));
const kinds = [
  sleep,
  (signal) => sleep(AbortSignal.any([signal, AbortSignal.timeout(100)])),
  (signal) => new Promise((resolve) => signal.addEventListener("abort", () => (resolve(), JSON.parse("no JSON")))),
];
async function pay() {
  while (!existsSync("go")) await new Promise((resolve) => setTimeout(resolve, 50));
  appendFileSync("effects", "paid ");
}
export default [
  { topic: "payments", onUnknown: "park", onError: "retry", execute: pay },
  { topic: "jobs", onUnknown: "park", onError: "retry", handlerTimeoutMs: 2000, execute: (task, { signal }) => kinds[task.payload](signal) },
];`;

test.each(NODEJS_IS_LONG)(
  "tasks whose time-outs throw leave their node and 20 other tasks running, on %s",
  async (_, runtime) => {
    await using cell = await EmbeddedCell.open();
    const records = (length: number) => Array.from({ length }, (_, n) => ({ key: null, value: `${n}` }));
    await cell.produce("payments", records(20));
    await cell.produce("jobs", records(3));
    await using node = await runModule(cell, { "tasks.ts": TASKS }, undefined, runtime);
    await node.waitFor("log", "that nobody caught", 3);
    await Bun.write(join(cell.path, "go"), "");
    await node.waitFor("effects", "paid", 20);
    expect(await node.read("effects")).toBe("paid ".repeat(20));
  },
);
