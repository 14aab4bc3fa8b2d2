/** R23d: if a retry may repeat an effect, an outage stretches the task's waits instead of adding runs. */
import { expect, test } from "bun:test";
import { NO_RUNS } from "../../../src/core/protocol/runs.ts";
import type { TopicSettings } from "../../../src/core/protocol/settings.ts";
import { BusyNode, type Ending, endsOf, REFUSED, type Task } from "./busy-node.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const KEY = { keyOf: (): number => 7 };
const EXECUTE = { onUnknown: "execute" } as const;
/** The handler lets its client's error through, and does not say that nothing happened. */
const RAW_REFUSAL: Ending = { ...REFUSED, isGuess: true, ms: 20 };
const LATE_ANSWER: Ending = { outcome: "threw", trouble: { retryAfterMs: null }, ms: 10_000 };

function nodeWith(topic: Partial<TopicSettings> = {}): BusyNode {
  const node = new BusyNode([{ onUnknown: "park", ...topic }]);
  node.tickMs = 500;
  return node;
}

function runBesideHealthy(node: BusyNode, ms: number, everyMs = 5_000): void {
  for (let passed = 0; passed < ms; passed += everyMs) {
    node.send(1, () => ({}), { keyOf: () => 99 });
    node.run(everyMs);
  }
}

function expectStretched(tasks: readonly Task[], runs: number): void {
  for (const { starts, end } of tasks) {
    expect([starts.length, end]).toEqual([runs, "attempts"]);
    expect(starts[1]! - starts[0]!).toBeLessThan(MINUTE_MS);
    if (runs > 2) expect(starts.at(-1)! - starts[0]!).toBeGreaterThan(HOUR_MS);
  }
}

test.each<readonly [string, Partial<TopicSettings>, Ending, number]>([
  ["refuses connections", {}, RAW_REFUSAL, 10],
  ["refuses connections, with one attempt", { attemptsMax: 1 }, RAW_REFUSAL, 2],
  ["refuses connections, with two attempts", { attemptsMax: 2 }, RAW_REFUSAL, 4],
  ["answers 429 and names no pause", {}, { ...RAW_REFUSAL, trouble: { retryAfterMs: 0 } }, 10],
  ['answers too late, with "execute"', EXECUTE, LATE_ANSWER, 10],
  ['causes a returned error, with "execute"', EXECUTE, { ...REFUSED, outcome: "returnedError" }, 10],
])("the receiver of a key %s: its tasks run twice attemptsMax times", (_, topic, ending, runs) => {
  const node = nodeWith(topic);
  const tasks = node.send(2, () => ending, KEY);
  node.run(1_000);
  runBesideHealthy(node, 70 * MINUTE_MS);
  expectStretched(tasks, runs);
});

test.each<readonly [string, Partial<TopicSettings>, Ending]>([
  ["are refused", {}, RAW_REFUSAL],
  ['meet a bug, with "execute"', EXECUTE, { outcome: "failure", isGuess: true }],
  ['exceed their time limit, with "execute"', EXECUTE, { outcome: "unknown", ms: 10_000 }],
])("all keys %s: each task runs ten times", (_, topic, ending) => {
  const node = nodeWith(topic);
  const tasks = node.send(50, () => ending, { keyOf: (index) => 1 + index });
  node.run(70 * MINUTE_MS);
  expectStretched(tasks, 10);
});

test.each([1, 2, 5, 30])("an outage of 40 s is made up within 3 minutes, with attemptsMax %d", (attemptsMax) => {
  const node = nodeWith({ attemptsMax });
  const endsAt = node.now + 40_000;
  const tasks = node.send(50, () => (node.now < endsAt ? RAW_REFUSAL : {}), KEY);
  node.run(3 * MINUTE_MS);
  expect(endsOf(tasks)).toEqual({ executed: 50 });
});

test.each([0, 4])(
  "a record has 30 uncounted retries and %d attempts: its last run is after outageMaxMs",
  (attempts) => {
    const node = nodeWith();
    const uncountedRetries = { count: 30, agoMs: 5 * MINUTE_MS, isKeyDown: true } as const;
    const stored = { uncountedRetries, runs: { ...NO_RUNS, count: 30 + attempts } };
    const [task] = node.send(1, () => RAW_REFUSAL, { ...KEY, isDue: true, attempts, stored });
    node.run(65 * MINUTE_MS);
    expect([task!.starts.length, task!.end]).toEqual([Math.max(2, 5 - attempts), "attempts"]);
    expect(task!.starts.at(-1)! - task!.starts[0]!).toBeGreaterThan(55 * MINUTE_MS);
  },
);

test.each<readonly [string, Partial<TopicSettings>, Ending]>([
  ["a check", { hasCheck: true }, { ...REFUSED, outcome: "threw" }],
  ["NothingHappened", {}, REFUSED],
  ["a Retry-After", {}, { ...RAW_REFUSAL, trouble: { retryAfterMs: 10_000 } }],
  ["an order", { order: "key" }, RAW_REFUSAL],
])("with %s, the uncounted retries keep their pace", (_, topic, ending) => {
  const node = nodeWith(topic);
  const [task] = node.send(1, () => ending, KEY);
  node.run(5 * MINUTE_MS);
  expect(task!.starts.length).toBeGreaterThan(20);
  expect(task!.end).toBe("");
});

test("a key has a task every two minutes, and is refused for eight: only the first is dead", () => {
  const node = nodeWith();
  let ending = RAW_REFUSAL;
  const tasks = Array.from({ length: 4 }, () => {
    const [task] = node.send(1, () => ending, KEY);
    runBesideHealthy(node, 10_000, 200);
    runBesideHealthy(node, 110_000);
    return task!;
  });
  ending = {};
  runBesideHealthy(node, 22 * MINUTE_MS);
  expect(tasks.map(({ end }) => end)).toEqual(["attempts", "executed", "executed", "executed"]);
});

test("a key's failure is older than outageMaxMs: its next task is on its own again", () => {
  const node = nodeWith({ outageMaxMs: 2 * MINUTE_MS });
  for (let i = 0; i < 2; i++) {
    const [task] = node.send(1, () => RAW_REFUSAL, KEY);
    runBesideHealthy(node, 15_000, 200);
    expect(task!.end).toBe("attempts");
    node.run(3 * MINUTE_MS);
  }
});

test("tasks without uncounted retries left show a node that their topic fails: they get no attempt back", () => {
  const node = nodeWith(EXECUTE);
  const uncountedRetries = { count: 5, agoMs: 61 * MINUTE_MS };
  const stored = { uncountedRetries, runs: { ...NO_RUNS, count: 8 } };
  const tasks = node.send(30, () => LATE_ANSWER, { isDue: true, attempts: 3, stored });
  node.run(5 * MINUTE_MS);
  expect(tasks.map(({ starts }) => 8 + starts.length)).toEqual(tasks.map(() => 10));
  expect(endsOf(tasks)).toEqual({ attempts: 30 });
});
