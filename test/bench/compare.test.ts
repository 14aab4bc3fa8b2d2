import { describe, expect, test } from "bun:test";
import { chartOf } from "../../bench/compare/chart.ts";
import { type CompareSample, latencyOf, type Row, type WorkResult } from "../../bench/compare/results.ts";
import { resultsText } from "../../bench/compare/tables.ts";
import { judge, TARGETS } from "../../bench/compare/targets.ts";
import { WORKS } from "../../bench/compare/works.ts";

const TRAFFIC = { leader: 0, frames: 1, wireBytes: 1, commits: 1, journalRecords: 1, journalBytes: 1 };

function row(name: string, ...samples: readonly Partial<CompareSample>[]): Row {
  const processes = [{ cpuUs: 1, mainThreadUs: 1, startMegabytes: 1, peakMegabytes: 1 }];
  const base = { tasks: 100, tasksPerSecond: 1, cpuUs: 1, serverUs: {}, processes, traffic: TRAFFIC };
  return { name, title: name, isVouch: name.startsWith("vouch"), samples: samples.map((own) => ({ ...base, ...own })) };
}

const rates = (name: string, ...all: readonly number[]): Row =>
  row(name, ...all.map((tasksPerSecond) => ({ tasksPerSecond })));
const result = (work: string, ...rows: readonly Row[]): WorkResult => ({
  work: WORKS.find(({ name }) => name === work)!,
  rows,
});
const verdictsOf = (...results: readonly WorkResult[]): unknown[] =>
  judge(results).map(({ target, contestant, ratio, isMet }) => [target.peer, contestant, ratio, isMet]);

describe("the targets", () => {
  test("each names a work", () => {
    expect(new Set(TARGETS.map(({ work }) => work))).toEqual(new Set(WORKS.map(({ name }) => name)));
  });

  test("the medians decide, for each cell, and a peer that did not run gives no verdict", () => {
    const rows = [rates("plain", 900, 100, 200), rates("vouch", 100, 1, 101), rates("vouch@old", 99, 99, 900)];
    expect(verdictsOf(result("no-op", ...rows))).toEqual([
      ["plain", "vouch", 0.5, true],
      ["plain", "vouch@old", 0.495, false],
    ]);
  });

  test("CPU time is judged against the lock with its Redis, and again with all servers", () => {
    const lock = row("lock", { cpuUs: 30, serverUs: { redis: 20, kafka: 10 } });
    const vouch = row("vouch", { cpuUs: 40, serverUs: { kafka: 19, zookeeper: 1 } });
    expect(verdictsOf(result("5ms", lock, vouch)).slice(1)).toEqual([
      ["lock", "vouch", 0.8, true],
      ["lock", "vouch", 1, false],
    ]);
  });

  test("a shorter time from send to start is the better one", () => {
    const plain = row("plain", { latency: { p50Ms: 2, p99Ms: 10, coldP99Ms: 90 } });
    const vouch = row("vouch", { latency: { p50Ms: 4, p99Ms: 30, coldP99Ms: 90 } });
    const results = [result("20/s", plain, vouch), result("2000/s", plain, vouch)];
    expect(verdictsOf(...results)).toEqual([
      ["plain", "vouch", 2, true],
      ["plain", "vouch", 3, false],
    ]);
    expect(resultsText(results)).toMatch(/p50 .* 2\.000: met .*\n.*p99 .* 3\.000: missed/);
  });
});

test("the warm-up counts only in the figure that names it", () => {
  const latency = latencyOf(Float64Array.of(0, 10, 20, 30), Float64Array.of(500, 11, 23, 32));
  expect(latency).toEqual({ p50Ms: 2, p99Ms: 3, coldP99Ms: 500 });
});

describe("the picture", () => {
  test("names stay text", () => {
    const svg = chartOf([result("no-op", rates('vouch@<b>&"', 1))], "<script>");
    expect(svg).toContain(">vouch@&lt;b&gt;&amp;&quot;</text>");
    expect(svg).toContain(">&lt;script&gt;</text>");
  });

  test("bars are in proportion, also if no CPU time was seen", () => {
    const rows = [row("plain", { tasksPerSecond: 500, cpuUs: 0 }), row("vouch", { tasksPerSecond: 100, cpuUs: 0 })];
    const widths = chartOf([result("no-op", ...rows)], "").matchAll(/class="(?:peer|vouch)" .* width="(.*?)"/g);
    expect([...widths].map(([, width]) => width)).toEqual(["250", "50", "0", "0"]);
  });
});
