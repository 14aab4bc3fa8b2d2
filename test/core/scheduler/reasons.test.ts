/** R21: the scheduler knows why each task waits, and says so when it does not. */
import { expect, test } from "bun:test";
import { BusyNode, REFUSED } from "./busy-node.ts";

const LONG = () => ({ ms: 600_000 });

test.each([
  ["a free handler of its topic: 2 of 2 run (concurrency)", [{ concurrency: 2 }], LONG, 7_000],
  ["a free handler: 100 of 100 run", [{}], LONG, 7_000],
  ["a free handler: 99 of 100 run, and the rest is kept for other topics", [{}, {}], LONG, 7_000],
  ["a free handler: 4 run, and the topic gains slots gradually", [{}], LONG, 100],
  ["a turn: the topic is failing, so this node starts 100 attempts per second", [{}], () => REFUSED, 7_000],
  [
    "a turn: the topic is failing with unknown outcomes, so one task runs at a time",
    [{}],
    () => ({ outcome: "threw" }) as const,
    7_000,
  ],
])("a task in a backlog, and its topic, wait for %s", (reason, topics, handler, ms) => {
  const node = new BusyNode(topics);
  const tasks = node.send(3_000, handler);
  node.run(ms);
  expect([node.why(tasks[2_500]!), node.whyTopic(0)]).toEqual([reason, reason]);
  node.run(40_000);
  expect(node.notes.filter(({ type }) => type === "stalled")).toEqual([]);
});

test("a task waits for its time, for its service, or for the task that commits cannot pass", () => {
  const node = new BusyNode([{}], { uncommittedSpanMax: 10 });
  const [delayed] = node.send(1, undefined, { inMs: 20_000 });
  const [told] = node.send(1, () => ({ outcome: "failure", isUncounted: true, trouble: { retryAfterMs: 4_000 } }));
  const far = node.send(20).at(-1)!;
  const [urgent] = node.send(1, undefined, { isUrgent: true });
  node.run(1_000);
  expect([delayed!, told!, far, urgent!].map((task) => node.why(task))).toEqual([
    "its time (run-at)",
    "attempt 1 of 5, after a back-off: its service is down or busy",
    "the task at offset 0: commits cannot pass it (--uncommitted-span-max)",
    "the task at offset 0: commits cannot pass it; an urgent task passes such a backlog only if it is sent through a node",
  ]);
});

test("cancelled tasks beyond the read-ahead do not make their topic stalled", () => {
  const node = new BusyNode([{}], { uncommittedSpanMax: 10 });
  node.send(1, LONG);
  node.send(9);
  node.cancel(node.send(5));
  node.run(35_000);
  expect(node.notes).toEqual([]);
});

test("a task that moves to .later after an unknown outcome waits for its effect to settle, and not for the log", () => {
  const node = new BusyNode([{ hasCheck: true, effectSettleMs: 4_000 }]);
  const [task] = node.send(1, () => ({ outcome: "threw", trouble: { retryAfterMs: 20_000 } }));
  node.run(1_000);
  expect(node.why(task!)).toBe("late effects of its last attempt; then it moves to .later");
});

test("a topic is stalled after 30 s in which its claims bring nothing, until a task starts", () => {
  const node = new BusyNode();
  node.grants = false;
  node.send(1);
  node.run(29_000);
  expect(node.notes).toEqual([]);
  node.run(2_000);
  expect(node.notes).toEqual([{ type: "stalled", partitionId: 0, isOver: false }]);
  node.grants = true;
  node.send(1);
  node.run(500);
  expect(node.notes.at(-1)).toEqual({ type: "stalled", partitionId: 0, isOver: true });
});

test("a topic is stalled too if the task that gets no grant comes back from .later", () => {
  const node = new BusyNode();
  node.send(1, () => REFUSED);
  node.run(100);
  node.grants = false;
  node.run(35_000);
  expect(node.notes).toMatchObject([{ type: "stalled", isOver: false }]);
});

test.each([
  [{ hasCheck: true }, true, "its check, after a back-off: its last attempt may have had an effect"],
  [{ onUnknown: "execute" }, true, "attempt 1 of 5, after a back-off: its service is down or busy"],
  [{ hasCheck: true }, false, "attempt 2 of 5, next on 1970-01-01 00:00:05.003 UTC"],
] as const)("after an unclear end with %j (uncounted: %p), a task waits for %s", (topic, isUncounted, reason) => {
  const node = new BusyNode([{ ...topic, effectSettleMs: 0 }]);
  const [task] = node.send(1, () => ({ outcome: "threw", isUncounted, trouble: { retryAfterMs: 4_000 } }));
  node.run(2_000);
  expect(node.why(task!)).toBe(reason);
});

test("a task that waits for a check while some are free says that other topics have a share", () => {
  const node = new BusyNode([{ hasCheck: true }, { hasCheck: true }], { checkConcurrency: 4 });
  node.checkMs = 20_000;
  const tasks = node.send(4, () => ({ outcome: "threw" }));
  node.run(5_000);
  expect(tasks.map((task) => node.why(task))).toContain(
    "a free check: 3 of 4 run, and the rest is kept for other topics",
  );
});
