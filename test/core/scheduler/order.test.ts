/** R26 on one node, with the default options. */
import { expect, test } from "bun:test";
import { LIMITS } from "../../../src/core/protocol/settings.ts";
import { BusyNode, type Ending, endsOf, REFUSED, startsIn, type Task } from "./busy-node.ts";

const ordered = (topic = {}): BusyNode => new BusyNode([{ order: "key", ...topic }]);
const ONE_KEY = { keyOf: () => 7 };
const takes = (ms: number) => (): Ending => ({ ms });

/** The tasks that began before the one before them with their key had ended. */
function outOfOrder(tasks: readonly Task[]): number[] {
  return [...Map.groupBy(tasks, ({ key }) => key).values()].flatMap((some) =>
    some.flatMap(({ starts, offset }, i) => (i > 0 && starts[0]! < some[i - 1]!.endedAt ? [offset] : [])),
  );
}

test("R26: the tasks of a key run one after another, and keys run side by side", () => {
  const node = ordered();
  let count = 0;
  const tasks = node.send(2_000, () => ({ ms: 1 + ((count++ * 7) % 40) }), { keyOf: (i) => 1 + (i % 20) });
  let most = 0;
  node.run(4_000, () => (most = Math.max(most, node.state.slots.running)));
  expect(endsOf(tasks)).toEqual({ executed: 2_000 });
  expect(outOfOrder(tasks)).toEqual([]);
  expect(most).toBe(20);
  expect(node.state.partitions.get(0)!.keys!.keyCount).toBe(0);
});

test("R26: records without a key have no order, and their retries move", () => {
  const node = ordered();
  const slow = node.send(4, takes(1_000));
  const [failing] = node.send(1, () => REFUSED);
  node.run(900);
  expect(slow.map(({ isRunning }) => isRunning)).toEqual([true, true, true, true]);
  node.run(20_000);
  expect(failing!.moves).toBeGreaterThan(0);
});

test("R26: one key does not wait for a commit after each task, and few of its tasks are reserved", () => {
  const node = ordered();
  const tasks = node.send(5_000, takes(5), ONE_KEY);
  node.run(1_000);
  const [from, commits] = [node.now, node.commits];
  let most = 0;
  for (let i = 0; i < 50; i++) {
    node.run(100);
    most = Math.max(most, node.needlessDoubts());
  }
  expect(startsIn(tasks, from, node.now)).toBeGreaterThanOrEqual(990);
  expect(node.commits - commits).toBeLessThanOrEqual(55);
  expect(most).toBeLessThanOrEqual(41);
});

test("rule C3: urgent tasks and the successors of a key share what one slot can start in two commit intervals", () => {
  const node = ordered({ concurrency: 1, onUnknown: "execute" });
  node.send(50, takes(10), ONE_KEY);
  node.send(50, takes(10), { isUrgent: true });
  let most = 0;
  node.run(400, () => (most = Math.max(most, node.needlessDoubts())));
  expect(most).toBeLessThanOrEqual(21);
});

test.each([100, 1_667])("%d keys are nearly as fast as no order", (keys) => {
  const startsWith = (node: BusyNode): number => {
    let seed = 1;
    const keyOf = (i: number): number =>
      1 + (keys === 100 ? i % keys : (seed = (seed * 48_271) % 2_147_483_647) % keys);
    const tasks = node.send(6_000, takes(20), { keyOf });
    node.run(1_000);
    return startsIn(tasks, 0, node.now);
  };
  expect(startsWith(ordered())).toBeGreaterThan(0.9 * startsWith(new BusyNode()));
});

test.each<[string, Ending]>([
  ["a refused connection", REFUSED],
  ["a pause that the service names", { outcome: "failure", trouble: { retryAfterMs: 45_000 } }],
  ["an unclear end", { outcome: "threw", trouble: { retryAfterMs: null } }],
  ["a long back-off", { outcome: "failure" }],
])("after %s a task stays in place and keeps its key", (_, ending) => {
  const node = ordered({ hasCheck: true, retryDelaysMs: [70_000] });
  let failures = 2;
  const [first] = node.send(1, () => (failures-- > 0 ? ending : {}), ONE_KEY);
  const rest = node.send(3, takes(1), ONE_KEY);
  node.run(31_000);
  expect(node.why(rest[2]!)).toBe("the task at offset 0, which comes before it");
  expect(node.whyTopic(0)).toBe("the task at offset 0, which comes before it");
  node.run(190_000);
  expect([first!.moves, first!.end, endsOf(rest)]).toEqual([0, "executed", { executed: 3 }]);
  expect(outOfOrder([first!, ...rest])).toEqual([]);
  expect(node.notes).toEqual([]);
});

test("R26: the backlog of a key that stands still is not reserved, and holds up no other key", () => {
  const node = ordered();
  node.send(15_000, takes(600_000), ONE_KEY);
  node.run(200);
  const others = node.send(1_000, takes(5), { keyOf: (i) => 10 + (i % 10) });
  node.run(1_000);
  expect(endsOf(others)).toEqual({ executed: 1_000 });
  expect(node.needlessDoubts()).toBe(0);
});

/** Three keys stand still, and have nine tenths of the records. */
function amongBacklogs(node: BusyNode, keys: number, ms: number): Task[] {
  let seed = 1;
  const next = (below: number): number => (seed = (seed * 48_271) % 2_147_483_647) % below;
  node.send(3, takes(600_000), { keyOf: (i) => 1 + i });
  const keyOf = (): number => (next(10) > 0 ? 1 + next(3) : 10 + next(keys));
  return node.send(6_000, () => ({ ms: ms / 2 + next(ms) }), { keyOf }).filter(({ key }) => key >= 10);
}

test.each([30, 2_000])("rule C3: a crash puts few tasks in doubt that wait between those of %d other keys", (keys) => {
  const node = ordered();
  const healthy = amongBacklogs(node, keys, 50);
  let most = 0;
  for (let i = 0; i < 40; i++) {
    node.run(50);
    most = Math.max(most, node.needlessDoubts());
  }
  expect(most).toBeLessThan(600);
  expect([endsOf(healthy), outOfOrder(healthy)]).toEqual([{ executed: healthy.length }, []]);
});

test("rule C3: a commit has no room for scattered tasks: they show that as their reason, and cause no commits", () => {
  const node = new BusyNode([{ order: "key" }], { concurrency: 400, limits: { ...LIMITS, slowStartSlots: Infinity } });
  amongBacklogs(node, 2_000, 200_000);
  node.run(1_000);
  const { commits } = node;
  node.run(1_000);
  expect(node.state.slots.running).toBeGreaterThanOrEqual(64);
  expect(node.whyTopic(0)).toStartWith("room in a commit");
  expect(node.commits).toBe(commits);
});

test("R26: a rerun gets its key between two tasks of a backlog, and runs beside none", () => {
  const node = ordered();
  const backlog = node.send(100, takes(50), ONE_KEY);
  node.run(520);
  const reruns = node.send(2, takes(200), { ...ONE_KEY, isDue: true });
  node.run(150);
  expect(node.why(backlog.find(({ starts }) => starts.length === 0)!)).toEndWith("which has the same key");
  let most = 0;
  node.run(600, () => (most = Math.max(most, node.state.slots.running)));
  expect([endsOf(reruns), most]).toEqual([{ executed: 2 }, 1]);
  node.run(6_000);
  expect([endsOf(backlog), outOfOrder(backlog)]).toEqual([{ executed: 100 }, []]);
});

test("R26: with an open circuit breaker, only the first tasks of keys are probes, and all go on after the outage", () => {
  const node = ordered({ onUnknown: "park" });
  let isDown = true;
  const tasks = node.send(300, () => (isDown ? { outcome: "unknown" } : {}), { keyOf: (i) => 1 + (i % 30) });
  node.run(10_000);
  expect(node.state.slots.topics[0]!.health.breaker.isOpen).toBe(true);
  isDown = false;
  node.run(15_000);
  expect(endsOf(tasks)[""]).toBeUndefined();
  expect(outOfOrder(tasks)).toEqual([]);
});

test("R26: a pause stops a key in the middle of its reserved tasks", () => {
  const node = ordered();
  const tasks = node.send(400, takes(5), ONE_KEY);
  node.run(1_000);
  node.pause(0);
  const pausedAt = node.now;
  node.run(1_000);
  expect([startsIn(tasks, pausedAt + 1, node.now), node.needlessDoubts()]).toEqual([0, 0]);
  node.pause();
  node.run(2_000);
  expect([endsOf(tasks), outOfOrder(tasks)]).toEqual([{ executed: 400 }, []]);
});

test("R26: a key whose last claim brought only doubts does not pay a commit for each task", () => {
  const node = ordered();
  node.send(1_000, takes(5), ONE_KEY);
  node.run(1_000);
  node.state.partitions.get(0)!.claims.answered(1, 1);
  const { commits } = node;
  node.run(1_000);
  expect(node.commits - commits).toBeLessThanOrEqual(12);
});
