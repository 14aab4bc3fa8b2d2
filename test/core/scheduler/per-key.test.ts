/** R28: limits per key, on one busy node. */
import { expect, test } from "bun:test";
import { limitText } from "../../../src/admin/text/words.ts";
import type { Limit, TopicSettings } from "../../../src/core/protocol/settings.ts";
import { describeWait, topicWaits } from "../../../src/node/inspect/task-waits.ts";
import { WaitFinder } from "../../../src/node/inspect/why-waits.ts";
import { BusyNode, endsOf, type Ending, startsIn, type Task } from "./busy-node.ts";

const [BIG, SMALL] = [{ keyOf: () => 1 }, { keyOf: () => 2 }];

function nodeWith(perKey: Limit, more: Partial<TopicSettings> = {}, uncommittedSpanMax = 2_000): BusyNode {
  return new BusyNode([{ limits: { perKey }, ...more }], { uncommittedSpanMax });
}

/** Returns how many of the tasks ran at once, at most. */
function mostAtOnce(node: BusyNode, tasks: readonly Task[], ms: number): number {
  let most = 0;
  node.run(ms, () => (most = Math.max(most, tasks.filter(({ isRunning }) => isRunning).length)));
  return most;
}

function mostWithin(tasks: readonly Task[], ms: number): number {
  const starts = tasks.flatMap((task) => task.starts).sort((a, b) => a - b);
  let from = 0;
  return Math.max(
    ...starts.map((at, last) => {
      while (at - starts[from]! >= ms) from++;
      return last - from + 1;
    }),
  );
}

const lastEnd = (tasks: readonly Task[]): number => Math.max(...tasks.map(({ endedAt }) => endedAt));
const movesEach = (tasks: readonly Task[]): number => tasks.reduce((sum, { moves }) => sum + moves, 0) / tasks.length;

test("each key runs as many tasks at once as its limit allows, and records without a key have none", () => {
  const node = nodeWith({ concurrency: 2 });
  const handler = (): Ending => ({ ms: 100 });
  const [big, small, keyless] = [node.send(20, handler, BIG), node.send(20, handler, SMALL), node.send(40, handler)];
  const began = node.now;
  expect(mostAtOnce(node, big, 2_000)).toBe(2);
  expect(Math.max(lastEnd(big), lastEnd(small)) - began).toBeLessThan(1_400);
  expect(lastEnd(keyless) - began).toBeLessThan(900);
  expect([movesEach(big), node.notes]).toEqual([0, []]);
});

test("a quick key does not pay a commit for each task", () => {
  const node = nodeWith({ concurrency: 2 });
  const tasks = node.send(800, () => ({ ms: 5 }), BIG);
  node.run(2_300);
  expect(endsOf(tasks)).toEqual({ executed: 800 });
  expect(node.commits).toBeLessThan(60);
});

test.each([
  { ms: 120, commitMs: 80 },
  { ms: 150, commitMs: 30 },
])("handlers of $ms ms do not wait for commits that take $commitMs ms", ({ ms, commitMs }) => {
  const node = nodeWith({ concurrency: 2 });
  node.commitMs = commitMs;
  const tasks = node.send(200, () => ({ ms }), BIG);
  node.run(2_000);
  const began = node.now;
  node.run(50 * ms);
  expect(startsIn(tasks, began, node.now)).toBeGreaterThanOrEqual(96);
});

test("rule C3: when the handlers of a key stand still, the commits soon reserve no task behind them", () => {
  const node = nodeWith({ concurrency: 2 });
  const stopsAt = node.now + 1_000;
  node.send(40, () => ({ ms: node.now < stopsAt ? 120 : 600_000 }), BIG);
  node.run(1_500);
  expect(node.needlessDoubts()).toBe(0);
});

test("rule C3: a crash puts few tasks in doubt that wait for their keys between those of other keys", () => {
  const node = nodeWith({ concurrency: 1 }, {}, 20_000);
  let seed = 1;
  const next = (below: number): number => (seed = (seed * 48_271) % 2_147_483_647) % below;
  node.send(3, () => ({ ms: 600_000 }), { keyOf: (i) => 1 + i });
  const keyOf = (): number => (next(10) > 0 ? 1 + next(3) : 10 + next(2_000));
  const healthy = node.send(6_000, () => ({ ms: 25 + next(50) }), { keyOf }).filter(({ key }) => key >= 10);
  let most = 0;
  for (let i = 0; i < 18; i++) {
    node.run(50);
    most = Math.max(most, node.needlessDoubts());
  }
  expect(most).toBeLessThan(600);
  node.run(1_100);
  expect(endsOf(healthy)).toEqual({ executed: healthy.length });
});

test("a hundred keys fill their topic: another key waits for a part of their backlog, and the topic stays busy [long]", () => {
  const node = new BusyNode([{ concurrency: 10, limits: { perKey: { concurrency: 2 } } }]);
  const backlog = node.send(3_000, () => ({ ms: 200 }), { keyOf: (i) => 1 + Math.floor(i / 30) });
  node.run(5_000);
  const other = node.send(1, () => ({}), { keyOf: () => 1_000 });
  node.run(20_000);
  expect(endsOf(other)).toEqual({ executed: 1 });
  node.run(39_000);
  expect(endsOf(backlog)).toEqual({ executed: 3_000 });
});

const inOrderOfStarts = (tasks: readonly Task[]): boolean =>
  tasks.every((task, i) => i === 0 || task.starts[0]! >= tasks[i - 1]!.starts[0]!);

test("one slow task of a key delays the others by its own time, and none moves", () => {
  const node = nodeWith({ concurrency: 1 });
  const tasks = [...node.send(1, () => ({ ms: 2_000 }), BIG), ...node.send(99, () => ({ ms: 5 }), BIG)];
  node.run(2_700);
  expect([endsOf(tasks), inOrderOfStarts(tasks), movesEach(tasks)]).toEqual([{ executed: 100 }, true, 0]);
});

test("a partition's share of the memory is full: waiting tasks move, but none in doubt", () => {
  const node = nodeWith({ concurrency: 1 }, { hasCheck: true });
  const plain = node.send(20, () => ({ ms: 600_000 }), BIG);
  const suspects = node.send(5, () => ({}), { ...BIG, isSuspect: true });
  node.run(5_000);
  expect(movesEach(plain)).toBe(0);
  node.member.step({ type: "memory-share", partitionId: 0, isFull: true });
  node.run(1_000);
  expect([plain.at(-1)!.moves, movesEach(suspects)]).toEqual([1, 0]);
});

test("a backlog that has moved is cancelled: new tasks of its key start at once", () => {
  const node = nodeWith({ perSecond: 1 }, {}, 100);
  node.send(1_000, () => ({}), BIG);
  node.member.step({ type: "memory-share", partitionId: 0, isFull: true });
  node.run(8_000);
  node.backlog.clear();
  const tasks = node.send(10, () => ({}), BIG);
  node.run(16_000);
  expect(endsOf(tasks)).toEqual({ executed: 10 });
});

test("more keys wait for their rates than the read-ahead holds: each task moves at most once", () => {
  const node = nodeWith({ perSecond: 1 / 30 }, {}, 100);
  const tasks = node.send(600, () => ({}), { keyOf: (i) => 1 + (i >> 1) });
  node.run(50_000);
  expect(endsOf(tasks)).toEqual({ executed: 600 });
  expect(movesEach(tasks)).toBeWithin(0.2, 0.6);
});

test.each([{ concurrency: 1 }, { perSecond: 1 }, { perSecond: 200, concurrency: 3 }])(
  "a backlog of five times the read-ahead delays another key by seconds, and uses no attempts: %j",
  (perKey) => {
    const node = nodeWith(perKey, { attemptsMax: 1 });
    const big = node.send(10_000, () => ({ ms: 50 }), BIG);
    const small = node.send(1, () => ({}), SMALL);
    node.run(5_000);
    expect(endsOf(small)).toEqual({ executed: 1 });
    expect(Object.keys(endsOf(big)).sort()).toEqual(["", "executed"]);
    expect(node.notes).toEqual([]);
  },
);

test.each([0.2, 3, 50])("a backlog that has moved runs at the rate of %d per second, and no faster", (perSecond) => {
  const node = nodeWith({ perSecond }, {}, 8 * Math.ceil(perSecond));
  const [tasks, began] = [node.send(Math.max(100, 20 * perSecond), () => ({}), BIG), node.now];
  const ms = (1_000 * tasks.length) / perSecond;
  node.run(1.05 * ms + 2_000);
  expect(endsOf(tasks)).toEqual({ executed: tasks.length });
  expect(lastEnd(tasks) - began).toBeGreaterThan(0.95 * ms);
  for (const seconds of [1, 10])
    expect(mostWithin(tasks, 1_000 * seconds)).toBeLessThanOrEqual((seconds + 0.1) * perSecond + 1);
  expect(movesEach(tasks)).toBeWithin(0.5, 2);
});

test("tasks that have waited for slots do not start in a burst", () => {
  const node = new BusyNode([{ limits: { perKey: { perSecond: 10 } } }], { concurrency: 4 });
  node.send(4, () => ({ ms: 2_000 }));
  const tasks = node.send(25, () => ({}), BIG);
  node.run(6_000);
  expect([endsOf(tasks), mostWithin(tasks, 100)]).toEqual([{ executed: 25 }, 2]);
});

test.each([
  { name: "quicker", before: 2_000, after: 10, withinMs: 11_000 },
  { name: "slower", before: 20, after: 200, withinMs: 82_000 },
])("handlers become $name after the backlog has moved: it ends in time, with few moves", (each) => {
  const node = nodeWith({ concurrency: 2 }, {}, 600);
  const changesAt = node.now + 2_500;
  const tasks = node.send(1_000, () => ({ ms: node.now < changesAt ? each.before : each.after }), BIG);
  node.run(each.withinMs);
  expect(endsOf(tasks)).toEqual({ executed: 1_000 });
  expect(movesEach(tasks)).toBeWithin(0.3, 1);
  expect(inOrderOfStarts(tasks)).toBe(true);
});

test.each([
  { concurrency: 1, pullMs: 3_000 },
  { concurrency: 8, pullMs: 50 },
])("$concurrency at a time, and a pull takes $pullMs ms: new tasks wait for the backlog", ({ concurrency, pullMs }) => {
  const node = nodeWith({ concurrency }, {}, 100);
  node.pullMs = pullMs;
  const freeAt = node.now + 12_000;
  const tasks = node.send(110, () => ({ ms: Math.max(5, freeAt - node.now) }), BIG);
  node.run(10_000);
  tasks.push(...node.send(2, () => ({}), BIG));
  node.run(5_000 + 15 * pullMs);
  expect(movesEach(tasks)).toBeGreaterThan(0.5);
  expect([endsOf(tasks), inOrderOfStarts(tasks)]).toEqual([{ executed: 112 }, true]);
});

test("after prompt pulls, new tasks wait only briefly for the cancelled rest of a backlog", () => {
  const node = nodeWith({ perSecond: 10 }, {}, 100);
  const old = node.send(200, () => ({}), BIG);
  node.run(8_000);
  expect(node.backlog.size).toBeGreaterThan(0);
  node.backlog.clear();
  const late = node.send(1, () => ({}), BIG)[0]!;
  node.run(30_000);
  const starts = [...old, late].flatMap((task) => task.starts).sort((a, b) => a - b);
  expect(late.starts).toHaveLength(1);
  expect(Math.max(...starts.slice(1).map((at, i) => at - starts[i]!))).toBeLessThan(2_500);
});

test("new tasks of a key do not overtake its backlog for ever", () => {
  const node = nodeWith({ perSecond: 10 }, {}, 100);
  const old = node.send(200, () => ({}), BIG);
  for (let second = 0; second < 23; second++) {
    node.run(1_000);
    node.send(20, () => ({}), BIG);
  }
  expect(endsOf(old)).toEqual({ executed: 200 });
});

test("due tasks count together with new ones, and neither starve", () => {
  const node = nodeWith({ concurrency: 1 });
  const handler = (): Ending => ({ ms: 20 });
  const [fresh, due] = [node.send(50, handler, BIG), node.send(50, handler, { ...BIG, isDue: true })];
  const began = node.now;
  expect(mostAtOnce(node, [...fresh, ...due], 1_000)).toBe(1);
  for (const tasks of [fresh, due]) expect(startsIn(tasks, began, node.now)).toBeGreaterThan(15);
});

test("a task that waits for its retry or its time leaves its key to the others, and each attempt counts", () => {
  const node = nodeWith({ concurrency: 1, perSecond: 10 }, { retryDelaysMs: [2_000], attemptsMax: 2 });
  const failing = node.send(3, () => ({ outcome: "failure" }), BIG);
  const delayed = node.send(1, () => ({}), { ...BIG, inMs: 5_000 });
  const healthy = node.send(5, () => ({}), BIG);
  node.run(950);
  expect(endsOf(healthy)).toEqual({ executed: 5 });
  const more = node.send(25, () => ({}), BIG);
  node.run(5_000);
  expect([endsOf(failing), endsOf(delayed)]).toEqual([{ attempts: 3 }, { executed: 1 }]);
  expect(mostWithin([...failing, ...healthy, ...more], 1_000)).toBeLessThanOrEqual(12);
});

test("checks and the handlers after them keep to the limit", () => {
  const node = nodeWith({ concurrency: 1 }, { hasCheck: true });
  const handler = (): Ending => ({ ms: 20 });
  const tasks = [...node.send(10, handler, { ...BIG, isSuspect: true }), ...node.send(10, handler, BIG)];
  let most = 0;
  node.run(3_000, () => (most = Math.max(most, node.state.slots.of(0).used)));
  expect([most, endsOf(tasks)]).toEqual([1, { executed: 20 }]);
});

test("nothing moves in a pause, and the resume brings no burst", () => {
  const node = nodeWith({ perSecond: 10 });
  node.pause(0);
  const tasks = node.send(100, () => ({}), BIG);
  node.run(5_000);
  expect(movesEach(tasks)).toBe(0);
  node.pause();
  node.run(12_000);
  expect([endsOf(tasks), mostWithin(tasks, 100)]).toEqual([{ executed: 100 }, 2]);
});

test("with an order, the rate holds and nothing moves", () => {
  const node = nodeWith({ perSecond: 10 }, { order: "key" });
  const tasks = node.send(100, () => ({}), BIG);
  node.run(150);
  expect(tasks.map((task) => node.why(task))).toContain("the limit of 10 per second for its key");
  node.run(10_500);
  expect([endsOf(tasks), movesEach(tasks)]).toEqual([{ executed: 100 }, 0]);
  expect(mostWithin(tasks, 1_000)).toBeLessThanOrEqual(12);
  expect(tasks.toSorted((a, b) => a.endedAt - b.endedAt)).toEqual(tasks);
});

test("an ordered task that waits for its key's rate says when it starts, and the task behind it does not", () => {
  const node = nodeWith({ perSecond: 0.1 }, { order: "key" });
  const [, next, last] = node.send(3, () => ({}), BIG);
  node.run(4_000);
  const { state, now } = node;
  const wait = ({ offset }: Task) => describeWait(new WaitFinder(state, now), state.partitions.get(0)!, offset);
  const { waitsFor, withinMs } = wait(next!);
  expect([waitsFor, wait(last!).withinMs]).toEqual(["the limit of 0.1 per second for its key", null]);
  expect(withinMs).toBeWithin(5_800, 6_100);
  node.run(7_000);
  expect(next!.starts[0]! - now).toBeWithin(withinMs!, withinMs! + 50);
});

test("a task and its topic say for which limit they wait, and that is no stall", () => {
  const node = new BusyNode([{ limits: { perKey: { concurrency: 2 } } }, { limits: { perKey: { perSecond: 0.5 } } }]);
  const slow = node.send(3, () => ({ ms: 40_000 }), BIG);
  const paced = node.send(2, () => ({}), { ...BIG, topic: 1 });
  node.run(500);
  expect([node.why(slow[2]!), node.whyTopic(0)]).toEqual(Array(2).fill("the limit of 2 at a time for its key"));
  expect([node.why(paced[1]!), node.whyTopic(1)]).toEqual(Array(2).fill("the limit of 0.5 per second for its key"));
  node.run(35_000);
  expect(node.notes).toEqual([]);
});

test("keys that have no work are forgotten", () => {
  const node = nodeWith({ perSecond: 1, concurrency: 1 });
  const tasks = [...node.send(1_000, () => ({}), { keyOf: (i) => 2 + i }), ...node.send(8, () => ({}), BIG)];
  node.run(25_000);
  expect([endsOf(tasks), node.state.scheduler.keyGates(0).size]).toEqual([{ executed: 1_008 }, 0]);
});

test("tasks that lack their grants are in no lane, and their topic still says that they wait", () => {
  const node = nodeWith({ concurrency: 2 });
  node.grants = false;
  node.send(5, () => ({}), BIG);
  node.run(100);
  expect(topicWaits(node.state, node.now)).toMatchObject([{ waiting: 5, waitsFor: expect.stringMatching(/^a turn/) }]);
});

test("each key starts its burst at once, and then keeps to its rate", () => {
  const node = nodeWith({ perSecond: 0.25, burst: 5 });
  const tasks = node.send(16, () => ({}), { keyOf: (i) => 1 + (i % 2) });
  node.run(500);
  expect(endsOf(tasks)["executed"]).toBe(10);
  node.run(5_000);
  expect(endsOf(tasks)["executed"]).toBe(12);
});

test.each([
  [1 / 60, "0.0167"],
  [100 / 60, "1.667"],
  [12_345, "12345"],
])("a rate of %d is shown as %s", (rate, shown) => {
  expect(limitText({ perSecond: rate })).toBe(`${shown} per second`);
});

/** Slow retries without a key use all slots that retries may have. Then retries of the key `BIG` come due. */
function withBlockedRetries(perKey: Limit, concurrency: number, slow: { count: number; ms: number }) {
  const node = new BusyNode([{ limits: { perKey } }], { concurrency });
  node.send(slow.count, () => ({ ms: slow.ms }), { isDue: true, attempts: 1 });
  node.run(3_000);
  const retries = node.send(8, () => ({ ms: 100 }), { ...BIG, isDue: true, attempts: 1 });
  node.run(1_000);
  return { node, retries };
}

test.each<[Limit, number, number]>([
  [{ perSecond: 4 }, 2, 1],
  [{ concurrency: 1 }, 2, 1],
  [{ concurrency: 5 }, 100, 90],
])("R21: with %j and %d slots, untried tasks pass their key's retries that have no slot", (perKey, slots, count) => {
  const { node, retries } = withBlockedRetries(perKey, slots, { count, ms: 18_000 });
  const untried = node.send(16, () => ({ ms: 100 }), BIG);
  expect(mostAtOnce(node, untried, 5_000)).toBe(perKey.concurrency ?? 1);
  expect([endsOf(untried), startsIn(retries, 0, node.now)]).toEqual([{ executed: 16 }, 0]);
  node.run(15_000);
  expect(endsOf(retries)).toEqual({ executed: 8 });
  expect(mostWithin([...untried, ...retries], 1_000)).toBeLessThanOrEqual((perKey.perSecond ?? Infinity) + 1);
});

test("untried tasks pass their key's retries for only a minute, although other retries keep coming", () => {
  const { node, retries } = withBlockedRetries({ perSecond: 4 }, 2, { count: 4, ms: 3_000 });
  const untried = node.send(600, () => ({ ms: 10 }), BIG);
  for (let ms = 0; ms < 81_000; ms += 3_000) {
    node.send(1, () => ({ ms: 3_000 }), { isDue: true, attempts: 1 });
    node.run(3_000);
  }
  expect(startsIn(untried, 0, node.now)).toBeWithin(200, 600);
  expect(retries[0]!.end).toBe("executed");
});
