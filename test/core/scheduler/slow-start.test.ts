/** R21: handlers that compute do not block the event loop for long. */
import { expect, test } from "bun:test";
import { SlowStart } from "../../../src/core/member/slots/slow-start.ts";
import { BusyNode, endsOf } from "./busy-node.ts";

test("handlers that wait 20 ms and then compute for 250 ms stall the loop for less than the lease", () => {
  const node = new BusyNode();
  const tasks = node.send(150, () => ({ ms: 20, computeMs: 250 }));
  node.run(45_000);
  expect(endsOf(tasks)).toEqual({ executed: 150 });
  expect(node.longestStallMs).toBeLessThan(2_500);
});

test("handlers that wait a second before they compute stall the loop for less than the lease", () => {
  const node = new BusyNode();
  const tasks = node.send(150, () => ({ ms: 1_000, computeMs: 250 }));
  node.run(120_000);
  expect(endsOf(tasks)).toEqual({ executed: 150 });
  expect(node.longestStallMs).toBeLessThan(3_000);
});

test("a topic that was quiet begins a burst with few handlers", () => {
  const node = new BusyNode();
  for (let i = 0; i < 200; i++) {
    node.send(1);
    node.run(100);
  }
  node.send(150, () => ({ ms: 20, computeMs: 250 }));
  node.run(10_000);
  expect(node.longestStallMs).toBeLessThan(2_500);
});

test("handlers that only wait get all slots: quick ones by ending, long ones within seven seconds", () => {
  for (const [ms, withinMs] of [
    [10, 200],
    [600_000, 7_000],
  ] as const) {
    const node = new BusyNode();
    node.send(5_000, () => ({ ms }));
    let most = 0;
    node.run(withinMs, () => (most = Math.max(most, node.state.slots.running)));
    expect(most).toBe(100);
  }
});

test.each([
  { runs: 40, ms: 20, slots: 100 },
  { runs: 10, ms: 20, slots: 32 },
  { runs: 40, ms: 300, slots: 32 },
])("after $runs single runs of $ms ms, handlers that hang get $slots slots in three seconds", ({ runs, ms, slots }) => {
  const node = new BusyNode();
  for (let i = 0; i < runs; i++) {
    node.send(1, () => ({ ms }));
    node.run(500);
  }
  node.send(200, () => ({ ms: 600_000 }));
  node.run(3_000);
  expect(node.state.slots.running).toBe(slots);
});

test.each([250, 1_500])(
  "a topic that only waits keeps most of its slots beside one that computes for %d ms",
  (computeMs) => {
    const node = new BusyNode([{}, {}]);
    node.send(10_000, () => ({ ms: 1_000 }));
    node.run(5_000);
    node.send(500, () => ({ ms: 20, computeMs }), { topic: 1 });
    node.run(60_000);
    expect(node.state.slots.topics[0]!.slowStart.limit).toBeGreaterThan(50);
  },
);

test.each([
  [10, 2_500],
  [1_000, 7_000],
  [600_000, 26_000],
])("after a crash, handlers that wait %d ms have all slots within %d ms", (ms, withinMs) => {
  const node = new BusyNode();
  node.member.step({ type: "earlier-crashes", count: 1 });
  node.send(15_000, () => ({ ms }));
  node.run(withinMs);
  expect(node.state.slots.topics[0]!.slowStart.limit).toBe(100);
});

test("after a crash, quick runs earn few slots beside handlers that have not shown their cost", () => {
  const slowStart = new SlowStart(4, 100);
  slowStart.followsCrashes(1, 0);
  slowStart.handlersEnded(80, { handlerMs: 80 * 100, oldestRunMs: 4_000 }, 4, 4_000);
  expect(slowStart.limit).toBe(6);
});

/** The slots that 16 become with the timer at `now`. */
function slotsAfter(stalls: (slowStart: SlowStart) => void, now: number): number {
  const slowStart = new SlowStart(16, 100);
  slowStart.followsCrashes(1, 0);
  slowStart.stalled(6_000, 192, 0);
  stalls(slowStart);
  slowStart.advance(16, now);
  return slowStart.limit;
}

test("stalls after the first two minutes do not prolong the damping", () => {
  const everyMinute = (slowStart: SlowStart) => {
    for (let now = 60_000; now < 660_000; now += 60_000) slowStart.stalled(3_000, 96, now);
  };
  expect(slotsAfter(everyMinute, 659_000)).toBe(18);
  expect(slotsAfter(everyMinute, 660_000)).toBe(32);
});

test.each([
  [63, 18],
  [64, 32],
])("after %d runs without a stall, 16 damped slots grow to %d", (runs, slots) => {
  const calm = (slowStart: SlowStart) => slowStart.handlersEnded(runs, { handlerMs: runs * 5_000 }, 1, 10_000);
  expect(slotsAfter(calm, 10_000)).toBe(slots);
});

test.each([
  { crashes: 0, stallMs: 6_000, quietMs: 5_000, slots: 32 },
  { crashes: 1, stallMs: 3_000, quietMs: 5_000, slots: 32 },
  { crashes: 1, stallMs: 6_000, quietMs: 5_000, slots: 18 },
  { crashes: 1, stallMs: 6_000, quietMs: 600_000, slots: 32 },
])("$quietMs ms after $crashes crashes and a stall of $stallMs ms, 16 slots grow to $slots", (given) => {
  const slowStart = new SlowStart(16, 100);
  slowStart.followsCrashes(given.crashes, 0);
  slowStart.stalled(given.stallMs, 192, 0);
  slowStart.advance(16, given.quietMs);
  expect(slowStart.limit).toBe(given.slots);
});
