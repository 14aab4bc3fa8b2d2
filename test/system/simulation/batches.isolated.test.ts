/** The real `batched` on a whole node, in virtual time. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { firstInGate } from "../../support/first-in-gate.ts";
import type { Run, SimulationSettings } from "./observer.ts";
import { act, oneNode } from "./one-node.ts";
import type { Simulation } from "./simulation.ts";
import { DEFAULTS, REAL_LIMITS } from "./swarm.ts";

beforeAll(loadKeyHash);

const HOUR_MS = 3_600_000;

/** A batched topic with default options. Tasks whose ids begin with "busy" get `Retry-After: 3600` in the first hour. */
function batchedTopic(own: Partial<SimulationSettings>): Simulation {
  const cell = oneNode({
    batches: {},
    timing: DEFAULTS,
    limits: REAL_LIMITS,
    concurrency: 100,
    topicConcurrency: 100,
    spanMax: 20_000,
    claimBatchMax: 1_024,
    retryInPlaceMs: 30_000,
    attempts: 5,
    onUnknown: "park",
    hasCheck: false,
    hasSchedules: false,
    isOrdered: false,
    perKey: null,
    cellLimits: [],
    ...own,
  });
  const { behaviour } = cell.handlers;
  cell.handlers.behaviour = {
    checkPlan: (taskId) => behaviour.checkPlan(taskId),
    runPlan: (run) => ({ ...behaviour.runPlan(run, false), landMs: 0 }),
    callPlan: (runs) => ({
      end: cell.now < HOUR_MS && runs.some(({ taskId }) => taskId.startsWith("busy")) ? "refused" : "outcomes",
      retryAfterMs: HOUR_MS,
    }),
  };
  return cell;
}

function send(cell: Simulation, name: string, count: number): void {
  for (let i = 0; i < count; i++) cell.produce(i % cell.settings.partitions, name + i, 1, { key: name + i });
}

/** Starts the node, and returns the run that pauses the topic for an hour. */
function refuseOne(cell: Simulation): Run {
  cell.start("a");
  send(cell, "busy", 1);
  expect(cell.until(() => cell.runs[0]?.outcome === "failure", 60_000)).toBe(true);
  return cell.runs[0]!;
}

const TOPICS: Partial<SimulationSettings>[] = [
  {},
  { hasCheck: true },
  { isOrdered: true },
  { perKey: { concurrency: 1 } },
  { partitions: 6, cellLimits: [{ concurrency: 50 }] },
];

firstInGate(TOPICS)("after one task's Retry-After of an hour, 200 others start within 10 s: %j", (topic) => {
  const cell = batchedTopic(topic);
  cell.within(() => {
    const refused = refuseOne(cell);
    send(cell, "healthy", 200);
    cell.advance(10_000);
    const healthy = cell.runs.slice(1);
    expect(healthy.map(({ outcome }) => outcome)).toEqual(Array(200).fill("success"));
    expect(healthy[0]!.startedAt - refused.endedAt).toBeGreaterThan(4_900);
    expect(healthy[0]!.call).toHaveLength(1);
    expect(new Set(healthy.map(({ call }) => call)).size).toBeLessThan(40);
  });
  expect(cell.failure).toBeNull();
});

test.each([{ perSecond: 4 }, { concurrency: 2 }])(
  "a probe starts while tasks wait for their keys, under %j",
  (limit) => {
    const cell = batchedTopic({ isOrdered: true, cellLimits: [limit] });
    cell.within(() => {
      refuseOne(cell);
      for (let i = 0; i < 20; i++) cell.produce(0, `healthy${i}`, 1, { key: `key${i % 10}` });
      expect(cell.until(() => cell.runs[1]?.outcome === "success", 6_000)).toBe(true);
    });
    expect(cell.failure).toBeNull();
  },
);

test("the refused task keeps its time, although a probe has ended the pause [long]", () => {
  const cell = batchedTopic({});
  cell.within(() => {
    const refused = refuseOne(cell);
    send(cell, "healthy", 1);
    expect(cell.until(() => cell.effects("healthy0") === 1, 10_000)).toBe(true);
    expect(cell.until(() => cell.effects("busy0") === 1, 2 * HOUR_MS, 10_000)).toBe(true);
    expect(cell.runsByTask.get("busy0")![1]!.startedAt - refused.endedAt).toBeWithin(HOUR_MS, HOUR_MS + 5_000);
  });
});

firstInGate(TOPICS)("a service that refuses every call gets one task every 5 s: %j", (topic) => {
  const cell = batchedTopic(topic);
  cell.within(() => {
    refuseOne(cell);
    send(cell, "busy too", 200);
    cell.advance(33_000);
  });
  const starts = cell.runs.map(({ startedAt }) => startedAt);
  expect(starts.slice(1).map((at, i) => Math.round((at - starts[i]!) / 1_000))).toEqual(Array(6).fill(5));
  expect(cell.failure).toBeNull();
});

test.each(TOPICS)("a probe finds a healthy task behind a backlog of the busy receiver: %j", (topic) => {
  const cell = batchedTopic(topic);
  cell.within(() => {
    refuseOne(cell);
    send(cell, "busy too", 300);
    send(cell, "healthy", 200);
    expect(cell.until(() => cell.runs.some(({ outcome }) => outcome === "success"), 10_000)).toBe(true);
  });
});

test.each([false, true])(
  "further tasks with the refused key take no others with them; with a check: %p",
  (hasCheck) => {
    const cell = batchedTopic({ hasCheck });
    cell.within(() => {
      refuseOne(cell);
      for (let i = 1; i <= 200; i++) {
        if (i % 4 === 1) cell.produce(0, `busy${i}`, 1, { key: "busy0" });
        cell.produce(0, `healthy${i}`, 1, { key: `healthy${i % 50}` });
      }
      cell.advance(10_000);
    });
    expect(cell.runs.filter(({ outcome }) => outcome === "success")).toHaveLength(200);
  },
);

test("a batch that still fills when its topic is paused begins only after the resume", () => {
  const cell = batchedTopic({ batches: { waitMs: 2_000 }, operator: ["pause"] });
  cell.within(() => {
    cell.start("a");
    cell.advance(5_000);
    send(cell, "healthy", 3);
    cell.advance(200);
    expect(act(cell, "a", { action: "pause", why: "" })()).toMatchObject({ state: "done" });
    cell.advance(10_000);
    expect(cell.runs).toHaveLength(0);
    act(cell, "a", { action: "resume" })();
    cell.advance(5_000);
  });
  expect(cell.runs).toMatchObject(Array(3).fill({ attempt: 1, outcome: "success" }));
});
