/** Tasks that wait in `<topic>.later`, on whole nodes: what a rebalance reads, and what tools and logs show. */
import { expect, test } from "bun:test";
import { runtimeOptions } from "../../../src/node/lifecycle/node.ts";
import { type RunningNode, startRuntime } from "../../../src/node/lifecycle/running-node.ts";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { LaterReads } from "../../support/later-reads.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";

const WAIT_MS = 50_000;

/** Each retry goes through `.later`. */
const RETRIES = { retry: { attempts: 5, delaysMs: [20] }, effectSettleMs: 0 };
const OPTIONS = { retryInPlaceMs: 1, doubtIntervalMs: 50 };

test.concurrent(
  "a node joins: the owner of the waiting tasks does not read them again, but its successor does",
  async () => {
    const TASKS = 50;
    await using cell = await EmbeddedCell.open();
    await using stack = new AsyncDisposableStack();
    const headers = { "run-at": String(Date.now() + 3_600_000) };
    await cell.produce("orders", Array(TASKS).fill({ value: "{}", headers }));
    const reads = new LaterReads();
    const start = async (nodeId: string): Promise<RunningNode> => {
      const config = cell.config({ nodeId, singleNode: false, startAt: "earliest" });
      const options = runtimeOptions(config, tasksOf(), { logger: cell.logger });
      const node = await startRuntime({ ...options, taskLog: reads.watch(options.taskLog) });
      stack.defer(async () => {
        await node.stop();
      });
      await waitUntil(`${nodeId} in the group`, () => node.status()!.groupJoined, WAIT_MS);
      return node;
    };
    const hasAll = (node: RunningNode): boolean => node.status()!.waitingTasks["orders.later"] === TASKS;
    const nodes = await Promise.all([start("a"), start("b")]);
    // For the age of the oldest task, an owner reads that task's batch once more.
    const hasAge = (node: RunningNode): boolean => (node.status()!.oldestOpenMs!.orders?.delayed ?? 0) > 0;
    await waitUntil("waiting tasks", () => nodes.some((node) => hasAll(node) && hasAge(node)), WAIT_MS);
    const [owner, before] = [nodes.find(hasAll)!, reads.recordsAgain];
    nodes.push(await start("c"));
    await waitUntil("the same owner", () => hasAll(owner), WAIT_MS);
    // If the owner missed a group generation, it compares its last record.
    expect(reads.recordsAgain - before).toBeLessThanOrEqual(1);
    await owner.stop();
    await waitUntil("a new owner", () => nodes.some((node) => node !== owner && hasAll(node)), WAIT_MS);
    expect(reads.recordsAgain - before).toBeGreaterThanOrEqual(TASKS);
  },
);

test.concurrent("a task fails in `.later`, and is dead in the end: the log shows its real positions", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [{ value: "{}" }]);
  const execute = (): never => {
    throw new Error("no");
  };
  const node = await cell.start(tasksOf({ execute, ...RETRIES, retry: { attempts: 3, delaysMs: [20] } }), OPTIONS);
  await waitUntil("the dead letter", () => node.status()!.core.counters.dead === 1, WAIT_MS);
  const log = JSON.stringify(cell.logged);
  expect(log).toMatch(/orders\.later:[1-3]:\d/);
  expect(log).not.toMatch(/orders[:/#]327\d\d|"partition":"?327\d\d/);
});

test.concurrent("a task without an id is in doubt, after many with one: its retry is no conflict", async () => {
  const SLOTS = 1_024; // a partition's ring, so the last task gets the slot of the first
  await using cell = await EmbeddedCell.open();
  const withIds = Array.from({ length: SLOTS }, (_, i) => ({ value: String(i), headers: { "task-id": `t-${i}` } }));
  await cell.produce("orders", withIds);
  const execute: TaskDefinition["execute"] = ({ payload }, { attempt }) => {
    if (payload === "no id" && attempt === 1) throw new Error("no answer");
  };
  const check: TaskDefinition["check"] = ({ payload }) => (payload === "no id" ? "not-executed" : "executed");
  const retry = { attempts: 2, delaysMs: [1_000] }; // long enough to move before the check
  const node = await cell.start(tasksOf({ execute, check, retry, onError: undefined, effectSettleMs: 0 }), OPTIONS);
  await waitUntil("the commit", async () => (await cell.offsets("orders"))[0]?.committed === SLOTS, WAIT_MS);
  await cell.produce("orders", [{ value: '"no id"' }]);
  const counters = () => node.status()!.core.counters;
  await waitUntil("its end", () => counters().executed + counters().parked > SLOTS, WAIT_MS);
  expect(counters()).toMatchObject({ executed: SLOTS + 1, parked: 0 });
});

test.concurrent("at rest no partition has a lag, and a new owner still finds the waiting tasks [long]", async () => {
  await using cell = await EmbeddedCell.open();
  const waits = { value: "0", headers: { "run-at": String(Date.now() + 3_600_000) } };
  await cell.produce("orders", [waits, waits, { value: "0" }]);
  let runs = 0;
  const execute = (): void => {
    if (++runs === 1) throw new Error("not yet");
  };
  const tasks = tasksOf({ execute, ...RETRIES });
  const first = await cell.start(tasks, OPTIONS);
  // Partition 0 gets three tasks and one tombstone, another partition one task and its tombstone.
  await waitUntil(
    "a lag of 0",
    async () => {
      const offsets = await cell.offsets("orders.later");
      const records = offsets.reduce((sum, { logEnd }) => sum + logEnd, 0);
      return records >= 6 && offsets.every(({ committed, logEnd }) => (committed ?? 0) === logEnd);
    },
    WAIT_MS,
  );
  await first.stop();
  const second = await cell.start(tasks, { ...OPTIONS, nodeId: "b" });
  await waitUntil("the waiting tasks", () => second.status()!.waitingTasks["orders.later"] === 2, WAIT_MS);
  expect(runs).toBe(2);
});
