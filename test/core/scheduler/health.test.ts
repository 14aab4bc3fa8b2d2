/** R23d: how a topic slows down when the handlers' service is down. */
import { expect, test } from "bun:test";
import { AttemptResult } from "../../../src/core/protocol/events.ts";
import { granted } from "../one-member.ts";
import { BusyNode, type Ending, endsOf, REFUSED, startsIn } from "./busy-node.ts";

const PLAIN: Ending = { outcome: "failure" };
const UNCOUNTED: Ending = { ...REFUSED, isUncounted: true };

test("19 tasks that fail are no outage, and the 20th makes their topic failing", () => {
  const few = new BusyNode();
  const dead = few.send(19, () => PLAIN);
  few.run(10_000);
  expect([endsOf(dead), few.notes]).toEqual([{ attempts: 19 }, []]);

  const node = new BusyNode();
  node.send(20, () => PLAIN);
  node.run(100);
  expect(node.notes).toMatchObject([{ type: "topic-fails", isOver: false }]);
});

test("a failing topic starts one attempt per slot and second, and full speed returns with one success", () => {
  const node = new BusyNode([{ concurrency: 20 }]);
  const backAt = node.now + 10_000;
  const tasks = node.send(3_000, () => (node.now < backAt ? REFUSED : {}));
  node.run(11_000);
  expect(startsIn(tasks, backAt - 5_000, backAt)).toBeWithin(90, 103);
  expect(startsIn(tasks, backAt, node.now)).toBeGreaterThan(2_500);
  expect(node.notes).toMatchObject([{ isOver: false }, { isOver: true }]);
});

test("while untried tasks wait in a failing topic, about one start in ten is a retry", () => {
  const node = new BusyNode();
  const tasks = node.send(3_000, () => REFUSED);
  node.run(10_000);
  const retries = tasks.flatMap(({ starts }) => starts.slice(1)).length;
  expect(retries / startsIn(tasks, 0, node.now)).toBeWithin(0.05, 0.15);
});

test("a task moves to .later at its third uncounted retry, and at each one after that", () => {
  const node = new BusyNode();
  const [task] = node.send(1, () => UNCOUNTED);
  node.run(500);
  expect([task!.starts.length, task!.moves]).toEqual([2, 0]);
  node.run(3_000);
  expect([task!.starts.length, task!.moves]).toEqual([5, 3]);
});

test("60 mails leave at the pace of a provider that takes 10 in 5 s and says when to come back", () => {
  const node = new BusyNode([{ attemptsMax: 6, retryDelaysMs: [100] }]);
  const taken = new Map<number, number>();
  const tasks = node.send(60, () => {
    const period = Math.floor(node.now / 5_000);
    taken.set(period, (taken.get(period) ?? 0) + 1);
    const retryAfterMs = 5_000 - (node.now % 5_000);
    return taken.get(period)! <= 10 ? {} : { outcome: "failure", trouble: { retryAfterMs } };
  });
  node.run(27_000);
  expect(endsOf(tasks)).toEqual({ executed: 60 });
  expect(startsIn(tasks, 0, node.now)).toBe(60 + 50 + 40 + 30 + 20 + 10);
});

test("a pause of more than 5 s that a service names is kept in .later, where a rebalance cannot lose it", () => {
  const node = new BusyNode();
  const told = (retryAfterMs: number) => node.send(1, () => ({ outcome: "failure", trouble: { retryAfterMs } }))[0]!;
  const tasks = [told(5_000), told(20_000)];
  node.run(1_000);
  expect(tasks.map(({ moves }) => moves)).toEqual([0, 1]);
});

test.each(["before", "during"])(
  "a rebalance that leaves the partition here keeps a pause that is named %s it",
  (when) => {
    const member = granted(1);
    const ends = {
      offsets: Float64Array.of(0),
      outcomes: Uint8Array.of(AttemptResult.failure),
      runMs: Uint32Array.of(0),
    };
    const errorHints = new Map([[0, { retryAfterMs: 2_000 }]]);
    if (when === "during") member.barrier();
    member.step({ type: "results", partitionId: 0, ...ends, handlerMs: 0, errorHints });
    if (when === "before") member.barrier();
    member.own().deliver(0, 1).answerAll();
    member.tick(1_900);
    member.claim();
    expect(member.started).toEqual([0]);
    member.tick(100);
    member.claim();
    expect(member.started).toEqual([0, 0]);
  },
);

test.each([
  ["uncounted", 0],
  ["batched", 1],
] as const)("a failure that is %s during a rebalance uses %d attempts", (hint, attempts) => {
  const member = granted(1);
  const ends = {
    offsets: Float64Array.of(0),
    outcomes: Uint8Array.of(AttemptResult.failure),
    runMs: Uint32Array.of(0),
  };
  member.barrier();
  member.step({ type: "results", partitionId: 0, ...ends, handlerMs: 0, retryHints: new Map([[0, hint]]) });
  member.own().deliver(0, 1);
  expect(member.partition.attemptsOf(0)).toBe(attempts);
});

test("a rebalance keeps the pause of a task whose effect must settle before it moves to `.later`", () => {
  const member = granted(1, { topic: { effectSettleMs: 2_000 } });
  const ends = { offsets: Float64Array.of(0), outcomes: Uint8Array.of(AttemptResult.threw), runMs: Uint32Array.of(0) };
  const errorHints = new Map([[0, { retryAfterMs: 60_000 }]]);
  member.step({ type: "results", partitionId: 0, ...ends, handlerMs: 0, errorHints });
  const failedAt = member.now;
  member.barrier();
  member.own().deliver(0, 1);
  expect(member.partition.waits.startsAt.get(0)).toBe(failedAt + 60_000);
});

test("checks of a failing topic are paced, and tasks whose check is silent too move to other nodes", () => {
  const node = new BusyNode([{ hasCheck: true }]);
  node.check = () => "none";
  const tasks = node.send(1_000, () => ({ ...UNCOUNTED, outcome: "threw" }));
  node.run(30_000);
  expect(tasks.reduce((sum, { checks }) => sum + checks, 0)).toBeLessThan(30 * 10 + 20);
  expect(tasks.filter(({ moves }) => moves === 0)).toEqual([]);
});

test("if each failure parks its task, one task runs at a time with pauses of up to 10 s, newest and oldest in turn", () => {
  const node = new BusyNode();
  const tasks = node.send(1_000, () => ({ ms: 10, outcome: "threw" }));
  node.run(200);
  const openedAt = node.now;
  node.run(60_000);
  const probes = tasks.filter(({ starts }) => starts[0]! > openedAt).toSorted((a, b) => a.starts[0]! - b.starts[0]!);
  expect(probes.map(({ offset }) => offset > 500)).toEqual(Array.from({ length: 10 }, (_, i) => i % 2 === 0));
  expect(probes[9]!.starts[0]! - probes[8]!.starts[0]!).toBeWithin(10_000, 10_100);
  expect(endsOf(tasks)["unknown"]).toBeLessThan(70);
});

test("the newest task gets its turn at an open breaker also if the partition's last claim had only duplicates", () => {
  const node = new BusyNode();
  const tasks = node.send(500, () => ({ ms: 10, outcome: "threw" }));
  node.run(5_000);
  const healthy = node.send(100, () => ({}));
  node.run(100);
  node.member.partition.claims.answered(1, 1);
  node.run(60_000);
  expect(endsOf(healthy)["executed"]).toBeGreaterThan(0);
  expect(endsOf(tasks)["unknown"]).toBeGreaterThan(20);
});

test("tasks that fail for good do not slow the topic", () => {
  const node = new BusyNode([{ concurrency: 20 }]);
  const backAt = node.now + 5_000;
  const tasks = node.send(1_000, () => (node.now < backAt ? { outcome: "failedForGood" } : {}));
  node.run(6_000);
  expect([endsOf(tasks)["failed-for-good"], node.notes]).toEqual([1_000, []]);
});
