/** A logger such as winston listens for uncaught errors, and ends the process. The last line must name the cause. */
import { expect, test } from "bun:test";
import { runModule } from "../node/handlers/running-module.ts";
import { EmbeddedCell } from "../support/embedded-cell.ts";

const THROW = 'setTimeout(() => { throw new Error("in a timer"); })';

/** Runs 20 tasks that wait, and then one that calls `job`. */
async function runUntilExit(listener: string, job: string): Promise<{ log: string; lastLine: string }> {
  await using cell = await EmbeddedCell.open();
  await cell.produce(
    "jobs",
    Array.from({ length: 21 }, (_, n) => ({ key: null, value: `${n}` })),
  );
  const tasks = `${listener};
    export default {
      topic: "jobs",
      onUnknown: "park",
      onError: "retry",
      async execute({ payload }) {
        if (payload === 20) ${job};
        else if (payload === 19 && globalThis.exitsItself) await exitsItself.promise.then(() => process.exit(1));
        await Bun.sleep(60_000);
      },
    };`;
  await using node = await runModule(cell, { "tasks.ts": tasks });
  expect(await node.exited).toBe(1);
  const log = await node.read("log");
  return { log, lastLine: log.trim().split("\n").at(-1)! };
}

test.each([
  ["uncaughtException", "after a while, as winston does", "setTimeout(() => process.exit(1), 100)", THROW],
  ["uncaughtException", "at once", "process.exit(1)", THROW],
  ["unhandledRejection", "at once", "process.exit(1)", 'Promise.reject(new Error("in a timer"))'],
])("a listener of %s that exits %s is named, and no handler is blamed", async (event, _, exit, job) => {
  const { log, lastLine } = await runUntilExit(`process.once("${event}", () => ${exit})`, job);
  expect(lastLine).toMatch(new RegExp(`another listener of "${event}" .*in a timer.*exitOnError: false`));
  expect(log).not.toContain("a handler or a check has called process.exit()");
});

test("a handler that exits is blamed, although a listener has just seen another task's error", async () => {
  const listener =
    'globalThis.exitsItself = Promise.withResolvers(); process.on("uncaughtException", exitsItself.resolve)';
  const { log, lastLine } = await runUntilExit(listener, THROW);
  expect(log).toContain("a handler or a check has called process.exit()");
  expect(lastLine).not.toContain("listener");
});
