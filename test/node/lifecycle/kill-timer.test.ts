/** What a node asks of the kernel's timer (R12). A real one would kill the test; see `frozen.processes.test.ts`. */
import { expect, test } from "bun:test";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import type { KernelTimer, MissingTimer } from "../../../src/node/handlers/watchdog/kill-timer.ts";
import { killDelayMs, killTimerDelayMs } from "../../../src/node/lifecycle/kill-delay.ts";
import { type RunningNode, runtimeOptions } from "../../../src/node/lifecycle/node.ts";
import { startRuntime } from "../../../src/node/lifecycle/running-node.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { until } from "../../support/until.ts";

class RecordingTimer implements KernelTimer {
  killAtMs = Infinity;
  isClosed = false;

  nowMs(): number {
    return performance.now();
  }

  killAt(atMs: number): void {
    this.killAtMs = atMs;
  }

  close(): void {
    this.isClosed = true;
  }
}

async function startWithOneTask(
  cell: EmbeddedCell,
  timer: KernelTimer | MissingTimer,
  definition: Partial<TaskDefinition>,
  isDev = false,
): Promise<RunningNode> {
  await cell.produce("orders", [{ value: "1" }]);
  const options = runtimeOptions(cell.config({ drainTimeoutMs: 200 }), tasksOf(definition), cell);
  return startRuntime({ ...options, isDev, self: { ...options.self, openKernelTimer: () => timer } });
}

test("the timer is armed before a handler begins, moves with the lease, and is off when it has ended", async () => {
  await using cell = await EmbeddedCell.open();
  const timer = new RecordingTimer();
  const remainingMs = Promise.withResolvers<number>();
  await using node = await startWithOneTask(cell, timer, {
    async execute() {
      const first = timer.killAtMs;
      const beganAtMs = timer.nowMs();
      await until(() => timer.killAtMs > first);
      remainingMs.resolve(first - beganAtMs);
    },
  });
  expect(await remainingMs.promise).toBeWithin(0, 16_336);
  await until(() => timer.killAtMs === Infinity);
  await node.stop();
  expect(timer.isClosed).toBe(true);
});

test("a stopped node warns of the kill, and keeps its timer until its hanging handler has ended", async () => {
  await using cell = await EmbeddedCell.open();
  const timer = new RecordingTimer();
  const handler = Promise.withResolvers<void>();
  const hanging = { handlerTimeoutMs: 50, abortGraceMs: 50, execute: () => handler.promise };
  await using node = await startWithOneTask(cell, timer, hanging);
  await until(() => node.status()!.hanging.length > 0);
  const end = await node.stop();
  const { killAtMs, isClosed } = timer;
  const lastLine = cell.logged.at(-1);
  handler.resolve();
  expect(end).toEqual({ clean: false, reason: "a handler hangs", error: null });
  expect({ isArmed: killAtMs < Infinity, isClosed }).toEqual({ isArmed: true, isClosed: false });
  await until(() => timer.isClosed);
  const message = /^the node has stopped, but the handler of orders:\d:0 hangs.* killed within 16\.5 s .* another node/;
  expect(lastLine).toMatchObject({ level: "warn", message: expect.stringMatching(message) });
});

test("the node of `vouch dev` sets no timer", async () => {
  await using cell = await EmbeddedCell.open();
  const timer = new RecordingTimer();
  const killAtMs = Promise.withResolvers<number>();
  await using _node = await startWithOneTask(cell, timer, { execute: () => killAtMs.resolve(timer.killAtMs) }, true);
  expect(await killAtMs.promise).toBe(Infinity);
});

test("on a system without timers a node runs its tasks, and its start line has the cause and the remedy", async () => {
  await using cell = await EmbeddedCell.open();
  const ran = Promise.withResolvers<void>();
  await using _node = await startWithOneTask(
    cell,
    { cause: "C", remedy: "R", isUnsupported: true },
    { execute: () => ran.resolve() },
  );
  await ran.promise;
  expect(cell.logged[0]!["message"]).toEndWith(", for orders; no kill timer ends it if it freezes, because C: R");
});

test("a node that could have a timer in another setup warns, with the remedy", async () => {
  await using cell = await EmbeddedCell.open();
  await using _node = await startWithOneTask(cell, { cause: "C", remedy: "R" }, {});
  const message = /^the kill timer is off, because C\. .*; to do: R$/;
  expect(cell.logged[1]).toMatchObject({ level: "warn", message: expect.stringMatching(message) });
});

test.each([
  ["the defaults with ZooKeeper", 12_000, 1_500, 1_000, [1_000, 1_335]],
  ["the defaults with Kafka alone", 42_000, 1_800, 1_000, [1_000, 1_332]],
  ["the smallest margin", 12_000, 1_150, 1_000, [900, 1_000]],
  ["a task's grace beyond the margin", 12_000, 1_500, 60_000, [1_250, 1_350]],
  ["almost no grace", 12_000, 151, 1, [0, 1]],
  ["a margin of a minute", 12_000, 60_000, 1_000, [1_000, 59_250]],
])(
  "with %s, the timer fires after the watchdog and within the quarantine",
  (_, isolationGraceMs, quarantineMarginMs, abortGraceMs, delays) => {
    const times = { leaseMs: 3_000, isolationGraceMs, quarantineMarginMs };
    const tasks = tasksOf({ abortGraceMs });
    expect([killDelayMs(tasks, times), killTimerDelayMs(tasks, times)]).toEqual(delays);
  },
);
