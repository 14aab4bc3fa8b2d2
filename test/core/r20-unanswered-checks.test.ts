/** R20: for how long a check that throws is asked. `simulation/check-outages` has the cases with several nodes. */
import { expect, test } from "bun:test";
import type { CoreSettings, TopicSettings } from "../../src/core/protocol/settings.ts";
import { BusyNode, type Ending, endsOf, type Task } from "./scheduler/busy-node.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const ORDERED = { order: "key", attemptsMax: 2 } as const;
const throws =
  (ms = 1) =>
  (): Ending => ({ outcome: "threw", ms });

function nodeWithBrokenCheck(topic: Partial<TopicSettings>, settings: Partial<CoreSettings> = {}): BusyNode {
  const node = new BusyNode([{ hasCheck: true, onUnknown: "park", ...topic }], settings);
  node.tickMs = 1_000;
  node.check = () => "none";
  return node;
}

/** Sends a bad record, and a good one that succeeds after its failure. */
function sendBadRecord(node: BusyNode): Task {
  const [bad] = node.send(1, throws(), { keyOf: () => 1 });
  node.send(1, () => ({ ms: 100 }), { keyOf: () => 2 });
  return bad!;
}

function minutesToEnd({ starts, endedAt }: Task): number {
  return (endedAt - starts[0]!) / MINUTE_MS;
}

test.each([
  ["one attempt", 1, [1_000], 1],
  ["two attempts", 2, [1_000], 1],
  ["four attempts, whose last delay repeats", 4, [1_000, 10 * MINUTE_MS], 20],
])(
  "among healthy tasks, the check is asked for as long as the retries last, and a minute: %s",
  (_, attemptsMax, retryDelaysMs, minutes) => {
    const node = nodeWithBrokenCheck({ order: "key", attemptsMax, retryDelaysMs });
    const bad = sendBadRecord(node);
    node.run(30 * MINUTE_MS);
    expect([bad.end, bad.starts.length]).toEqual(["unknown", 1]);
    expect(minutesToEnd(bad)).toBeWithin(minutes, minutes + 1);
  },
);

test.each([
  ["park", "unknown", 1],
  ["drop", "unknown", 1],
  ["execute", "attempts", 2],
] as const)('after that, "%s" ends the task with a letter', (onUnknown, reason, runs) => {
  const node = nodeWithBrokenCheck({ ...ORDERED, onUnknown });
  const bad = sendBadRecord(node);
  node.send(60, () => ({ ms: 5_000 }), { keyOf: () => 3 });
  node.run(10 * MINUTE_MS);
  expect([bad.end, bad.starts.length]).toEqual([reason, runs]);
});

test("while nothing succeeds, the check is asked about every 30 s for a day [long]", () => {
  const node = nodeWithBrokenCheck({ ...ORDERED, onUnknown: "drop" });
  const [task] = node.send(1, throws(), { keyOf: () => 1 });
  node.run(25 * HOUR_MS);
  expect([task!.end, task!.starts.length]).toEqual(["unknown", 1]);
  expect(minutesToEnd(task!)).toBeWithin(24 * 60, 24 * 60 + 1);
  expect(task!.checks).toBeWithin(2_400, 3_000);
});

test("an outage outlasts the retries, and the look-up recovers 10 s after the payments: nothing is parked", () => {
  const node = nodeWithBrokenCheck(ORDERED);
  let ending: Ending = { outcome: "threw" };
  const tasks = node.send(15, () => ending, { keyOf: (i) => i + 1 });
  node.run(10 * MINUTE_MS);
  ending = {};
  node.send(1, undefined, { keyOf: () => 99 });
  node.run(10_000);
  node.check = () => "not-executed";
  node.run(2 * MINUTE_MS);
  expect(endsOf(tasks)).toEqual({ executed: 15 });
});

test.each([
  ["with an order is parked, so that its key goes on", "key", "unknown"],
  ["without an order waits for its check", undefined, ""],
] as const)("in an outage, a cancelled task %s", (_, order, end) => {
  const node = nodeWithBrokenCheck({ order, attemptsMax: 2 });
  const tasks = node.send(1, throws(), { keyOf: () => 1 });
  node.run(5 * MINUTE_MS);
  node.cancel(tasks);
  node.run(5 * MINUTE_MS);
  expect(tasks[0]!.end).toBe(end);
});

test("a bad record times out after all others in the read-ahead have succeeded: that is no outage", () => {
  const node = nodeWithBrokenCheck(ORDERED, { uncommittedSpanMax: 200 });
  const [bad] = node.send(1, throws(30_000), { keyOf: () => 1 });
  node.send(199, undefined, { keyOf: (i) => i + 2 });
  node.run(5 * MINUTE_MS);
  expect(minutesToEnd(bad!)).toBeWithin(1.5, 2.5);
});

test("an outage fills the read-ahead with failed tasks, and none is parked", () => {
  const node = nodeWithBrokenCheck(ORDERED, { uncommittedSpanMax: 200 });
  const tasks = node.send(200, throws(), { keyOf: (i) => (i % 10) + 1 });
  node.run(10 * MINUTE_MS);
  expect(endsOf(tasks)).toEqual({ "": 200 });
});

test("with a day of retries, a task without an order makes way when it holds up its partition", () => {
  const topic = { attemptsMax: 2, retryDelaysMs: [24 * HOUR_MS] };
  const node = nodeWithBrokenCheck(topic, { uncommittedSpanMax: 200 });
  const [bad] = node.send(1, undefined, { isSuspect: true });
  node.send(100);
  node.run(5 * MINUTE_MS);
  expect(bad!.moves).toBe(0);
  node.send(100);
  node.run(MINUTE_MS);
  expect([bad!.moves > 0, bad!.end, node.state.partitions.get(0)!.committed]).toEqual([true, "", 201]);
});
