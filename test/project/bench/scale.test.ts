/** Tests how `bench scale` computes limits, judges memory and times slow handlers, from given figures. */
import { expect, test } from "bun:test";
import { limitsOf } from "../../../bench/scale/limits.ts";
import { judgeMemory, type MemoryRun, memoryText } from "../../../bench/scale/memory.ts";
import { figuresTable } from "../../../bench/scale/scenes/play.ts";
import { assertWithinRate, drawUnevenArrivals } from "../../../bench/scale/scenes/scenes.ts";
import { slowTable, workOf } from "../../../bench/scale/slow/results.ts";

test("the lowest limit says how many cells a million tasks per second need", () => {
  const processes = [2, 4, 1].map((mainThreadUs) => ({ cpuUs: 5, mainThreadUs, startMegabytes: 1, peakMegabytes: 1 }));
  const sample = { tasks: 1_000, tasksPerSecond: 1, cpuUs: 15, serverUs: { kafka: 1.5 }, processes };
  const speed = { bytesPerSecond: 50e6, writeMs: 10 };
  const traffic = { leader: 1, journalBytes: 50_000, commits: 1 };
  expect(limitsOf(sample, traffic, speed)).toEqual({
    of: { leader: 250_000, member: 500_000, journal: 1_000_000, commits: 300_000 },
    first: "leader",
    cells: 4,
    cores: 17,
  });
  expect(limitsOf(sample, traffic, { ...speed, bytesPerSecond: 6e6 })).toMatchObject({ first: "journal", cells: 9 });
});

function runOf(tasks: number, megabytesAt: (percent: number) => number): MemoryRun {
  const readingAt = (percent: number) => ({ handled: (tasks * percent) / 100, megabytes: [100, megabytesAt(percent)] });
  const readings = Array.from({ length: 101 }, (_, percent) => readingAt(percent));
  return { tasks, leader: 0, readings, peaks: [100, megabytesAt(100)] };
}

test("memory is flat if it grows only while the dedup window fills", () => {
  const run = runOf(10_000_000, (percent) => 200 + 2 * Math.min(percent, 40));
  expect(judgeMemory(run)).toEqual({ growth: 0, isFlat: true, megabytes: 280, isSmall: true });
  expect(memoryText(run)).toContain("280 MB: met");
});

test("one node that keeps growing misses the memory targets", () => {
  expect(judgeMemory(runOf(10_000_000, (percent) => 200 + 2 * percent))).toMatchObject({
    isFlat: false,
    isSmall: false,
  });
});

test("a peak between two readings misses the target", () => {
  const run = { ...runOf(10_000_000, () => 300), peaks: [351, 300] };
  expect(judgeMemory(run)).toMatchObject({ isFlat: true, isSmall: false });
});

test("a short run meets no memory target", () => {
  expect(memoryText(runOf(1_000, () => 100))).not.toContain("met");
});

test("the time of slow tasks spans all nodes, and leaves out the tasks of other kinds", () => {
  const meters = [
    [1_000, 5_000, 0, 6_000, 0],
    [0, 0, 7_500, 0, 0],
    [0, 0, 0, 0, 20_000],
  ].map((times) => ({ starts: Float64Array.from(times), ends: Float64Array.from(times, (at) => at && at + 1_000) }));
  expect(workOf(meters, 1, 4)).toEqual({ seconds: 3.5, tasksByNode: [2, 1, 0] });
});

test("the table of slow tasks divides the medians, and shows a round with idle nodes", () => {
  const samples = [
    ...[20, 29, 19].map((seconds) => ({ nodes: 3, seconds, tasksByNode: [2, 2, 2] })),
    ...[10, 11].map((seconds) => ({ nodes: 6, seconds, tasksByNode: [1, 1, 1, 1, 1, 1] })),
    { nodes: 6, seconds: 30, tasksByNode: [3, 0, 3, 0, 0, 0] },
  ].map((sample) => ({ ...sample, kind: "rerun", contestant: "Vouch" }));
  expect(slowTable(samples).replace(/ +/g, " ")).toEndWith(
    "| 6 rerun | Vouch | 20.0 (19.0 to 29.0) | 3 | 11.0 (10.0 to 30.0) | 2 to 6 | 0.55 |",
  );
});

test("the uneven tasks arrive alike in each run, and fill 60 % of three slots", () => {
  const arrivals = drawUnevenArrivals(160);
  expect(drawUnevenArrivals(160)).toEqual(arrivals);
  const workMs = arrivals.reduce((sum, { ms }) => sum + ms!, 0);
  expect(workMs / (3 * arrivals.at(-1)!.atMs)).toBeCloseTo(0.6, 1);
});

test("a burst beyond the limit fails its scene, although the mean rate holds", () => {
  const even = Array.from({ length: 500 }, (_, index) => 20 * index);
  expect(() => assertWithinRate(even)).not.toThrow();
  expect(() => assertWithinRate(even.map((at) => at - (at % 2_000)))).toThrow("got 45 in 0 ms");
});

test("a scene's target is a time, or a multiple of BullMQ's", () => {
  const figure = { scene: "uneven", text: "wait", vouch: 2, bullmq: 1.5 };
  const table = figuresTable([{ seconds: 1 }, { timesBullmq: 1.5 }].map((target) => ({ ...figure, target })));
  expect(table.match(/at most .*(met|missed)/g)).toEqual(["at most 1 s: missed", "at most 1.5 × BullMQ: met"]);
});
