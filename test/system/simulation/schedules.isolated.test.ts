/** Schedules under crashes, deploys and wrong clocks (R29). Whole nodes run in virtual time, under all checkers. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { decodeTopicList } from "../../../src/backends/coordinator/records.ts";
import { nodeIdOf } from "../../../src/core/protocol/identity.ts";
import { checkers } from "./checkers/index.ts";
import type { SimulationSettings } from "./observer.ts";
import { Random } from "./random.ts";
import { type Schedules, tickIn } from "./schedules.ts";
import { Simulation } from "./simulation.ts";
import { SHORT, swarmSettings } from "./swarm.ts";
import { Workload } from "./workload.ts";

beforeAll(loadKeyHash);

const EVERY_2_S = { a: { cron: "*/2 * * * * *" } };

/** `body` begins when all nodes have run for 6 s. */
function inCell(nodes: number, schedules: Schedules, body: (cell: Simulation) => void): void {
  const random = new Random(1);
  const settings: SimulationSettings = {
    ...swarmSettings(random),
    ...({ nodes, minInSync: Math.min(nodes, 2), partitions: 1, newPartitions: 0, trouble: null, faults: [] } as const),
    ...({ hasCheck: true, checkIsTruthful: true, sinkChecksTokens: false, remember: 2, recordBytes: 0 } as const),
    ...({
      concurrency: 20,
      topicConcurrency: 20,
      timing: SHORT,
      hasSchedules: false,
      operator: ["pause"],
      drifts: false,
    } as const),
  };
  const behaviour = new Workload(random, settings);
  const cell = new Simulation({ random, settings, behaviour, observers: checkers, withNotes: false });
  cell.within(() => {
    for (const name of cell.names) start(cell, name, schedules);
    cell.advance(6_000);
    body(cell);
  });
}

function start(cell: Simulation, name: string, schedules: Schedules): void {
  cell.schedules.set(name, schedules);
  cell.start(name);
}

function stop(cell: Simulation, name: string): void {
  cell.drain(name);
  expect(cell.until(() => !cell.isAlive(name), 30_000)).toBe(true);
}

/** The seconds of the ticks that had an effect, once for each effect. */
function ran({ runs }: Simulation, name = "a"): number[] {
  const ticks = runs.flatMap(({ taskId, effectAt }) => (effectAt < Infinity ? (tickIn(taskId) ?? []) : []));
  return ticks.flatMap((tick) => (tick.name === name ? tick.at / 1_000 : [])).sort((a, b) => a - b);
}

function expectNoGap(seconds: readonly number[], step: number, reaches: number): void {
  expect(seconds).toEqual(seconds.map((_, i) => seconds[0]! + i * step));
  expect(seconds.at(-1)).toBeGreaterThanOrEqual(reaches);
}

const leaderOf = ({ leader }: Simulation): string => nodeIdOf(leader!.incarnation);
const recordsOf = ({ coordinator }: Simulation) => decodeTopicList(coordinator.read("topic-list"))!.schedules!;

test("a leader that has sent a tick and cannot record it is replaced, and the forgotten tick does not run again [long]", () => {
  inCell(3, EVERY_2_S, (cell) => {
    const leader = leaderOf(cell);
    expect(nodeIdOf(recordsOf(cell)[0]!.node)).toBe(leader);
    const sent: string[] = [];
    cell.onTick = (taskId) => {
      if (sent.push(taskId) > 1) return;
      cell.fault("cut-coordinator", leader);
      cell.setReach(leader, "coordinator", false);
    };
    for (let i = 0; i < 100; i++) cell.time.after(100 * i, () => cell.produce(0, `other${i}`, 1));
    cell.advance(24_000);
    expect(sent.filter((taskId) => taskId === sent[0])).toHaveLength(2);
    expectNoGap(ran(cell), 2, 26);
  });
});

test("a tick that has begun and is not sent is sent by the next leader, with all that follow", () => {
  inCell(3, EVERY_2_S, (cell) => {
    cell.advance(1_000);
    const leader = leaderOf(cell);
    cell.setReach(leader, "log", false);
    cell.advance(2_000);
    expect(recordsOf(cell)[0]!.sending).toBeDefined();
    cell.kill(leader);
    cell.advance(20_000);
    expectNoGap(ran(cell), 2, 26);
  });
});

test("after a time without nodes the newest missed tick runs; a new, a changed and a re-added schedule miss nothing", () => {
  const minutely = { cron: "0 * * * * *" };
  const other = { cron: "50 * * * * *" };
  inCell(1, { a: minutely, changed: minutely, loaded: minutely, back: minutely }, (cell) => {
    stop(cell, "a");
    cell.advance(3_600_000 - cell.now);
    const next = { a: minutely, changed: other, loaded: { ...minutely, payload: 2 }, added: minutely };
    start(cell, "a", next);
    cell.advance(10_000);
    expect(recordsOf(cell).map(({ name }) => name)).toEqual(Object.keys(next));
    stop(cell, "a");
    start(cell, "a", { ...next, back: minutely });
    cell.advance(10_000);
    expect(cell.runs.map(({ taskId }) => taskId).sort()).toEqual([
      "a:2023-11-14T23:13:00Z",
      "loaded:2023-11-14T23:13:00Z",
    ]);
  });
});

test("a schedule ticks from the first node that has it, through a deploy, and ends with the last one [long]", () => {
  inCell(3, {}, (cell) => {
    const leader = leaderOf(cell);
    const order = [...cell.names.filter((name) => name !== leader), leader];
    for (const name of order) {
      stop(cell, name);
      start(cell, name, EVERY_2_S);
      cell.advance(8_000);
      expectNoGap(ran(cell), 2, cell.now / 1_000 - 3);
    }
    for (const name of order) {
      expectNoGap(ran(cell), 2, cell.now / 1_000 - 3);
      stop(cell, name);
      start(cell, name, {});
      cell.advance(10_000);
    }
    expect(cell.until(() => recordsOf(cell).length === 0, 20_000)).toBe(true);
  });
});

test("the newest node's cron text counts, and the old one again when that node is gone [long]", () => {
  inCell(3, EVERY_2_S, (cell) => {
    const canary = cell.names.find((name) => name !== leaderOf(cell))!;
    stop(cell, canary);
    start(cell, canary, { a: { cron: "1-59/2 * * * * *" } });
    cell.advance(8_000);
    expect(
      ran(cell)
        .slice(-2)
        .map((second) => second % 2),
    ).toEqual([1, 1]);
    stop(cell, canary);
    cell.advance(10_000);
    expect(
      ran(cell)
        .slice(-2)
        .map((second) => second % 2),
    ).toEqual([0, 0]);
  });
});

test("one wrong clock of three changes no tick, and when all clocks go back no tick runs again [long]", () => {
  inCell(3, EVERY_2_S, (cell) => {
    cell.processOf(leaderOf(cell)).wallOffsetMs += 3_600_000;
    cell.advance(6_500);
    expectNoGap(ran(cell), 2, 12);
    for (const name of cell.names) cell.processOf(name).wallOffsetMs = -8_000;
    cell.advance(14_000);
    expectNoGap(ran(cell), 2, 18);
  });
});

test("a paused topic gets no ticks, and the newest one after its resume", () => {
  inCell(1, { a: { cron: "*/10 * * * * *" } }, (cell) => {
    const { operator, process } = cell.nodes.get("a")!;
    const request = { topic: "tasks", by: "ann", why: "repairs" };
    const { signal } = new AbortController();
    process.enter(() => void Array.fromAsync(operator!.act({ ...request, action: "pause" }, signal)));
    cell.advance(36_000);
    expect(cell.nodes.get("a")!.running!.status()!.raised).toEqual([]);
    const resume = { ...request, action: "resume", by: "bob" } as const;
    process.enter(() => void Array.fromAsync(operator!.act(resume, signal)));
    cell.advance(10_000);
    expect(ran(cell)).toEqual([40, 50]);
  });
});

test("a tick does not wait for the one before it", () => {
  inCell(1, EVERY_2_S, (cell) => {
    const { behaviour } = cell.handlers;
    cell.handlers.behaviour = {
      checkPlan: (taskId) => behaviour.checkPlan(taskId),
      runPlan: (run) => ({ ...behaviour.runPlan(run, false), beforeMs: 5_000 }),
    };
    cell.advance(4_500);
    expect(cell.runs.filter(({ outcome }) => outcome === "running")).toHaveLength(3);
  });
});
