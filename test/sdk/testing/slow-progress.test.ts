import { expect, test } from "bun:test";
import { defineTasks } from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { type CellProgress, TimeLimit } from "../../../src/sdk/testing/node/time-limit.ts";

const BASE = { topic: "mails", onUnknown: "park", onError: "retry" } as const;
const many = (length: number, more = {}) => Array.from({ length }, (_, payload) => ({ payload, ...more }));

/** Polls a limit every 100 ms of ten minutes, and returns when and why it ran out. */
function expiryOf(at: (nowMs: number) => Omit<CellProgress, "nowMs">, isTimeoutGiven = false): string {
  const limit = new TimeLimit({ timeoutMs: 4_000, isTimeoutGiven }, { nowMs: 0, ...at(0) });
  for (let nowMs = 0; nowMs < 600_000; nowMs += 100) {
    const expired = limit.poll({ nowMs, ...at(nowMs) });
    if (expired !== "") return `at ${nowMs}: ${expired}`;
  }
  return "never";
}

const eachSecond = (nowMs: number) => {
  const steps = Math.floor(nowMs / 1_000);
  return { steps, unfinished: steps === 0 ? 1 : 601 - steps };
};

test("one task that becomes 600, of which one ends each second, never meets the default limit", () => {
  expect(expiryOf(eachSecond)).toBe("never");
});

test("a given limit does not start anew", () => {
  expect(expiryOf(eachSecond, true)).toBe("at 4000: 4000 ms");
});

test("a call gives up 4 s after the last progress", () => {
  expect(expiryOf((nowMs) => eachSecond(Math.min(nowMs, 90_000)))).toBe("at 94000: 4000 ms without progress");
});

test("a call gives up an endless chain of follow-ups after a minute", () => {
  expect(expiryOf((nowMs) => ({ steps: nowMs, unfinished: 1 + ((nowMs / 100) % 2) }))).toBe(
    "at 64000: 60000 ms in which the tasks did not get fewer",
  );
});

test.each([
  ["", { perSecond: 50 }],
  [" for each key [long]", { perKey: { perSecond: 50 } }],
])("600 tasks settle at their rate of 50 a second%s", async (_, limits) => {
  await using cell = await startTestCell(defineTasks({ ...BASE, limits, execute() {} }));
  await cell.sendMany("mails", many(600, { key: "a" }));
  const outcomes = await cell.settle();
  expect(outcomes.filter(({ result }) => result === "executed")).toHaveLength(600);
  expect(outcomes.at(-1)!.elapsedMs).toBeGreaterThan(11_000);
});

test("slow tasks in a row are waited for, and then the one that hangs is named [long]", async () => {
  const execute = ({ payload }: { payload: unknown }) => (payload === 49 ? new Promise(() => {}) : Bun.sleep(100));
  await using cell = await startTestCell({ ...BASE, concurrency: 1, execute });
  await cell.sendMany("mails", many(50));
  expect(await cell.settle().catch(String)).toMatch(
    /1 task has not ended after 4000 ms without progress .*; 49 ended\n- the handler of mails\/\S+ has not returned/,
  );
});

test("a handler that reports its progress for 5 s is waited for [long]", async () => {
  const tasks = defineTasks({
    ...BASE,
    async execute(_, { progress }) {
      for (let page = 0; page < 50; page++) await Bun.sleep(100).then(() => progress(page / 50));
    },
  });
  await using cell = await startTestCell(tasks);
  expect(await cell.run("mails", {})).toMatchObject({ result: "executed", attempts: 1 });
});
