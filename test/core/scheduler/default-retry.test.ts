/** R23i: what the `retry` of a definition that states none does in an outage, under a quota, and after an upgrade. */
import { expect, test } from "bun:test";
import type { TopicSettings } from "../../../src/core/protocol/settings.ts";
import { resolveRetry } from "../../../src/tasks/loading/retry.ts";
import { Random } from "../../system/simulation/random.ts";
import { BusyNode, type Ending, endsOf, REFUSED, type Task } from "./busy-node.ts";

const MINUTE_MS = 60_000;
const DEFAULT_RETRY = resolveRetry({ topic: "payments", execute() {}, onUnknown: "park" });
const ERROR_500: Ending = { outcome: "threw" };

function nodeWith(topic: Partial<TopicSettings> = {}): BusyNode {
  const node = new BusyNode([{ ...DEFAULT_RETRY, hasCheck: true, ...topic }]);
  node.tickMs = 100;
  return node;
}

test.each([
  ["answers 500", ERROR_500],
  ["refuses connections", REFUSED],
])("a service that %s for two minutes kills none of 200 payments", (_, failure) => {
  const node = nodeWith();
  const backAt = node.now + 2 * MINUTE_MS;
  const payments: Task[] = [];
  while (payments.length < 200) {
    payments.push(...node.send(1, () => (node.now < backAt ? failure : {})));
    node.run(600);
  }
  node.run(8 * MINUTE_MS);
  expect(endsOf(payments)).toEqual({ executed: 200 });
});

test("a deposit fails for 20 s: its withdrawal waits, and runs after it", () => {
  const node = nodeWith({ order: "key" });
  const backAt = node.now + 20_000;
  const [deposit] = node.send(1, () => (node.now < backAt ? ERROR_500 : {}), { keyOf: () => 7 });
  const [withdrawal] = node.send(1, undefined, { keyOf: () => 7 });
  node.run(3 * MINUTE_MS);
  expect([deposit!.end, withdrawal!.end]).toEqual(["executed", "executed"]);
  expect(withdrawal!.starts[0]).toBeGreaterThanOrEqual(deposit!.endedAt);
});

test("a hopeless task runs 30 times, and is dead after two to three hours", () => {
  const node = nodeWith();
  node.tickMs = 1_000;
  const [task] = node.send(1, () => REFUSED);
  node.run(180 * MINUTE_MS);
  expect([task!.end, task!.starts.length]).toEqual(["attempts", 30]);
  expect(task!.endedAt - task!.starts[0]!).toBeGreaterThan(120 * MINUTE_MS);
});

test.each([
  ["waited for another task's success", 4, 0],
  ["had an hour of uncounted retries", 0, 360],
  ["had stretched waits", 4, 9],
])("a task that %s under 0.10.0 runs once when it is due, and a failure gets its delay", (_, attempts, count) => {
  const node = nodeWith({ hasCheck: false });
  const stored = { uncountedRetries: { count, agoMs: 59 * MINUTE_MS } };
  const [healed] = node.send(1, undefined, { isDue: true, attempts, stored });
  const [failing] = node.send(1, () => REFUSED, { isDue: true, attempts, stored });
  node.run(900);
  expect([healed!.end, healed!.starts.length, failing!.starts.length]).toEqual(["executed", 1, 1]);
  node.run(6 * MINUTE_MS);
  expect([healed!.starts.length, failing!.end, failing!.starts.length > 1]).toEqual([1, "", true]);
});

test("1,000 tasks meet a quota of 10 a second, without `limits`: none is dead [long]", () => {
  const node = nodeWith();
  node.tickMs = 1_000;
  const random = new Random(1);
  Object.assign(node.state.ctx, { random: () => random.uint32() / 2 ** 32 }); // only jitter spreads the retries
  const taken = new Map<number, number>();
  const tasks = node.send(1_000, () => {
    const second = Math.floor(node.now / 1_000);
    taken.set(second, (taken.get(second) ?? 0) + 1);
    return taken.get(second)! <= 10 ? {} : { outcome: "failure", trouble: { retryAfterMs: 0 } };
  });
  node.run(30 * MINUTE_MS);
  expect(endsOf(tasks)).toEqual({ executed: 1_000 });
});
