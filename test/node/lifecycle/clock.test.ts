import { describe, expect, test } from "bun:test";
import { readUptimeMs } from "../../../src/util/boot-clock.ts";
import { NodeClock } from "../../../src/node/lifecycle/clock.ts";
import { LINUX } from "../../support/needs.ts";

function clocks() {
  const state = { monotonic: 1_000, wall: 1_700_000_000_000, uptime: 5_000_000, uptimeReads: 0 };
  const clock = new NodeClock({
    monotonicMs: () => state.monotonic,
    wallMs: () => state.wall,
    uptimeMs: () => {
      state.uptimeReads++;
      return Math.floor(state.uptime / 10) * 10;
    },
  });
  const pass = (ms: number): void => {
    state.monotonic += ms;
    state.wall += ms;
    state.uptime += ms;
  };
  const suspend = (ms: number): void => {
    state.wall += ms;
    state.uptime += ms;
  };
  return { state, clock, pass, suspend };
}

describe("a jump of the wall clock", () => {
  test("is not reported when both clocks advance together", () => {
    const { state, clock, pass } = clocks();
    pass(3_600_000);
    state.wall += 100;
    expect(clock.takeJump()).toBe(false);
  });

  test("is reported once, and does not change the node's time", () => {
    for (const step of [251, -251, 3_600_000]) {
      const { state, clock } = clocks();
      state.wall += step;
      expect(clock.sync()).toBe(1_000);
      expect(clock.takeJump()).toBe(true);
      expect(clock.takeJump()).toBe(false);
      expect(clock.now()).toBe(1_000);
    }
  });

  test("is not reported when the clocks drift slowly", () => {
    const { state, clock } = clocks();
    for (let look = 0; look < 100; look++) {
      state.monotonic += 100;
      state.wall += 101;
      expect(clock.takeJump()).toBe(false);
    }
  });
});

describe("R12: a machine that was suspended", () => {
  test("the node's time includes the suspension from the first reading after it", () => {
    const { clock, pass, suspend } = clocks();
    pass(500);
    suspend(20_000);
    pass(5);
    expect(clock.sync()).toBeCloseTo(21_505, -2);
    expect(clock.now()).toBe(clock.sync());
    expect(clock.takeJump()).toBe(true);
  });

  test("the node's time includes each of several suspensions", () => {
    const { clock, pass, suspend } = clocks();
    let last = clock.sync();
    for (const ms of [20_000, 300, 3_600_000]) {
      suspend(ms);
      pass(1);
      const now = clock.sync();
      expect(now - last).toBeGreaterThan(ms - 20);
      expect(now - last).toBeLessThan(ms + 20);
      last = now;
    }
  });

  test("the uptime is read only after the wall clock has jumped", () => {
    const { state, clock, pass } = clocks();
    const { uptimeReads } = state;
    for (let look = 0; look < 1_000; look++) {
      pass(100);
      clock.sync();
    }
    expect(state.uptimeReads).toBe(uptimeReads);
  });
});

test("the uptime and the monotonic clock run at the same speed", async () => {
  // The process can be interrupted between two readings, so each uptime is read between two times.
  const read = () => ({ before: performance.now(), uptime: readUptimeMs(), after: performance.now() });
  // Without /proc, the uptime has whole seconds.
  const [sleepMs, errorMs] = LINUX() === null ? [300, 50] : [3_000, 1_050];
  const first = read();
  await Bun.sleep(sleepMs);
  const second = read();
  expect(second.uptime - first.uptime).toBeGreaterThan(second.before - first.after - errorMs);
  expect(second.uptime - first.uptime).toBeLessThan(second.after - first.before + errorMs);
});
