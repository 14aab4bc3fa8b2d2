/** `context.yieldTurn()` on the real event loop. test/system/simulation/computing shows what it does for a cell. */
import { expect, test } from "bun:test";
import { batched } from "../../../src/tasks/batches/batched.ts";
import { defineTasks } from "../../../src/tasks/definition/define.ts";
import { AttemptResult } from "../../../src/core/protocol/events.ts";
import { type PacedRun, Pacer } from "../../../src/node/handlers/pacer.ts";
import { Bench, PID } from "./support.ts";

/** Longer than a slice. */
const COMPUTE_MS = 55;
const BASE = { topic: "pdfs", onUnknown: "park", onError: "retry" } as const;
const runOf = (deadlineMs: number, { signal } = new AbortController()): PacedRun => ({ signal, deadlineMs });

test.each(["alone", "in batches"])(
  "timers fire between the computations of handlers that start together: %s",
  async (how) => {
    const steps: string[] = [];
    const execute = async (_: unknown, { yieldTurn }: { yieldTurn: () => Promise<void> }): Promise<void> => {
      await yieldTurn();
      setTimeout(() => steps.push("timer"));
      Bun.sleepSync(COMPUTE_MS);
      steps.push("computed");
    };
    await using bench = new Bench(
      defineTasks({ ...BASE, execute: how === "alone" ? execute : batched(execute, { size: 2 }) }),
    );
    const outcomes = await bench.outcomes(how === "alone" ? [0, 1] : [0, 1, 2, 3]);
    expect(new Set(outcomes)).toEqual(new Set([AttemptResult.success]));
    expect(steps.slice(0, 3)).toEqual(["computed", "timer", "computed"]);
  },
);

test("topics take turns, and a topic's oldest handler computes all its pages first", async () => {
  const pacer = new Pacer<string>();
  const steps: string[] = [];
  const render = async (topic: string, run: PacedRun, pages: number): Promise<void> => {
    for (let page = 0; page < pages; page++) {
      await pacer.wait(topic, run);
      Bun.sleepSync(COMPUTE_MS);
      steps.push(topic + run.deadlineMs);
    }
  };
  await Promise.all([render("a", runOf(2), 1), render("a", runOf(1), 2), render("b", runOf(3), 1)]);
  expect(steps).toEqual(["a1", "b3", "a1", "a2"]);
});

test.each([
  ["until it is back", 3, 60_000, 3],
  ["but not for ever", Infinity, 60_000, 39],
  ["but not if the queue needs the time until its deadline", Infinity, 11_000, 1],
])("without a lease, the next computation waits, %s", async (_, backAtLook, deadlineMs, expectedLooks) => {
  let looks = 0;
  const pacer = new Pacer<string>({ hasLease: () => ++looks >= backAtLook, now: () => 0 });
  await pacer.wait("a", runOf(deadlineMs));
  Bun.sleepSync(COMPUTE_MS);
  await Promise.race(Array.from({ length: 20 }, () => pacer.wait("a", runOf(deadlineMs))));
  expect(looks).toBe(expectedLooks);
});

test("an abort rejects a wait before its turn, and each later one, while the other handlers go on", async () => {
  const pacer = new Pacer<string>();
  const controller = new AbortController();
  const waits = [runOf(1), runOf(2, controller), runOf(3)].map((run) => pacer.wait("a", run).catch(String));
  controller.abort("stop");
  expect(await Promise.race(waits)).toBe("stop");
  expect(await Promise.all(waits)).toEqual([undefined, "stop", undefined]);
  expect(await pacer.wait("a", runOf(2, controller)).catch(String)).toBe("stop");
  await pacer.wait("a", runOf(4));
});

test("a handler whose time ends while it waits does not compute, and ends in doubt", async () => {
  let nowMs = 0;
  const definition = defineTasks({
    ...BASE,
    handlerTimeoutMs: 1_000,
    execute: (_, context) => context.yieldTurn().then(() => void (nowMs += 1_000)),
  });
  await using bench = new Bench(definition, { now: () => nowMs });
  expect(await bench.outcomes([0, 1])).toEqual([AttemptResult.success, AttemptResult.threw]);
  expect([nowMs, bench.runner.failures.errorOf(PID, 1)?.message]).toEqual([
    1_000,
    expect.stringContaining("handlerTimeoutMs"),
  ]);
});
