/** Tasks that wait in `<topic>.later`, on whole nodes: handlers that hang, and a wrong clock. */
import { expect, test } from "bun:test";
import { runtimeOptions } from "../../../src/node/lifecycle/node.ts";
import { type RunningNode, startRuntime } from "../../../src/node/lifecycle/running-node.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { findsOnlySuccesses } from "../../support/checks.ts";

const HOUR_MS = 3_600_000;

const WAIT_MS = 100_000;

test.each(["hangs, hangs, hangs", "throws, throws, hangs, throws"])(
  "a task %s: it goes on, and never runs beside itself",
  async (attempts) => {
    const steps = attempts.split(", ");
    await using cell = await EmbeddedCell.open();
    await cell.produce("orders", [{ value: "{}" }]);
    let [runs, running, most] = [0, 0, 0];
    const execute = async (): Promise<void> => {
      const step = steps[runs++];
      most = Math.max(most, ++running);
      const { later } = (await started).status()!.core.counters;
      if (step === "hangs") await waitUntil("the move", () => node.status()!.core.counters.later > later, WAIT_MS);
      running--;
      if (step !== undefined) throw new Error("no");
    };
    const retries = { retry: { attempts: 10, delaysMs: [20] }, effectSettleMs: 0 };
    const tasks = tasksOf({
      execute,
      check: findsOnlySuccesses,
      handlerTimeoutMs: 100,
      abortGraceMs: 2_000,
      ...retries,
    });
    const started = cell.start(tasks, { retryInPlaceMs: 1, doubtIntervalMs: 50, unknownMax: 10 });
    const node = await started;
    await waitUntil("the last run", () => node.status()!.core.counters.executed === 1, WAIT_MS);
    expect([runs, most]).toEqual([steps.length + 1, 1]);
  },
);

test("the clock of the node that moves due tasks jumps an hour ahead: it moves none early", async () => {
  await using cell = await EmbeddedCell.open();
  await using stack = new AsyncDisposableStack();
  const produce = (inMs: number): Promise<void> =>
    cell.produce("orders", [{ value: "{}", headers: { "run-at": String(Date.now() + inMs) } }]);
  await produce(HOUR_MS / 2);
  const earlyMs: number[] = [];
  const tasks = tasksOf({ execute: (task) => void earlyMs.push(Number(task.header("run-at")) - Date.now()) });
  let wrong = -1;
  const start = async (nodeId: string, index: number): Promise<RunningNode> => {
    const config = cell.config({ nodeId, singleNode: false, startAt: "earliest", retryInPlaceMs: 200 });
    const options = runtimeOptions(config, tasks, { logger: cell.logger });
    const wallMs = (): number => Date.now() + (index === wrong ? HOUR_MS : 0);
    const node = await startRuntime({ ...options, self: { ...options.self, wallMs } });
    stack.defer(async () => {
      await node.stop();
    });
    return node;
  };
  const nodes = await Promise.all(["a", "b", "c"].map(start));
  const mover = (): number => nodes.findIndex((node) => node.status()!.waitingTasks["orders.later"] === 1);
  await waitUntil("a waiting task", () => nodes.every((node) => node.status()!.groupJoined) && mover() >= 0, WAIT_MS);
  await produce(1_500);
  await waitUntil("a due task", () => earlyMs.length >= 1 && mover() >= 0, WAIT_MS);
  wrong = mover();
  await waitUntil(
    "the alarm",
    () => nodes.every((node) => node.status()!.raised!.some(({ alarm }) => alarm === "clock")),
    WAIT_MS,
  );
  await produce(1_500);
  await waitUntil("another due task", () => earlyMs.length >= 2, WAIT_MS);
  expect(Math.max(...earlyMs)).toBeLessThanOrEqual(0);
  await waitUntil("the same mover, with the task that still waits", () => mover() === wrong, WAIT_MS);
});
