/** R21: retries and checks get their share, and no more. */
import { expect, test } from "bun:test";
import { BusyNode, endsOf, startsIn, type Task } from "./busy-node.ts";

const HOUR_MS = 3_600_000;

test.each([2, 5])("a failing topic with a check and a concurrency of %d still tries its new tasks", (concurrency) => {
  const node = new BusyNode([{ hasCheck: true, concurrency }]);
  node.send(100, () => ({ ms: 5, outcome: "threw" }));
  const good = node.send(1);
  node.run(200_000 / concurrency);
  expect(endsOf(good)).toEqual({ executed: 1 });
});

test("slow handlers that follow quick checks stay within the checks' tenth while untried tasks wait", () => {
  const node = new BusyNode([{ hasCheck: true }]);
  for (let i = 0; i < 500; i++) {
    node.send(1, () => ({ ms: 2_000, outcome: "threw" }));
    node.send(4, () => ({ ms: 50 }));
  }
  let most = 0;
  node.run(8_000, () => (most = Math.max(most, node.state.slots.topics[0]!.retrying)));
  expect(node.state.partitions.get(0)!.lanes.untried).toBeGreaterThan(0);
  expect(most).toBe(10);
});

test.each(["the last claim had only a duplicate", "the table is full"])(
  "R21: checks stay within their tenth while granted tasks wait, also if %s",
  (why) => {
    const node = new BusyNode([{ hasCheck: true, concurrency: 10, attemptsMax: 100 }]);
    let count = 0;
    const slowMs = (): number => 1_500 + 10 * (count++ % 50);
    const inDoubt = node.send(15, () => ({ ms: slowMs(), outcome: "threw" }));
    const healthy = node.send(100, () => ({ ms: slowMs() }));
    node.run(100);
    const { claims } = node.state.partitions.get(0)!;
    if (why === "the table is full") claims.holdUntil(node.now + HOUR_MS);
    else node.send(1, undefined, { isSuspect: true });
    node.run(12_000);
    expect(claims.hasMostlyRepeats).toBe(why !== "the table is full");
    expect([healthy, inDoubt].map((tasks) => tasks.filter(({ isRunning }) => isRunning).length)).toEqual([9, 1]);
  },
);

test("R21: while the table is full, tasks without a grant keep no slot from checks", () => {
  const node = new BusyNode([{ hasCheck: true, concurrency: 10 }]);
  node.send(10, undefined, { inMs: 20_000 });
  const suspects = node.send(100, () => ({ ms: 500 }), { isSuspect: true });
  node.run(100);
  const partition = node.state.partitions.get(0)!;
  partition.claims.holdUntil(node.now + HOUR_MS);
  node.send(10);
  node.run(8_000);
  expect([partition.granted, partition.lanes.untried]).toEqual([10, 10]);
  expect(endsOf(suspects)).toEqual({ executed: 100 });
});

test.each([
  ["failure", 100],
  ["threw", 100],
  ["failure", 2],
] as const)("a payment that ends in %s runs again beside another topic's long retries, in %d slots", (outcome, all) => {
  const node = new BusyNode([{}, { hasCheck: true }], { concurrency: all });
  node.send(200);
  node.run(1_000);
  const retryAt = node.now + 1_000;
  node.send(all, () =>
    node.now < retryAt ? { outcome: "failure", trouble: { retryAfterMs: 2_000 } } : { ms: HOUR_MS },
  );
  node.run(5_000);
  expect(node.state.slots.retriesAndChecks).toBe(node.state.slots.retriesAndChecksMax);
  let tries = 0;
  const payment = node.send(1, () => (tries++ === 0 ? { outcome } : {}), { topic: 1 });
  node.run(500);
  expect(endsOf(payment)).toEqual({ executed: 1 });
});

test("checks that never end leave one for a topic whose first doubt comes later", () => {
  const node = new BusyNode([{ hasCheck: true }, { hasCheck: true }]);
  node.check = ({ topic, partitionId }) => {
    if (topic === 1) return "not-executed";
    node.member.step({ type: "overdue-checks", partitionId, change: 1 });
    return "none";
  };
  node.send(30, undefined, { isSuspect: true });
  node.run(5_000);
  const payment = node.send(1, undefined, { topic: 1, isSuspect: true });
  node.run(100);
  expect(endsOf(payment)).toEqual({ executed: 1 });
});

test.each([1, 2, 3, 5])(
  "R21: with %d slots, a retry takes turns with slow tasks that are always in doubt",
  (concurrency) => {
    const retries = { attemptsMax: 100, retryDelaysMs: [50] };
    const node = new BusyNode([{ hasCheck: true, concurrency, ...retries }]);
    let count = 0;
    node.send(10, () => ({ ms: 1_500 + 10 * (count++ % 50), outcome: "threw" }));
    node.run(30_000);
    const retry: Task = node.send(1, () => ({ outcome: retry.starts.length === 0 ? "failure" : "success" }))[0]!;
    node.run(12_000);
    expect(retry.end).toBe("executed");
  },
);

test("R21: in a topic with a rate, a commit reserves the retry for which a check waits", () => {
  const node = new BusyNode([{ hasCheck: true, concurrency: 3, limits: { perSecond: 10 } }]);
  const slow: Task = node.send(1, () => (slow.starts.length === 0 ? { outcome: "failure" } : { ms: HOUR_MS }))[0]!;
  node.runWithTokens(2_000);
  node.send(1, undefined, { isSuspect: true });
  node.runWithTokens(2_000);
  const retry: Task = node.send(1, () => ({ outcome: retry.starts.length === 0 ? "failure" : "success" }))[0]!;
  while (retry.starts.length === 0) node.runWithTokens(100);
  node.pause(0);
  const suspect = node.send(1, undefined, { isSuspect: true })[0]!;
  node.runWithTokens(2_000);
  expect([slow.isRunning, retry.end]).toEqual([true, ""]);
  node.pause();
  node.runWithTokens(32_000);
  expect({ ends: endsOf([retry, suspect]), notes: node.notes }).toEqual({ ends: { executed: 2 }, notes: [] });
});

test("C3: tokens that are still to come keep no free slot from another topic, and cause no commits", () => {
  const node = new BusyNode([{ limits: { perSecond: 200 } }, {}], { concurrency: 20 });
  const rated = node.send(1_000, () => ({ ms: 5 }));
  const slow = node.send(100, () => ({ ms: HOUR_MS }), { topic: 1 });
  node.runWithTokens(10_000);
  const [commits, executed] = [node.commits, endsOf(rated).executed!];
  node.runWithTokens(10_000);
  expect(slow.filter(({ isRunning }) => isRunning).length).toBe(19);
  expect(endsOf(rated).executed! - executed).toBe(100);
  expect(node.commits - commits).toBeLessThanOrEqual(101);
});

test("topics whose checks are over leave all slots for checks to another topic", () => {
  const node = new BusyNode([{ hasCheck: true }, { hasCheck: true }, { hasCheck: true }]);
  for (const topic of [1, 2]) node.send(1, undefined, { topic, isSuspect: true });
  node.run(1_000);
  node.checkMs = 500;
  node.send(100, undefined, { isSuspect: true });
  let most = 0;
  node.run(3_000, () => (most = Math.max(most, node.state.slots.checking)));
  expect(most).toBe(9);
});

test("R21: quick retries beside slow untried tasks get at least a tenth of the starts", () => {
  const node = new BusyNode([{ concurrency: 20 }]);
  let count = 0;
  const untried = node.send(400, () => ({ ms: 500 + 37 * (count++ % 27) }));
  node.run(4_000);
  const from = node.now;
  const retries = node.send(1_000, () => ({ ms: 5 }), { attempts: 1, isDue: true });
  node.run(6_000);
  expect(startsIn(untried, from, node.now)).toBeGreaterThan(100);
  expect(startsIn(retries, from, node.now)).toBeGreaterThan(startsIn(untried, from, node.now) / 9);
});

test("rescheduled retries start before the other retries, in the order in which they became due", () => {
  const node = new BusyNode([{ concurrency: 1 }]);
  node.send(1, () => ({ ms: 1_000 }));
  node.run(100);
  const others = node.send(3, undefined, { attempts: 1, isDue: true });
  const rescheduled = node.send(3, undefined, { attempts: 1, isDue: true, isRescheduled: true });
  node.run(2_000);
  const byStart = [...others, ...rescheduled].sort((a, b) => a.starts[0]! - b.starts[0]!);
  expect(byStart.map(({ offset }) => offset)).toEqual([3, 4, 5, 0, 1, 2]);
});
