/** R23e: the circuit breaker of a key holds back only that key. */
import { expect, test } from "bun:test";
import type { TopicSettings } from "../../../src/core/protocol/settings.ts";
import { BusyNode, endsOf, type Ending, REFUSED, startsIn } from "./busy-node.ts";

const [BAD, GOOD] = [{ keyOf: () => 1 }, { keyOf: () => 2 }];
const UNCLEAR: Ending = { outcome: "threw", ms: 20 };
const PER_KEY = { limits: { perKey: { concurrency: 4 } } };
const TOPICS: Partial<TopicSettings>[] = [{}, PER_KEY, { order: "key" }];
const healthy = (): Ending => ({});

function nodeWith(topic: Partial<TopicSettings>, uncommittedSpanMax = 2_000): BusyNode {
  return new BusyNode([{ onUnknown: "park", concurrency: 10, ...topic }], { uncommittedSpanMax });
}

test.each(TOPICS)("one key's tasks are parked: it probes until it recovers, and other keys go on: %j", (topic) => {
  const node = nodeWith(topic);
  let ending = UNCLEAR;
  const before = node.send(200, () => ending, BAD);
  const good = node.send(10, healthy, GOOD);
  const bad = [...before, ...node.send(400, () => ending, BAD)];
  node.run(2_000);
  expect(endsOf(good)).toEqual({ executed: 10 });
  node.run(38_000);
  const late = node.send(30, healthy, GOOD);
  node.run(500);
  expect(endsOf(late)).toEqual({ executed: 30 });
  expect(endsOf(bad)["unknown"]).toBeWithin(25, 42);
  for (const why of [node.why(bad[100]!), node.whyTopic(0)]) expect(why).toContain("the tasks of its key fail");
  ending = {};
  node.run(18_000);
  expect([endsOf(bad)[""], node.state.scheduler.keyGates(0).size]).toEqual([undefined, 0]);
  expect(node.notes.filter(({ type }) => type === "stalled")).toEqual([]);
});

test("the service of the only key is down: its tasks leave slots free, and run once it is back", () => {
  const node = nodeWith({ attemptsMax: 30 });
  let ending: Ending = { ...REFUSED, ms: 2_000 };
  const bad = node.send(60, () => ending, BAD);
  node.run(30_000);
  expect(node.state.slots.running).toBeLessThanOrEqual(5);
  ending = {};
  node.run(5_000);
  expect(endsOf(bad)).toEqual({ executed: 60 });
});

test.each([0, 25])("tasks of %d keys are parked: the breaker opens, and its probes reach the middle", (keys) => {
  const node = nodeWith({});
  const keyOf = (i: number): number => (keys === 0 ? 0 : 10 + (i % keys));
  const bad = node.send(300, () => UNCLEAR, { keyOf });
  const good = node.send(60, healthy);
  node.send(300, () => UNCLEAR, { keyOf });
  node.run(1_000);
  const firstSuccessAt = Math.min(node.now, ...good.map(({ endedAt }) => endedAt));
  expect(startsIn(bad, 0, firstSuccessAt)).toBeLessThan(40);
  node.run(4_000);
  expect(endsOf(good)["executed"]).toBeGreaterThan(0);
});

test.each(TOPICS)("a failing key never stops a full partition: %j", (topic) => {
  const node = nodeWith(topic, 200);
  node.send(40, () => UNCLEAR, BAD);
  node.run(500);
  const good = node.send(500, healthy, GOOD);
  node.run(15_000);
  expect(endsOf(good)).toEqual({ executed: 500 });
});

test("a failing key probes and recovers although its partitions always lack memory", () => {
  const node = nodeWith(PER_KEY);
  let ending = UNCLEAR;
  const bad = node.send(60, () => ending, BAD);
  node.run(500);
  for (const { fetching } of node.state.partitions.values()) fetching.setLacksMemory(true);
  ending = {};
  node.run(30_000);
  expect(endsOf(bad)[""]).toBeUndefined();
});

test.each([2_000, 50])("with limits per key and a read-ahead of %d, Retry-After holds for the whole key", (span) => {
  const node = nodeWith(PER_KEY, span);
  let ending: Ending = { outcome: "failure", trouble: { retryAfterMs: 20_000 } };
  const bad = node.send(100, () => ending, BAD);
  const good = node.send(10, healthy, GOOD);
  node.run(19_900);
  expect([startsIn(bad, 0, node.now), endsOf(good)]).toEqual([4, { executed: 10 }]);
  ending = {};
  node.run(4_000);
  expect(endsOf(bad)).toEqual({ executed: 100 });
});

test.each([2, 10])("with %d slots, the new tasks of a failing key pass its retries, and leave them a part", (slots) => {
  const node = nodeWith({ concurrency: slots, attemptsMax: 100, retryDelaysMs: [50] });
  const old = node.send(20 * slots, () => REFUSED, BAD);
  node.run(22_000);
  const from = node.now;
  const fresh = node.send(10 * slots, () => REFUSED, BAD);
  node.run(5_000);
  expect(startsIn(fresh, from, node.now)).toBeGreaterThanOrEqual(4 * (slots - 1));
  expect(startsIn(old, from, node.now)).toBeWithin(4, 8);
});

test.each([
  ["are cancelled", {}, 0],
  ["are cancelled, with a limit per key", PER_KEY, 0],
  ["have no attempt left", PER_KEY, 5],
])("a key's breaker does not slow the end of tasks in doubt that %s", (_, topic, attempts) => {
  const node = nodeWith({ ...topic, onUnknown: "execute" });
  node.send(20, () => ({ outcome: "failure" }), BAD);
  node.send(10, healthy, GOOD);
  node.run(30_000);
  const doubts = node.send(100, () => UNCLEAR, { ...BAD, isSuspect: true, attempts });
  node.run(200);
  if (attempts === 0) node.cancel(doubts);
  node.run(3_000);
  expect(endsOf(doubts.filter(({ starts }) => starts.length === 0))).toContainAllKeys([
    attempts === 0 ? "unknown" : "attempts",
  ]);
});

test("a task that an operator has rescheduled is the next probe of its key", () => {
  const node = nodeWith({});
  const bad = node.send(200, () => UNCLEAR, BAD);
  node.run(20_000);
  const [chosen] = node.send(1, healthy, { ...BAD, isDue: true, isRescheduled: true });
  const others = node.send(20, () => UNCLEAR, { ...BAD, isDue: true });
  const sentAt = node.now;
  node.run(10_500);
  expect([chosen!.end, startsIn([...bad, ...others], sentAt, chosen!.endedAt)]).toEqual(["executed", 0]);
});

test("during the Retry-After of a key, only rescheduled retries start, one at a time, and a failure keeps the pause", () => {
  const node = nodeWith(PER_KEY);
  const limited = (): Ending => ({ ms: 200, outcome: "failure", trouble: { retryAfterMs: 3_600_000 } });
  node.send(1, limited, BAD);
  node.run(1_000);
  const untried = node.send(3, healthy, { ...BAD, isDue: true, isRescheduled: true });
  const retries = node.send(3, limited, { ...BAD, isDue: true, isRescheduled: true, attempts: 1 });
  let most = 0;
  node.run(3_000, () => (most = Math.max(most, node.state.slots.running)));
  expect([most, startsIn(retries, 0, node.now), startsIn(untried, 0, node.now)]).toEqual([1, 3, 0]);
});

test("the success of a task that was running does not end the Retry-After of its key", () => {
  const node = nodeWith(PER_KEY);
  node.send(1, () => ({ ms: 500 }), BAD);
  node.send(1, () => ({ outcome: "failure", trouble: { retryAfterMs: 20_000 } }), BAD);
  node.run(100);
  const later = node.send(3, healthy, BAD);
  node.run(3_000);
  expect(startsIn(later, 0, node.now)).toBe(0);
});

test.each([
  ["15 keys", { keys: 15, refusals: 2, perMinute: 10 }],
  ["one key", { keys: 1, refusals: 2, perMinute: 10 }],
  // Each series of refusals closes the breaker, so several tasks run when the next timeout opens it.
  ["15 keys, with rare timeouts [long]", { keys: 15, refusals: 25, perMinute: 20 }],
])("a provider refuses most attempts, and times out for the others: few tasks are parked: %s", (_, each) => {
  const node = nodeWith({});
  let attempts = 0;
  let isDown = true;
  const handler = (): Ending => (!isDown ? {} : ++attempts % (each.refusals + 1) === 0 ? UNCLEAR : REFUSED);
  const tasks = Array.from({ length: 150 }, (_each, i) => {
    node.run(200);
    return node.send(1, handler, { keyOf: () => 1 + (i % each.keys) })[0]!;
  });
  node.run(20_000);
  const early = endsOf(tasks)["unknown"]!;
  expect(early).toBeWithin(20, 41);
  node.run(60_000);
  expect(endsOf(tasks)["unknown"]! - early).toBeLessThanOrEqual(each.perMinute);
  isDown = false;
  node.run(30_000);
  expect(endsOf(tasks)[""]).toBeUndefined();
});

test("a key's tasks are never the first of their failed batches: the second batch still opens its breaker", () => {
  const node = new BusyNode([{ onUnknown: "park" }]);
  const isOpenAfterBatch = (): boolean => {
    node.send(25, () => ({ outcome: "threw", isShared: true }), BAD);
    node.run(5_000);
    return node.state.slots.of(0).health.holdsBack(BAD.keyOf());
  };
  expect([isOpenAfterBatch(), isOpenAfterBatch()]).toEqual([false, true]);
});
