/** Tests how `bench compare` judges its targets and draws its chart. Nothing is measured. */
import { describe, expect, test } from "bun:test";
import { chartOf } from "../../../bench/compare/chart.ts";
import type { Phase } from "../../../bench/compare/phases.ts";
import { type CompareSample, latencyOf, type Row, type WorkResult } from "../../../bench/compare/results.ts";
import { resultsText } from "../../../bench/compare/tables.ts";
import { isNeeded, isNeededForCompiled, judge, TARGETS } from "../../../bench/compare/targets.ts";
import { WORKS } from "../../../bench/compare/works.ts";
import { tables } from "../docs/markdown.ts";

const TRAFFIC = { leader: 0, frames: 1, wireBytes: 1, commits: 1, journalRecords: 1, journalBytes: 1 };

const PHASE: Phase = { tasksPerSecond: 1, cpuUs: 1, withServersUs: 1 };

function row(name: string, ...warm: readonly Partial<Phase & Pick<CompareSample, "latency">>[]): Row {
  const processes = [{ cpuUs: 1, mainThreadUs: 1, startMegabytes: 1, peakMegabytes: 1 }];
  const base = { ...PHASE, tasks: 100, cold: PHASE, serverUs: {}, processes, traffic: TRAFFIC };
  const samples = warm.map(({ latency, ...own }) => ({
    ...base,
    ...(latency && { latency }),
    warm: { ...PHASE, ...own },
  }));
  return { name, title: name, isVouch: name.startsWith("vouch"), samples };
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

  test("the warm medians decide, for each commit, and a peer that did not run gives no verdict", () => {
    const cells = [rates("vouch-check", 190, 1, 191), rates("vouch-check@old", 189, 189, 900)];
    expect(verdictsOf(result("5ms", rates("plain", 900, 100, 200), ...cells))).toEqual([
      ["plain", "vouch-check", 0.95, true],
      ["plain", "vouch-check@old", 0.945, false],
    ]);
  });

  test("the cells with and without a check have their own targets", () => {
    const lock = row("lock", { tasksPerSecond: 10, withServersUs: 50 });
    const found = result("5ms", lock, rates("vouch", 11), row("vouch-check", { withServersUs: 60 }));
    expect(verdictsOf(found)).toEqual([
      ["lock", "vouch", 1.1, true],
      ["lock", "vouch-check", 1.2, false],
    ]);
    expect(resultsText([found])).toMatch(/1\.100: met \| +\|\n.*\| +\| 1\.200: missed/);
  });

  test("the compiled node has its own targets, and `--compiled` takes only their samples", () => {
    const names = ["lock", "vouch-check", "vouch-check@compiled"];
    expect(verdictsOf(result("no-op", ...names.map((name) => rates(name, name === "lock" ? 10 : 19))))).toEqual([
      ["lock", "vouch-check", 1.9, false],
      ["lock", "vouch-check@compiled", 1.9, true],
    ]);
    expect(names.filter((name) => isNeededForCompiled("no-op", name))).toEqual(["lock", "vouch-check@compiled"]);
  });

  test("with a network, a slow beginning misses the target although the warm rate would meet it", () => {
    const whole = (name: string, tasksPerSecond: number): Row => {
      const warm = rates(name, 100);
      return { ...warm, samples: [{ ...warm.samples[0]!, tasksPerSecond }] };
    };
    const found = result("net-20ms", whole("plain", 100), whole("vouch", 80));
    expect(verdictsOf(found)).toEqual([["plain", "vouch", 0.8, false]]);
  });

  test("a steady rate takes all peers, and only the cells with a check", () => {
    const names = ["plain", "lock", "bullmq", "vouch", "vouch-check@old"];
    expect(names.filter((name) => isNeeded("20/s", name))).toEqual(["plain", "lock", "bullmq", "vouch-check@old"]);
  });

  test("at a steady rate, less CPU and a shorter time from send to start are better", () => {
    const cold = { coldP50Ms: 50, coldP99Ms: 90 };
    const plain = row("plain", { cpuUs: 2, latency: { p50Ms: 2, p99Ms: 10, ...cold } });
    const vouch = row("vouch-check", { cpuUs: 5, latency: { p50Ms: 4, p99Ms: 40, ...cold } });
    const results = [result("20/s", plain, vouch), result("2000/s", plain, vouch)];
    expect(verdictsOf(...results)).toEqual([
      ["plain", "vouch-check", 2.5, true],
      ["plain", "vouch-check", 2.5, false],
      ["plain", "vouch-check", 2, true],
      ["plain", "vouch-check", 4, false],
    ]);
    expect(resultsText(results)).toMatch(/p50 .* 2\.000: met .*\n.*p99 .* 4\.000: missed/);
  });
});

test("the summary has the rate of the whole backlog, the cells first, and a gap for a missing sample", () => {
  const compiled = rates("vouch-check@executable", 500);
  const whole = { ...compiled, samples: [{ ...compiled.samples[0]!, tasksPerSecond: 400 }] };
  const text = resultsText([result("no-op", rates("plain", 900), whole), result("20ms", whole)]);
  expect(tables(text)[0]).toEqual([
    ["figure", "vouch-check@executable", "plain"],
    ["tasks per second, in a backlog of 2,000,000 empty ones", "400", "1.0"],
    ["tasks per second, in a backlog of 300,000 that take 20 ms", "400", ""],
  ]);
});

test("the first tasks count only in the cold figures", () => {
  const latency = latencyOf(Float64Array.of(0, 10, 20, 30), Float64Array.of(500, 11, 23, 32));
  expect(latency).toEqual({ p50Ms: 2, p99Ms: 3, coldP50Ms: 1, coldP99Ms: 500 });
});

describe("the picture", () => {
  test("names stay text", () => {
    const svg = chartOf([result("no-op", rates('vouch@<b>&"', 1))], "<script>");
    expect(svg).toContain(">vouch@&lt;b&gt;&amp;&quot;</text>");
    expect(svg).toContain(">&lt;script&gt;</text>");
  });

  test("bars are in proportion, also if no CPU time was seen", () => {
    const rows = [
      row("plain", { tasksPerSecond: 500, cpuUs: 0, withServersUs: 0 }),
      row("vouch", { tasksPerSecond: 100, cpuUs: 0, withServersUs: 0 }),
    ];
    const widths = chartOf([result("no-op", ...rows)], "").matchAll(/class="(?:peer|vouch)" .* width="(.*?)"/g);
    expect([...widths].map(([, width]) => width)).toEqual(["250", "50", "0", "0"]);
  });
});
