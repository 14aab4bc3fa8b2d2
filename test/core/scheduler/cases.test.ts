/** R21: no task waits because another one fails or is slow. */
import { expect, test } from "bun:test";
import { BusyNode, endsOf, REFUSED } from "./busy-node.ts";

const HOUR_MS = 3_600_000;

test.each([30, 200])("good tasks start at once behind %d that always fail, and those then die", (count) => {
  const node = new BusyNode([{ attemptsMax: 8 }]);
  const bad = node.send(count, () => ({ outcome: "failure" }));
  node.run(15_000);
  expect(endsOf(bad)).toEqual({ "": count });
  const good = node.send(10);
  node.run(300);
  expect(endsOf(good)).toEqual({ executed: 10 });
  node.run(30_000);
  expect(endsOf(bad)).toEqual({ attempts: count });
});

test.each(["failure", "threw"] as const)("12 webhooks leave behind 600 that end in %s after 2 s each", (outcome) => {
  const node = new BusyNode();
  node.send(600, () => ({ ms: 2_000, outcome }));
  const others = node.send(12, () => ({ ms: 20 }));
  node.run(20_000);
  expect(endsOf(others)).toEqual({ executed: 12 });
});

test.each([
  ["fails", {}, () => REFUSED],
  ["has a concurrency of 2", { concurrency: 2 }, () => ({ ms: 1_000 })],
  ["fills the slots for an hour", {}, () => ({ ms: HOUR_MS })],
])("a payment starts at once beside a topic of 3,000 tasks that %s", (_, topic, handler) => {
  const node = new BusyNode([topic, {}]);
  node.send(3_000, handler);
  node.run(5_000);
  const payment = node.send(1, undefined, { topic: 1 });
  node.run(20);
  expect(endsOf(payment)).toEqual({ executed: 1 });
});

test("tasks in doubt behind new ones take no room from their claims, and all run", () => {
  const node = new BusyNode([{ hasCheck: true }], { claimBatchMax: 8, concurrency: 4 });
  const tasks = [...node.send(600), ...node.send(150, undefined, { isSuspect: true }), ...node.send(50)];
  node.run(5_000);
  expect(endsOf(tasks)).toEqual({ executed: 800 });
});

test("retries that take long leave a tenth of the slots to new tasks", () => {
  const node = new BusyNode([{}]);
  node.send(200);
  node.run(1_000);
  const retryAt = node.now + 3_000;
  node.send(300, () =>
    node.now < retryAt ? { outcome: "failure", trouble: { retryAfterMs: 4_000 } } : { ms: HOUR_MS },
  );
  node.run(10_000);
  expect(node.state.slots.running).toBe(90);
  const good = node.send(1);
  node.run(50);
  expect(endsOf(good)).toEqual({ executed: 1 });
});

test("a retry does not wait for the backlog of untried tasks", () => {
  const node = new BusyNode();
  let tries = 0;
  const once = node.send(1, () => (tries++ === 0 ? { outcome: "failure" } : {}));
  node.send(5_000, () => ({ ms: 100 }));
  node.run(1_000);
  expect(endsOf(once)).toEqual({ executed: 1 });
});

test("a busy topic uses 91 of 100 slots beside nine idle ones", () => {
  const node = new BusyNode(Array.from({ length: 10 }, () => ({})));
  node.send(500, () => ({ ms: HOUR_MS }));
  node.run(7_000);
  expect(node.state.slots.running).toBe(91);
});

test("a topic that gets work takes its half from a busy one, as that one's handlers end", () => {
  const node = new BusyNode([{}, {}]);
  node.send(5_000, () => ({ ms: 300 }));
  node.run(3_000);
  node.send(5_000, () => ({ ms: 70 }), { topic: 1 });
  node.run(3_000);
  let sum = 0;
  let looks = 0;
  node.run(1_000, () => ([sum, looks] = [sum + node.state.slots.topics[1]!.running, looks + 1]));
  expect(sum / looks).toBeWithin(40, 60);
});

test.each([
  ["tasks of 0.5 s", 2_000, () => ({ ms: 500 })],
  ["an outage", 60, () => REFUSED],
  ["an outage with a backlog", 3_000, () => REFUSED],
])(
  "rule C3: a crash during %s finds few tasks reserved that have not started or failed cleanly",
  (_, count, handler) => {
    const node = new BusyNode();
    node.send(count, handler);
    node.run(3_000);
    const counts = Array.from({ length: 400 }, () => (node.run(17), node.needlessDoubts()));
    // Where handlers end in one wave, the next wave is reserved for as long as its commit takes.
    expect(counts.filter((each) => each > 50).length).toBeLessThan(4);
  },
);

test("rule C3: tasks that wait for a topic's limit are not reserved", () => {
  const node = new BusyNode([{ concurrency: 2 }]);
  node.send(3_000, () => ({ ms: 5_000 }));
  node.run(1_000);
  expect(node.needlessDoubts()).toBe(0);
});

test("a suspect whose time lies days ahead is neither checked nor parked", () => {
  for (const topic of [{ hasCheck: true }, { onUnknown: "park" }, { onUnknown: "drop" }] as const) {
    const node = new BusyNode([topic]);
    const [task] = node.send(1, undefined, { inMs: 9 * 24 * HOUR_MS, isSuspect: true });
    node.run(1_000);
    expect(task).toMatchObject({ starts: [], checks: 0, moves: 1, end: "", isSuspect: false });
  }
});

test.each([10_000, 45_000])("a suspect that is due in %d ms is checked at its time, since clocks differ", (inMs) => {
  const node = new BusyNode([{ hasCheck: true }]);
  const [task] = node.send(1, undefined, { inMs, isSuspect: true });
  node.run(inMs - 1);
  expect(task).toMatchObject({ starts: [], checks: 0 });
  node.run(100);
  expect(task).toMatchObject({ checks: 1, end: "executed" });
});
