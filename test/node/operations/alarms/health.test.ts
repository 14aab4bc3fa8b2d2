import { describe, expect, test } from "bun:test";
import { Alarms } from "../../../../src/node/operations/alarms/alarms.ts";
import { VERDICT_BOUNDS_MS } from "../../../../src/core/histogram.ts";
import { Health } from "../../../../src/node/operations/alarms/health.ts";
import { LoopLag } from "../../../../src/node/lifecycle/loop-lag.ts";
import { expectFasterThan } from "../../../support/speed.ts";

const nobody = (): string => "";

interface Line {
  readonly alarm: unknown;
  readonly raised: boolean;
  readonly message: string;
}

/** Each call returns what a node would log after it. */
class LoggedHealth extends Health {
  readonly #lines: Line[] = [];
  readonly #alarms = new Alarms(
    (_, message, { alarm, over }) => void this.#lines.push({ alarm, raised: over !== true, message }),
    () => this.conditions,
  );

  override recordStall(lagMs: number, now: number): Line | null {
    super.recordStall(lagMs, now);
    this.#alarms.logChanges();
    return this.#lines.pop() ?? null;
  }

  override sample(...given: Parameters<Health["sample"]>): Line[] {
    super.sample(...given);
    this.#alarms.logChanges();
    return this.#lines.splice(0);
  }
}

function health(): LoggedHealth {
  return new LoggedHealth({ loopLagMs: 1_000, verdictMs: 500, leaseMs: 3_000 });
}

/** Builds a histogram: the number of verdicts by the upper bound of each bucket in ms. */
function verdicts(byBound: Readonly<Record<number, number>>): number[] {
  return [...VERDICT_BOUNDS_MS, Infinity].map((bound) => byBound[bound] ?? 0);
}

function looks(
  of: LoggedHealth,
  from: number,
  to: number,
  countsAt: (at: number) => number[],
  oldestAskMs = 0,
): Line[] {
  const news: Line[] = [];
  for (let at = from; at < to; at += 1_000)
    news.push(...of.sample({ verdicts: countsAt(at), oldestAskMs }, at, () => "n3, which is 120 changes behind"));
  return news;
}

describe("C19: the event loop", () => {
  test("C19: a standstill beyond the limit raises an alarm for one minute", () => {
    const node = health();
    expect(node.recordStall(999, 0)).toBeNull();
    const news = node.recordStall(1_840, 1_000);
    expect(news).toMatchObject({ alarm: "event-loop", raised: true });
    expect(news!.message).toContain("stood still for 1.8 s (alarm at 1.0 s)");
    expect(news!.message).toMatch(/yieldTurn.*Worker/);
    expect(news!.message).toContain("lease (3.0 s)");
    expect(node.stalls).toBe(1);
    expect(looks(node, 2_000, 60_000, () => verdicts({}))).toEqual([]);
    expect(looks(node, 61_000, 62_000, () => verdicts({}))).toMatchObject([{ alarm: "event-loop", raised: false }]);
  });

  test("C19: each standstill is counted, and only a longer one is reported again", () => {
    const node = health();
    const told = [1_500, 1_400, 1_600, 1_500].map((lag, i) => node.recordStall(lag, i * 1_000) !== null);
    expect(told).toEqual([true, false, true, false]);
    expect(node.stalls).toBe(4);
  });

  test("C19: the length of a standstill is measured", async () => {
    const lags: number[] = [];
    using lag = new LoopLag((ms) => lags.push(ms));
    await Bun.sleep(450);
    expectFasterThan(Math.max(0, ...lags), 400);
    lag.takeMaxMs();
    const end = performance.now() + 900;
    while (performance.now() < end);
    expect(lag.takeMaxMs()).toBeGreaterThan(600);
    await Bun.sleep(20);
    expect(Math.max(...lags)).toBeGreaterThan(600);
  });

  test("C19: a closed `LoopLag` measures nothing", async () => {
    const lag = new LoopLag(() => undefined);
    lag[Symbol.dispose]();
    await Bun.sleep(10);
    expect(lag.takeMaxMs()).toBe(0);
  });
});

describe("M10: verdicts", () => {
  test("M10: if 1 % of the last minute's verdicts were slow, an alarm names the slowest member until verdicts are fast again", () => {
    const node = health();
    const slowFrom = (at: number): number[] => {
      // For 20 s, one slow verdict comes with every ten fast ones.
      const slow = at < 30_000 ? 0 : Math.min(at - 30_000, 20_000) / 1_000;
      return verdicts({ 5: at / 100, 1_000: slow });
    };
    const news = looks(node, 0, 50_000, slowFrom);
    expect(news).toHaveLength(1);
    expect(news[0]).toMatchObject({ alarm: "verdicts", raised: true });
    expect(news[0]!.message).toContain("took up to 1.0 s in the last minute (alarm at 0.5 s)");
    expect(news[0]!.message).toContain("now n3, which is 120 changes behind");
    expect(node.verdictP99Ms).toBe(1_000);
    const over = looks(node, 50_000, 130_000, slowFrom);
    expect(over).toMatchObject([{ alarm: "verdicts", raised: false }]);
    expect(node.verdictP99Ms).toBe(5);
  });

  test("verdicts that wait for missing nodes raise no alarm, also when they come at last", () => {
    const node = health();
    expect(looks(node, 0, 1_000, () => verdicts({}), 5_000)).toMatchObject([{ raised: true }]);
    node.suppressVerdictAlarm(1_000);
    expect(looks(node, 1_000, 3_000, () => verdicts({}), 5_000)).toMatchObject([{ alarm: "verdicts", raised: false }]);
    expect(looks(node, 3_000, 30_000, () => verdicts({ 30_000: 50 }))).toEqual([]);
    expect(looks(node, 30_000, 31_000, () => verdicts({ 30_000: 50 }), 5_000)).toMatchObject([{ raised: true }]);
  });

  test("M10: fewer than 20 slow verdicts per minute raise no alarm", () => {
    expect(looks(health(), 0, 60_000, () => verdicts({ 30_000: 19 }))).toEqual([]);
    expect(looks(health(), 0, 60_000, (at) => verdicts({ 500: at }))).toEqual([]);
  });

  test("M10: a claim without a verdict for 1.5 s raises an alarm", () => {
    const node = health();
    expect(node.sample({ verdicts: verdicts({}), oldestAskMs: 1_499 }, 0, nobody)).toEqual([]);
    const [news] = node.sample({ verdicts: verdicts({}), oldestAskMs: 1_500 }, 500, nobody);
    expect(news).toMatchObject({ alarm: "verdicts", raised: true });
    expect(news!.message).toContain("no verdict for 1.5 s");
    expect(node.sample({ verdicts: verdicts({}), oldestAskMs: 0 }, 1_000, nobody)).toMatchObject([{ raised: false }]);
  });
});
