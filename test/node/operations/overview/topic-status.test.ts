import { expect, test } from "bun:test";
import { FailedForGood, OutcomeUnknown } from "../../../../src/tasks/errors/outcome-errors.ts";
import { type HistogramCounts, RUN_BOUNDS_MS, WAIT_BOUNDS_MS } from "../../../../src/core/histogram.ts";
import type { TopicStatus } from "../../../../src/admin/api/topic-status.ts";
import type { CoreTopic } from "../../../../src/node/inspect/read-topics.ts";
import { TaskTimes } from "../../../../src/node/handlers/task-times.ts";
import type { RunningNode } from "../../../../src/node/lifecycle/node.ts";
import { TopicSampler } from "../../../../src/node/operations/overview/topic-sampler.ts";
import { EmbeddedCell, tasksOf } from "../../../support/embedded-cell.ts";
import { partialFake } from "../../../support/typed.ts";

const HOUR_MS = 3_600_000;

async function statusWhen(node: RunningNode, topic: string, holds: (status: TopicStatus) => boolean) {
  for (; ; await Bun.sleep(10)) {
    const status = node.status()!.topicStatus!.find((each) => each.topic === topic)!;
    if (holds(status)) return status;
  }
}

function countAbove({ counts }: HistogramCounts, boundsMs: readonly number[], ms: number): number {
  return counts.slice(boundsMs.indexOf(ms) + 1).reduce((sum, count) => sum + count, 0);
}

test("each topic counts its own attempts and outcomes, and the node's counters are their sums", async () => {
  await using cell = await EmbeddedCell.open();
  const task = (id: string) => ({ value: JSON.stringify(id), headers: { "task-id": id } });
  await cell.produce("orders", ["good", "good", "bad", "unclear", "twice"].map(task));
  await cell.produce("mails", ["a", "b"].map(task));
  const execute = ({ payload }: { payload: unknown }, { attempt }: { attempt: number }): void => {
    if (payload === "bad") throw new FailedForGood("no");
    if (payload === "unclear") throw new OutcomeUnknown("no answer");
    if (payload === "twice" && attempt === 1) throw new Error("once more");
  };
  const node = await cell.start(
    tasksOf({ execute, retry: { attempts: 5, delaysMs: [1] }, effectSettleMs: 0 }, { topic: "mails" }),
  );
  const orders = await statusWhen(node, "orders", (now) => {
    return now.executed + now.dropped + now.dead + now.parked === 5 && now.backlog === 0;
  });
  const mails = await statusWhen(node, "mails", ({ executed }) => executed === 2);
  expect(orders).toMatchObject({ started: 5, failedAttempts: 3, executed: 2, dropped: 1, dead: 1, parked: 1 });
  expect(orders).toMatchObject({ running: 0, backlog: 0, runnable: 0, oldest: null });
  expect(mails).toMatchObject({ started: 2, failedAttempts: 0, dropped: 0, dead: 0, parked: 0 });
  expect(node.status()!.core.counters).toMatchObject({ started: 7, executed: 4, dropped: 1, dead: 1, parked: 1 });
  expect(countAbove(orders.waitTimes, WAIT_BOUNDS_MS, -1)).toBe(4);
  expect(countAbove(orders.runTimes, RUN_BOUNDS_MS, -1)).toBe(5);
});

test("the backlog has what runs and what is not fetched, and the oldest task is as old as its record", async () => {
  await using cell = await EmbeddedCell.open();
  const old = { value: "0", headers: { "task-id": "order-1" }, timestampMs: Date.now() - 2 * HOUR_MS };
  await cell.produce("orders", [old, ...Array.from({ length: 2_999 }, () => ({ value: "0".padEnd(100) }))]);
  const gate = Promise.withResolvers<void>();
  const tasks = tasksOf({ execute: () => gate.promise, concurrency: 2 });
  const node = await cell.start(tasks, { uncommittedSpanMax: 1_024, fetchBytesMax: 65_536 });
  try {
    const status = await statusWhen(node, "orders", ({ running, backlog }) => running === 2 && backlog >= 3_000);
    expect(node.status()!.core.counters.delivered).toBeLessThan(3_000);
    expect(status).toMatchObject({ slots: 2, backlog: 3_000, runnable: 3_000, oldest: { id: "order-1" } });
    expect(status.oldest!.ageMs).toBeWithin(2 * HOUR_MS, 3 * HOUR_MS);
    expect(countAbove(status.waitTimes, WAIT_BOUNDS_MS, HOUR_MS)).toBe(1);
  } finally {
    gate.resolve();
  }
});

test("a delayed task is no backlog until it is due, and has waited only since then", async () => {
  await using cell = await EmbeddedCell.open();
  const delayed = (ms: number) => {
    return { value: "0", headers: { "run-at": String(Date.now() + ms) }, timestampMs: Date.now() - 2 * HOUR_MS };
  };
  await cell.produce("orders", [delayed(HOUR_MS / 2), delayed(10 * HOUR_MS), delayed(-1)]);
  const node = await cell.start(tasksOf(), { retryInPlaceMs: HOUR_MS });
  const status = await statusWhen(
    node,
    "orders",
    (now) => now.executed === 1 && now.backlog === 0 && node.status()!.core.counters.later === 1,
  );
  expect(status).toMatchObject({ backlog: 0, oldest: null });
  expect(status.waitTimes.sumMs).toBeLessThan(HOUR_MS);
});

test("a handler that ends without awaiting has run until the next reading of the clock", () => {
  const times = new TaskTimes(Date.now);
  times.onEndedSynchronously(100);
  times.onClockRead(400);
  times.onClockRead(900);
  expect(times.running.sumMs).toBe(300);
  expect(countAbove(times.running.snapshot(), RUN_BOUNDS_MS, 250)).toBe(1);
});

test("in a rebalance a node reports its last backlog, for a minute at most", () => {
  const sampler = new TopicSampler(Date.now);
  const runner = { attempts: { timesOf: () => new TaskTimes(Date.now), inTopic: () => [] } };
  const backlogAt = (now: number, backlog: number, joined: boolean): readonly number[] => {
    const topic = partialFake<CoreTopic>({ topic: "orders", backlog, runnable: backlog, firstUnfinished: [] });
    const [status] = sampler.sample([topic], { runner, consumption: { joined, record: () => null } }, now);
    return [status!.backlog, status!.runnable];
  };
  expect(backlogAt(0, 500, true)).toEqual([500, 500]);
  expect(backlogAt(59_000, 0, false)).toEqual([500, 500]);
  expect(backlogAt(60_000, 0, false)).toEqual([0, 0]);
  expect(backlogAt(61_000, 250, true)).toEqual([250, 250]);
});
